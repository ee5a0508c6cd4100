# SPDX-License-Identifier: Apache-2.0
# actionlint accepts this workflow, but it has not run on GitHub Actions.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: debian:12
    steps:
      - run: |
          sed -i 's/^Types: deb$/& deb-src/' /etc/apt/sources.list.d/debian.sources
          # The packages copy this system's libraries, and the archive has only current sources.
          apt-get update && apt-get upgrade -y && apt-get install -y git ca-certificates
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
      - name: Compare the tag with VERSION, the chart, the clients and the changelog
        run: |
          version=$(cat VERSION)
          test "$GITHUB_REF_NAME" = "v$version"
          grep -xF "version: $version" packaging/helm/esker/Chart.yaml
          grep -xF "appVersion: $version" packaging/helm/esker/Chart.yaml
          grep -xF "version = \"$version\"" clients/rust/Cargo.toml
          grep -xF "version = \"$version\"" clients/python/pyproject.toml
          grep -xF "  \"version\": \"$version\"," clients/typescript/package.json
          grep -xF "## $version" CHANGELOG.md
      - run: ./do setup build package docs
      - run: ./do package && ./do package --arm64 && ./do docs
        env:
          ESKER_WERROR: "1"
      - run: ./do exec python3 -B packaging/sources.py build/packages
      - uses: actions/upload-artifact@v7
        with:
          name: packages
          path: build/packages
          if-no-files-found: error
      - uses: actions/upload-pages-artifact@v5
        with:
          path: build/site

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    outputs:
      is_latest: ${{ steps.latest.outputs.is_latest }}
    env:
      GH_TOKEN: ${{ github.token }}
      REGISTRY: ghcr.io
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          name: packages
          path: packages
      - name: Name the release, and log in to the registry
        run: |
          echo "VERSION=$(cat VERSION)" >>"$GITHUB_ENV"
          echo "IMAGE=$REGISTRY/${GITHUB_REPOSITORY,,}" >>"$GITHUB_ENV"
          # skopeo and Helm read Docker's credentials too.
          docker login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
      - name: Push the images, each under one tag for both architectures
        run: |
          for suffix in "" -kafka; do
            tag=$VERSION$suffix
            for architecture in amd64 arm64; do
              skopeo copy "oci-archive:packages/esker-$VERSION-linux-$architecture$suffix.oci.tar:$tag" \
                "docker://$IMAGE:$tag-$architecture"
            done
            docker buildx imagetools create --tag "$IMAGE:$tag" "$IMAGE:$tag-amd64" "$IMAGE:$tag-arm64"
          done
      - name: Push the chart, with the published image as its default
        run: |
          sed -i "s|^  repository: localhost/esker\$|  repository: $IMAGE|" packaging/helm/esker/values.yaml
          grep -qxF "  repository: $IMAGE" packaging/helm/esker/values.yaml
          helm package packaging/helm/esker --destination packages
          (cd packages && sha256sum "esker-$VERSION.tgz" >>SHA256SUMS)
          helm push "packages/esker-$VERSION.tgz" "oci://$IMAGE/charts"
      - name: Package the crate, which also builds it
        run: |
          ./do exec cargo package --manifest-path clients/rust/Cargo.toml --target-dir crate
          cp "crate/package/es_broker-$VERSION.crate" packages
          (cd packages && sha256sum "es_broker-$VERSION.crate" >>SHA256SUMS)
      - name: Package the Python and TypeScript clients
        run: ./do setup check && ./do exec python3 -B packaging/client_packages.py packages
      - name: Move latest, unless a higher release exists
        id: latest
        run: |
          tags=$(git ls-remote --tags --refs origin 'v*')
          is_latest=false
          if [ "$(cut -d/ -f3 <<<"$tags" | grep -xE 'v[0-9.]+' | sort -V | tail -1)" = "v$VERSION" ]; then
            is_latest=true
            for suffix in "" -kafka; do
              docker buildx imagetools create --tag "$IMAGE:latest$suffix" "$IMAGE:$VERSION$suffix"
            done
          fi
          echo "is_latest=$is_latest" >>"$GITHUB_OUTPUT"
      - name: Publish the packages, with the release's section of the changelog
        run: |
          awk -v version="$VERSION" '/^## / { is_ours = $2 == version; next } is_ours' CHANGELOG.md >notes.md
          gh release create "$GITHUB_REF_NAME" --verify-tag --title "Esker $VERSION" --notes-file notes.md \
            --latest=${{ steps.latest.outputs.is_latest }} packages/*

  site:
    needs: publish
    if: needs.publish.outputs.is_latest == 'true'
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - id: deploy
        uses: actions/deploy-pages@v5

# SPDX-License-Identifier: Apache-2.0
# actionlint accepts this workflow, but it has not run on GitHub Actions.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: debian:12
    steps:
      - run: |
          apt-get update && apt-get install -y git ca-certificates
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
      - name: Compare the tag with VERSION
        run: test "$GITHUB_REF_NAME" = "v$(cat VERSION)"
      - run: ./do package && ./do package --arm64
        env:
          ESKER_WERROR: "1"
      - uses: actions/upload-artifact@v4
        with:
          name: esker-${{ github.ref_name }}
          path: build/packages
          if-no-files-found: error

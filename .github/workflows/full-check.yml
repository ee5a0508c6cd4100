# SPDX-License-Identifier: Apache-2.0
# actionlint accepts this workflow, but it has not run on GitHub Actions.
name: full-check
on:
  schedule:
    - cron: "17 3 * * 0"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  full-check:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container:
      image: debian:12
      # The tests mount file systems, and create network namespaces and memory cgroups.
      options: --privileged --init --cgroupns host --volume /dev:/dev
      volumes:
        - /opt/microsoft/powershell/7:/opt/powershell # The guides have examples for it.
        - /usr/local/lib/android:/unused/android
        - /usr/local/.ghcup:/unused/haskell
        - /usr/share/dotnet:/unused/dotnet
    steps:
      - name: Make room for the builds, which need more than the 14 GB that a runner guarantees
        run: find /unused -mindepth 2 -delete
      - run: |
          apt-get update && apt-get install -y git ca-certificates curl bzip2
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # The upgrade tests build earlier releases.
      - run: ./do setup build test check
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Start Kubernetes with kind, because the tests' own cluster needs cgroup v1
        run: |
          micromamba create --yes --prefix /opt/kind --override-channels --channel conda-forge \
            kubernetes-kind=0.31.0 docker-cli
          export PATH="/opt/kind/bin:$PATH"
          kind create cluster --image kindest/node:v1.34.3 --wait 5m
          docker exec kind-control-plane kubectl patch storageclass standard \
            --patch '{"allowVolumeExpansion": true}'
          docker network connect kind ${{ job.container.id }}
          kind get kubeconfig --internal >/opt/kind/kubeconfig
      - run: PATH="$PATH:/opt/powershell" ./do check --full
        env:
          ESKER_TEST_KUBECONFIG: /opt/kind/kubeconfig
          ESKER_TEST_LOAD_IMAGE: env PATH=/opt/kind/bin kind load image-archive

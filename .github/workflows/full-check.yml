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
    timeout-minutes: 300
    container:
      image: debian:12
      # The tests mount file systems and create network namespaces.
      options: --privileged --init --volume /dev:/dev
      volumes:
        - /opt/microsoft/powershell/7:/opt/powershell # The guides have examples for it.
    steps:
      - run: |
          apt-get update && apt-get install -y git ca-certificates default-jdk-headless maven
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The upgrade tests build earlier releases.
      - uses: actions/setup-go@v5
        with:
          go-version: stable
          cache: false
      - uses: actions/setup-node@v4
        with:
          node-version: 20
      - run: PATH="$PATH:/opt/powershell" ./do check --full

# SPDX-License-Identifier: Apache-2.0
# actionlint accepts this workflow, but it has not run on GitHub Actions.
name: check
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: debian:12
      # The tests mount file systems and create network namespaces.
      options: --privileged --init --volume /dev:/dev
    steps:
      - run: |
          apt-get update && apt-get install -y git ca-certificates curl
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # The upgrade tests build earlier releases.
      - run: ./do setup build test check
      - run: .ci/run

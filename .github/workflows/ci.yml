# Runs .ci/run for each push to main and each pull request. See CONTRIBUTING.md.
name: ci

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      command:
        type: string
        default: .ci/run

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    container:
      image: debian:12
      # The tests make namespaces, control groups and loop devices, and leave orphans to process 1.
      options: --privileged --init --cgroupns=host --tmpfs /run:exec
      volumes:
        - /dev:/dev
        - /lib/modules:/lib/modules:ro
    steps:
      - run: |
          apt-get update
          apt-get install -y --no-install-recommends git ca-certificates kmod zstd
          modprobe br_netfilter
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the linters and the tests of earlier releases read the history
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - uses: actions/cache@v5
        with:
          path: |
            ~/.cache/ccache
            ~/.cache/covey/clang-tidy
            ~/.cache/covey/release-*
          key: builds-${{ github.sha }}
          restore-keys: builds-
      - run: ${{ inputs.command || '.ci/run' }}
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: results ${{ contains(inputs.command, '--search') && 'of the search' || 'of the tests' }}
          overwrite: true
          path: |
            build/results
            build/fuzz/tests/fuzz/found/*-*

name: search

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      seed:
        description: The seed of an earlier search, or nothing for a new one

permissions:
  contents: read

jobs:
  search:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the tests build earlier releases
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: stable # the gate has the oldest supported Go
          cache-dependency-path: "**/go.sum"
      - name: Allow user namespaces, for the tests of full disks
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - uses: mamba-org/setup-micromamba@v2 # .ci/install takes Kubernetes from conda-forge
      - run: sudo .ci/install proxies debian
      - run: .ci/search
        env:
          SEED: ${{ inputs.seed }}
          SUDO: sudo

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
    strategy:
      fail-fast: false
      matrix:
        area: [engine, raft, archive, imports, sessions, clients, drills, releases, platforms, race, sweeps, mutants,
          fuzz, soak, suites, python, packages]
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the tests build earlier releases
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: stable # the gate has the oldest supported Go
          cache-dependency-path: "**/go.sum"
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - name: Allow user namespaces, for the tests of full disks
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - uses: mamba-org/setup-micromamba@v2 # .ci/install takes Kubernetes and goreleaser from conda-forge
      - run: sudo .ci/install clients drills proxies debian qemu # the image has buildah and rpm
      - run: .ci/search ${{ matrix.area }}
        env:
          SEED: ${{ inputs.seed }}
          SUDO: sudo

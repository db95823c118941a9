name: vulnerabilities

on:
  schedule:
    - cron: "43 4 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  govulncheck:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix: # the released program, and the modules that users import
        module: [., deploy/program, db/previous, db/standin/mattn, db/standin/modernc, db/standin/glebarez]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: stable # as for a release
          cache-dependency-path: "**/go.sum"
      - run: go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...
        working-directory: ${{ matrix.module }}
        env:
          CGO_ENABLED: "0"

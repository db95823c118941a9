name: release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+*"]

permissions:
  contents: read

jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    permissions:
      contents: write # for the draft
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # make release needs a complete clone
          persist-credentials: false
      - name: Compare the tag with the version of the program
        run: |
          grep -Fx "const Version = \"${GITHUB_REF_NAME#v}\"" db/version.go ||
            { echo "db/version.go does not have the version of the tag $GITHUB_REF_NAME"; exit 1; }
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false # a release contains nothing that another workflow has compiled
      - name: Allow user namespaces, in which buildah builds the image
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - uses: mamba-org/setup-micromamba@v2 # .ci/install takes goreleaser from conda-forge
      - run: .ci/install packages # the image has buildah and rpm
      - run: PATH="$PWD/bin/tools/bin:$PATH" make release
      - name: Attach the checksums and their files to a draft
        working-directory: bin/release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          checksums="rsqld_${GITHUB_REF_NAME#v}_checksums.txt"
          mapfile -t files < <(awk '{ print $2 }' "$checksums")
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "rsqld ${GITHUB_REF_NAME#v}" \
            --notes "See the [changelog]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md)." \
            "$checksums" "${files[@]}"

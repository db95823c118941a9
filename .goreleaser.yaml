# `make release` sets PROGRAM, the directory of the main package, and VERSION. It fills bin/manual before, and builds
# the packages for Linux afterwards: see deploy/packages.
version: 2
project_name: rsqld
dist: bin/release
snapshot:
  version_template: "{{ .Env.VERSION }}"

builds:
  - binary: rsqld
    env: [CGO_ENABLED=0]
    flags: ["-C={{ .Env.PROGRAM }}", -trimpath]
    ldflags: ["-s -w"]
    mod_timestamp: "{{ .CommitTimestamp }}"
    goos: [linux, darwin, windows]
    goarch: [amd64, arm64]

archives:
  - name_template: "rsqld_{{ .Version }}_{{ .Os }}_{{ .Arch }}"
    format_overrides:
      - {goos: windows, formats: [zip]}
    files:
      - {src: "bin/manual/**", dst: .}

checksum:
  disable: true # make also adds the packages and the image

sboms:
  - artifacts: any
    cmd: cyclonedx-gomod
    args: [app, -json, -licenses, -output, "$document", "../../{{ .Env.PROGRAM }}"]
    documents: ["rsqld_{{ .Version }}_sbom.cdx.json"]

changelog:
  disable: true

release:
  disable: true

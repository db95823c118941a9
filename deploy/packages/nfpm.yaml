# The Debian package of `make package`, which sets the variables. .goreleaser.yaml describes the same package for `make release`.
name: rsqld
version: ${VERSION}
arch: ${ARCH}
maintainer: The rsqld authors <rsqld@users.noreply.github.com>
description: Replicated SQL database in a single program
homepage: https://github.com/rsqld/rsqld
license: Apache-2.0
section: database
depends: [systemd]
umask: 0o022
scripts:
  postinstall: deploy/packages/postinstall.sh
  preremove: deploy/packages/preremove.sh
contents:
  - {src: bin/package/files/rsqld, dst: /usr/bin/rsqld, file_info: {mode: 0755}}
  - {src: deploy/packages/rsqld.service, dst: /usr/lib/systemd/system/rsqld.service, file_info: {mode: 0644}}
  - {src: deploy/packages/sysusers.conf, dst: /usr/lib/sysusers.d/rsqld.conf, file_info: {mode: 0644}}
  - {src: deploy/packages/rsqld.env, dst: /etc/rsqld/rsqld.env, type: config|noreplace, file_info: {mode: 0600}}
  - {src: LICENSE, dst: /usr/share/doc/rsqld/copyright, file_info: {mode: 0644}}
  - {src: "./*.md", dst: /usr/share/doc/rsqld/, file_info: {mode: 0644}}
  - {src: "docs/*.md", dst: /usr/share/doc/rsqld/docs/, file_info: {mode: 0644}}
  - {src: "docs/contributing/*.md", dst: /usr/share/doc/rsqld/docs/contributing/, file_info: {mode: 0644}}
  - {src: "docs/images/*", dst: /usr/share/doc/rsqld/docs/images/, file_info: {mode: 0644}}
  - {src: "LICENSE", dst: /usr/share/doc/rsqld/LICENSE, file_info: {mode: 0644}}
  - {src: "docs/examples/client/main.go", dst: /usr/share/doc/rsqld/docs/examples/client/main.go, file_info: {mode: 0644}}
  - {src: "docs/examples/embedded/main.go", dst: /usr/share/doc/rsqld/docs/examples/embedded/main.go, file_info: {mode: 0644}}
  - {src: "docs/examples/notes/notes.go", dst: /usr/share/doc/rsqld/docs/examples/notes/notes.go, file_info: {mode: 0644}}
  - {src: "docs/examples/kine/*", dst: /usr/share/doc/rsqld/docs/examples/kine/, file_info: {mode: 0644}}
  - {src: "docs/examples/pocketbase/*", dst: /usr/share/doc/rsqld/docs/examples/pocketbase/, file_info: {mode: 0644}}
  - {src: "deploy/*.yaml", dst: /usr/share/doc/rsqld/deploy/, file_info: {mode: 0644}}
  - {src: "deploy/monitoring/*", dst: /usr/share/doc/rsqld/deploy/monitoring/, file_info: {mode: 0644}}
  - {src: "deploy/proxy/*", dst: /usr/share/doc/rsqld/deploy/proxy/, file_info: {mode: 0644}}
  - {src: "transport/wire/*.proto", dst: /usr/share/doc/rsqld/transport/wire/, file_info: {mode: 0644}}
  - {src: "db/internal/engine/DESIGN.md", dst: /usr/share/doc/rsqld/db/internal/engine/DESIGN.md, file_info: {mode: 0644}}
  - {src: "raft/wal/DESIGN.md", dst: /usr/share/doc/rsqld/raft/wal/DESIGN.md, file_info: {mode: 0644}}
  - {src: "snapshot/DESIGN.md", dst: /usr/share/doc/rsqld/snapshot/DESIGN.md, file_info: {mode: 0644}}

# The Debian and RPM packages. packages.mk sets the variables and fills bin/manual.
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
  - {src: "${BINARY}", expand: true, dst: /usr/bin/rsqld, file_info: {mode: 0755}}
  - {src: deploy/packages/rsqld.service, dst: /usr/lib/systemd/system/rsqld.service, file_info: {mode: 0644}}
  - {src: deploy/packages/sysusers.conf, dst: /usr/lib/sysusers.d/rsqld.conf, file_info: {mode: 0644}}
  - {src: deploy/packages/rsqld.env, dst: /etc/rsqld/rsqld.env, type: config|noreplace, file_info: {mode: 0600}}
  - {src: LICENSE, dst: /usr/share/doc/rsqld/copyright, file_info: {mode: 0644}}
  - {src: bin/manual/, dst: /usr/share/doc/rsqld, file_info: {mode: 0644}}

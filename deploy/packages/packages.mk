# The steps of `make package` and `make release`. The Makefile includes this file.
VERSION = $(shell sed -n 's/^const Version = "\(.*\)"$$/\1/p' db/version.go)
# PROGRAM is the directory of the main package of releases.
PROGRAM ?= deploy/program
PACKAGE := bin/package
RELEASE := bin/release
SYSTEM   = $(call platform,GOOS)
ARCH     = $(call platform,GOARCH)

# All archives and packages contain this directory: the files that manual.txt lists, and the licences of the program.
MANUAL := bin/manual
manual:
	@rm -rf $(MANUAL) && mkdir -p $(MANUAL)
	@tar -cf $(MANUAL).tar $$(cat deploy/packages/manual.txt) && tar -xf $(MANUAL).tar -C $(MANUAL) && rm $(MANUAL).tar
	@GOOS= GOARCH= $(RUNNER) notices $(PROGRAM) >$(MANUAL)/NOTICES.txt
	@chmod -R u=rwX,go=rX $(MANUAL)

# $(call nfpm,BINARY,ARCHITECTURE,DIRECTORY,FORMAT) builds a package for Linux.
nfpm = VERSION=$(VERSION) BINARY=$(1) ARCH=$(2) GOOS= GOARCH= $(GO) run github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0 \
	package --config deploy/packages/nfpm.yaml --target $(3)/rsqld_$(VERSION)_$(2).$(4) >/dev/null

package-files: manual
	@rm -rf $(PACKAGE) && mkdir -p $(PACKAGE) && cp -pR $(MANUAL) $(PACKAGE)/files
	@$(GO) build -C $(PROGRAM) -ldflags '-s -w' -o "$(CURDIR)/$(PACKAGE)/files/$(notdir $(BINARY))" .
	@cd $(PACKAGE)/files && tar -czf ../rsqld_$(VERSION)_$(SYSTEM)_$(ARCH).tar.gz *
	@$(if $(filter linux,$(SYSTEM)),$(call nfpm,$(PACKAGE)/files/rsqld,$(ARCH),$(PACKAGE),deb))
	@rm -r $(PACKAGE)/files
	@$(MAKE) --no-print-directory package-node

# An archive of npm is a tar file of a directory named package, so this needs no Node.js.
package-node:
	@rm -rf $(PACKAGE)/package && mkdir -p $(PACKAGE)/package
	@cp -R db/standin/node/. LICENSE $(PACKAGE)/package
	@cd $(PACKAGE) && tar -czf rsqld-sqlite3-$(VERSION).tgz package && rm -r package

CHECKSUMS = rsqld_$(VERSION)_checksums.txt
COMMITTED = $(shell git log -1 --format=%ct)
release-files: release-image release-packages/amd64 release-packages/arm64
	@cp deploy/compose.yaml deploy/kubernetes.yaml $(RELEASE)
	@cd $(RELEASE) && sha256sum *.tar.gz *.zip *.deb *.rpm *.tar *.cdx.json compose.yaml kubernetes.yaml >$(CHECKSUMS)

release-packages/%: release-context
	@SOURCE_DATE_EPOCH=$(COMMITTED) $(call nfpm,$(RELEASE)/image/rsqld-linux-$*,$*,$(RELEASE),deb)
	@SOURCE_DATE_EPOCH=$(COMMITTED) $(call nfpm,$(RELEASE)/image/rsqld-linux-$*,$*,$(RELEASE),rpm)

release-programs: manual
	@$(if $(wildcard .git/HEAD),,$(error make release needs a complete clone: cyclonedx-gomod cannot read a worktree))
	@$(RUNNER) need goreleaser cyclonedx-gomod buildah
	@PROGRAM="$(PROGRAM)" VERSION=$(VERSION) goreleaser release --snapshot --clean

# CERTIFICATES are the authorities that the image trusts.
CERTIFICATES ?= /etc/ssl/certs/ca-certificates.crt
IMAGE = rsqld:$(VERSION)
BUILD_IMAGE = buildah build --quiet --timestamp $(COMMITTED) --manifest $(IMAGE) --file deploy/Containerfile
# Only a repeated release has a manifest to remove. If one remains, the next command fails.
release-image: release-context
	@-buildah manifest rm $(IMAGE) 2>/dev/null
	@buildah manifest create $(IMAGE) >/dev/null
	@$(BUILD_IMAGE) --platform linux/amd64 $(RELEASE)/image
	@$(BUILD_IMAGE) --platform linux/arm64 $(RELEASE)/image
	@buildah manifest push --quiet --all $(IMAGE) oci-archive:$(RELEASE)/rsqld_$(VERSION)_image.tar

release-context: release-programs
	@mkdir -p $(RELEASE)/image/empty
	@cp $(MANUAL)/NOTICES.txt $(RELEASE)/image
	@cp $(CERTIFICATES) $(RELEASE)/image/ca-certificates.crt
	@cp $(RELEASE)/rsqld_linux_amd64_*/rsqld $(RELEASE)/image/rsqld-linux-amd64
	@cp $(RELEASE)/rsqld_linux_arm64_*/rsqld $(RELEASE)/image/rsqld-linux-arm64

.PHONY: manual package-files package-node release-files release-programs release-image release-context

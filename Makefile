# rsqld: `make help` lists the targets. Only Go and make are needed, unless a target says otherwise.
GO          ?= go
SEED        ?= 1
BINARY      := bin/rsqld
MODULE      := github.com/rsqld/rsqld
PACKAGES    := ./...
PROCESS     := ./testcluster/internal/process
FIGURES     := ./testcluster/internal/figures
STATICCHECK := honnef.co/go/tools/cmd/staticcheck@v0.8.2
GOTESTSUM   := gotest.tools/gotestsum@v1.13.0
NFPM        := github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0

export CGO_ENABLED = 0
# With equal flags, the program, the tests and the static checks share one compiled SQLite.
export GOFLAGS := $(sort $(shell $(GO) env GOFLAGS) -trimpath)
# The compiler, the analysers and the tests need less processor time if they collect garbage as rarely as a node.
lint unit quick long search race race-fast: export GOGC = 400
test-page orms kine scenarios figures-page pictures: export RSQLD = $(CURDIR)/$(BINARY)

# TEST is `go test` with a report, and its options have two dashes: see testcluster/internal/run/doc.go. A target uses
# it once. Its further tests are targets of their own, its parts, which PKG and RUN leave out.
RUNNER = $(GO) run ./testcluster/internal/run
TEST   = $(RUNNER) test --target=$@ --gotestsum='go run $(GOTESTSUM)'
parts  = $(if $(PKG)$(RUN),,$(1))

.DEFAULT_GOAL := help
.PHONY: $(shell sed -n 's/^\([a-z-]*\):.*/\1/p' Makefile)

help:
	@$(RUNNER) help Makefile
	@echo "PKG=./raft/wal and RUN=TestRepair narrow a target that runs Go tests."

##@ Everyday

## Build bin/rsqld
build:
	@$(if $(wildcard $(BINARY)),,echo "building $(BINARY): the first build takes a few minutes")
	@$(GO) build -o $(BINARY) .

## Install rsqld where `go install` does, or with PREFIX=/usr/local in /usr/local/bin
install: DESTINATION = $(if $(PREFIX),GOBIN="$(abspath $(DESTDIR)$(PREFIX))/bin")
install:
	@$(DESTINATION) $(GO) install .
	@$(DESTINATION) $(GO) list -f 'installed {{.Target}}' .

## Build, then run a cluster of three nodes with a shell in front of it
run: build
	@$(BINARY) demo 3

## Run the static checks and the short tests of all packages
test: lint unit

# Many tests wait for timeouts, so more of them run than there are processors. The longest packages begin first, so that
# none runs alone at the end. Linking takes a sixth of the time, so bin/tests keeps the programs (1 GB).
SHORT   := --memory --keep=bin/tests -short -p 4 -parallel 4 -timeout 20m
LONGEST := ./testcluster/nodes $(PROCESS) ./testcluster/whole ./db/internal/engine ./transport \
	./testcluster/internal/oracle ./testcluster ./db/sqlite
unit:
	@echo "short tests (two to four minutes; make long and make drills run those that are skipped)"
	@$(TEST) $(SHORT) $(LONGEST) $(PACKAGES)
	@echo "the ten slowest tests:" && $(GO) run $(GOTESTSUM) tool slowest --jsonfile bin/unit.json --num 10

NOT_QUICK := ./db ./db/archive ./db/internal/engine ./db/httpapi ./db/httpapi/hrana ./db/httpapi/rqlite \
	./db/driver/internal/nodetest ./testcluster/...
## Like make test, without whole nodes, simulators and the engine
quick: lint $(call parts,quick-floors)
	@$(TEST) --except='$(NOT_QUICK)' $(SHORT) $(LONGEST) $(PACKAGES)

quick-floors:
	@$(TEST) $(SHORT) -run '^TestFloors$$' ./testcluster

## Check the format, and run vet and staticcheck
lint: export GOMEMLIMIT = 3GiB
lint: fmt vet
	@echo "staticcheck (a minute or two the first time, to analyse the dependencies)"
	@$(GO) run $(STATICCHECK) $(PACKAGES)

fmt:
	@$(RUNNER) fmt

# Unlike go build, this links no program.
compile:
	@echo "compile (a few minutes the first time, most of them for SQLite)"
	@$(GO) list -export $(PACKAGES) >/dev/null

vet: compile
	@echo "vet (a minute the first time, to analyse the dependencies)"
	@$(RUNNER) vet $(PACKAGES)

## Run go mod tidy in every module
tidy:
	@$(RUNNER) tidy

PROTOC = PATH="$(shell $(GO) env GOPATH)/bin:$$PATH" protoc
# These messages are on the path of a write, so they also get encoders without reflection.
FAST_PROTOS := transport/wire/statement.proto transport/wire/sql.proto transport/wire/peer.proto \
	db/command/command.proto
## Regenerate the protobuf code (needs protoc; installs the Go plugins)
proto: proto-plugins
	@$(PROTOC) --go_out=. --go_opt=module=$(MODULE) $(FAST_PROTOS) transport/wire/join.proto db/archive/archive.proto
	@$(PROTOC) --go-vtproto_out=. --go-vtproto_opt=module=$(MODULE),features=marshal+unmarshal+size $(FAST_PROTOS)

proto-plugins:
	@$(GO) install google.golang.org/protobuf/cmd/protoc-gen-go@v1.36.12
	@$(GO) install github.com/planetscale/vtprotobuf/cmd/protoc-gen-go-vtproto@v0.6.0

## Remove what was built
clean:
	@rm -rf bin

##@ Long tests

# make drills and make verify run the long tests of the first two. The tests of the runner only quote such tests.
ELSEWHERE := $(PROCESS) ./testcluster/internal/standins ./testcluster/internal/run
## Run the tests that make test shortens or skips, with their fixed seeds, but no real processes
long:
	@$(TEST) --memory --pick=long --except='$(ELSEWHERE)' -p 2 -timeout 30m $(PACKAGES)

## Run the tests that have a seed with SEED, in all directories or those BELOW some, EXCEPT others
search:
	@$(TEST) --memory --pick=seeded --except='$(ELSEWHERE) $(EXCEPT:%=./%/...)' -p 2 -timeout 30m \
		$(or $(BELOW:%=./%/...),$(PACKAGES)) -seed $(SEED)

## Run the tests on real processes that make test skips, with SEED
drills:
	@$(TEST) --memory --pick=long -timeout 30m $(PROCESS) -seed $(SEED)

# SQLite and its C library are not instrumented: the detector cannot see their heap, and they would take minutes to
# compile. SQLite's driver is, or the linker may keep its copy of sync.Map, whose synchronization the detector would not
# see. With several processors, the timers of a testing/synctest bubble crash the detector (go.dev/issue/78156). It also
# finds races on one.
RACE := --memory -short -p 2 -timeout 30m -race -cpu 1 -gcflags=all=-d=checkptr=0 \
	'-gcflags=modernc.org/...=-race=false -d=checkptr=0' -gcflags=modernc.org/sqlite=-d=checkptr=0
CONCURRENT := ./testcluster/whole ./testcluster/nodes ./db ./testcluster ./transport/... ./db/httpapi/... \
	./db/archive/... ./db/driver/... ./db/internal/... ./db/changes ./db/memory ./db/watch ./raft/replica ./snapshot
race race-fast: export CGO_ENABLED = 1
race race-fast: export GORACE = atexit_sleep_ms=0
## Run the short tests of packages with goroutines under the race detector (needs a C compiler)
race:
	@$(TEST) $(RACE) $(CONCURRENT)

## Like make race, without the slowest tests
race-fast:
	@$(TEST) --pick=fast $(RACE) $(CONCURRENT)

# One package at a time, because each one starts clusters or compilers.
ANALYSES := ^Test(Source|ModulesAreTidy|API)$$
VERIFY    = --with='^//go:build verify' -tags verify -p 1 -parallel 4 -timeout 60m -skip '$(ANALYSES)'
## Test the promises to earlier releases with their programs (needs the full git history)
verify: $(call parts,verify-source)
	@$(TEST) $(VERIFY) $(PACKAGES)

## Like make verify, with the stored data of all releases but the clients and nodes of the newest
verify-newest:
	@$(TEST) -short $(VERIFY) $(PACKAGES)

## Check the released API, and all modules and build tags
verify-source:
	@$(TEST) -tags verify -timeout 60m -run '$(ANALYSES)' ./testcluster/internal/verify

## Test the web console in a real browser (needs Chromium and npm)
test-page: build
	@cd testcluster/page && npm ci --silent
	@$(TEST) --module=testcluster/page -timeout 30m .

## Compare the sessions of the console's editor with plain SQLite (needs Node.js)
test-editor:
	@$(TEST) -run '^TestEditorSameAsSQLite$$' ./testcluster/internal/oracle -editor

## Compare what the shell shows in tmux with testdata/terminal of the process tests (needs tmux)
terminal:
	@$(TEST) -timeout 5m -run '^TestTerminal$$' $(PROCESS) -tmux

##@ Simulations and random input

SEEDS         ?= 300
ARCHIVE_SEEDS ?= 1000
DISK_SEEDS    ?= 200
ENTRIES       ?= 100000

## Simulate SEEDS (300) Raft clusters and a tenth as many of whole nodes, with a minute of
## faults each, and ARCHIVE_SEEDS (1,000) archives
sim: $(call parts,sim-nodes sim-leaders sim-archive)
	@$(TEST) -v -timeout 0 -run '^TestSim$$' ./testcluster/sim -seeds $(SEEDS) -seconds 60

sim-nodes:
	@$(TEST) -v -timeout 0 -run '^TestWhole$$' ./testcluster/whole -seeds $$(($(SEEDS) / 10)) -seconds 60

sim-leaders:
	@$(TEST) -tags soak -timeout 0 -run '^TestPreferredLeader' ./testcluster/whole -seconds 60

sim-archive:
	@$(TEST) -timeout 0 -run '^TestSim$$' ./db/archive -seeds $(ARCHIVE_SEEDS)

## Spoil one copy of a database in DISK_SEEDS (200) simulated clusters from SEED on, and check
## the nodes and the archive
bad-disk:
	@$(TEST) --memory -timeout 30m -run '^TestBadDisk$$' ./testcluster/whole -seed $(SEED) -seeds $(DISK_SEEDS)

## Replace disks during elections and partitions in as many clusters, and bring the old ones back
lost-disk:
	@$(TEST) --memory -timeout 30m -run '^TestSuccession$$' ./testcluster/whole -seed $(SEED) -seeds $(DISK_SEEDS)

## Prove that the simulator finds faults: each mutant of the source must be caught
mutants:
	@$(GO) run -tags mutants ./testcluster/sim/mutants

## Compare three nodes with plain SQLite on SEEDS (300) random scripts, by the driver and HTTP
oracle:
	@$(TEST) -v -timeout 0 -parallel 4 -run '^Test(Interleaved|Session)?SameAsSQLite$$' \
		./testcluster/internal/oracle -seeds $(SEEDS) -clusters 4

## Apply ENTRIES (100,000) random entries from SEED on, as many plain ones and half as many
## transactions on four replicas, and compare them
equal:
	@$(TEST) --entries=$(ENTRIES) --first-seed=$(SEED) -v -timeout 0 \
		-run '^TestEqual(Random|WithoutSavepoints|Transactions|Databases)$$' ./db/internal/engine

# Without a limit on minimizing, the fuzzer spends its time on making inputs shorter.
FUZZ = --fuzz -fuzztime $(or $(TIME),10s) -fuzzminimizetime 10x
## Run every fuzz test for TIME (10s)
fuzz: $(call parts,fuzz-versus)
	@$(TEST) $(FUZZ) $(PACKAGES)

fuzz-versus:
	@$(TEST) --module=testcluster/versus $(FUZZ) .

##@ Drills on real processes

## Kill all processes of a cluster N (50) times under load, and look for what was acknowledged
crash:
	@$(TEST) -v -tags crash -timeout 60m -run '^TestCrash$$' $(PROCESS) -crash.kills $(or $(N),50)

## Throw a minute of garbage at a cluster
garbage:
	@RSQLD_GARBAGE=60s $(TEST) -v -timeout 5m -run TestGarbage $(PROCESS)

## Drill transactions, fire, pauses, stalled, full and broken disks, load, replacement (an hour)
soak:
	@$(TEST) -v -tags soak -timeout 90m -run 'TestDrill|TestTransfersUnderFire' $(PROCESS)

## Follow 100,000 random changes while leaders are killed and the reader moves to other nodes
changes:
	@$(TEST) -v -tags soak -timeout 15m -run '^TestDrillChanges$$' $(PROCESS)

## Upgrade three nodes under load, forward and back, while random ones are killed; leave a mixed
## cluster idle
upgrade:
	@$(TEST) -v -tags upgrade -timeout 20m -run '^TestUpgrade' $(PROCESS)

## Run the tests of the engine with the previous SQLite
previous:
	@$(TEST) --memory --module=db/previous -timeout 30m .

## Compare amd64 with arm64 on numbers from SEED (needs Linux on amd64, and qemu-user)
arm:
	@$(TEST) -tags upgrade -timeout 20m -run '^TestArm64$$' $(PROCESS) -seed $(SEED)

## Restore 20 random moments of a cluster whose leaders and object store fail for TIME (10m),
## encrypted with KEY=1 (builds versitygw)
archive:
	@$(TEST) --module=testcluster/s3 -v -timeout 0 . -lasting $(or $(TIME),10m) \
		$(if $(filter-out 0 no off false,$(KEY)),-key)

##@ Other programs, which most of these targets download

## Run the tests of well-known tools against a cluster whose leader moves, and make kine
suites: kine
	@$(GO) run ./testcluster/suites

## Run two kine servers on three nodes whose leader is killed ten times
kine: build
	@$(TEST) --module=docs/examples/kine -v .

## Run PocketBase on three nodes, create a record at one and read it at the others
pocketbase:
	@$(TEST) --module=docs/examples/pocketbase -v .

## Compare Go's clients, ORMs and migration tools on three nodes and on a file
orms: build
	@$(TEST) --module=testcluster/clients/orms -parallel 8 -timeout 15m .

## Run transfers, failovers and migrations with each JavaScript client, or with CLIENTS, beside
## a file (needs Node.js)
scenarios: build
	@cd testcluster/clients/node && npm ci --silent --include=dev && npx tsc
	@cd testcluster/clients/node && node --test-reporter=spec scenarios/main.mjs $(CLIENTS)
	@cd testcluster/clients/node && ROUTE=proxy node --test-reporter=spec scenarios/main.mjs $(CLIENTS)

## Run the same with the Python clients (also needs Python with venv, and PyPI)
scenarios-python:
	@python3 -m venv bin/python
	@bin/python/bin/pip install --quiet -r testcluster/clients/python/requirements.txt
	@PYTHON="$(CURDIR)/bin/python/bin/python" $(MAKE) scenarios CLIENTS='dbapi libsql-client pyrqlite sqlalchemy'

## Run clients of libSQL and rqlite, and the examples of their pages in docs (needs Node.js,
## Python, PHP and curl)
clients: clients-npm $(call parts,clients-examples clients-rqlite)
	@$(TEST) -v -tags clients -timeout 10m -run '^TestClients$$' ./db/httpapi/hrana

clients-examples: clients-npm
	@$(TEST) -v -tags clients -timeout 5m -run '^TestExamples' $(PROCESS)

clients-rqlite:
	@$(GO) run ./testcluster/clients/rqlite

# The packages that only the scenarios need are devDependencies.
clients-npm:
	@cd testcluster/clients/node && npm ci --silent --omit=dev

## Run the public SQL tests below DIR beside plain SQLite, and compare the results
conformance:
	@$(GO) run ./testcluster/conformance -dir "$(DIR)"

## Run libSQL's JavaScript client through HAProxy and nginx while leaders fail (needs
## .ci/install proxies)
proxies:
	@cd testcluster/clients/readme && npm ci --silent
	@$(TEST) -tags clients -timeout 10m -run '^TestProxies' $(PROCESS)

## Run the manifest and its guide with the API server and the controllers of Kubernetes (needs
## .ci/install kubernetes, and Linux with user namespaces)
kubernetes: build
	@PATH="$(CURDIR)/bin/kubernetes/bin:$$PATH" $(TEST) --module=deploy/check -v -timeout 20m -run '^TestKubernetes$$' .

## Test the alerts and the queries of deploy/monitoring (needs prometheus and promtool)
monitoring:
	@$(TEST) -tags monitoring -timeout 5m -run '^TestMonitoring' $(PROCESS)

##@ Measurements, for an idle machine

## Measure start, failover, distances, imports, long readers, snapshots, restores, many databases
## and the web console (needs Chromium)
figures: $(call parts,figures-page)
	@$(TEST) -v -tags figures -timeout 60m -run '^TestFigure' -skip '^TestFigureBench$$' $(FIGURES) ./db ./db/rsqldtest

figures-page: build
	@$(TEST) --module=testcluster/page -v -tags figures -timeout 10m -run '^TestFigure' .

## Measure all workloads on three processes, and embedded reads (RSQLD_FLOOR: a program to compare)
bench:
	@$(TEST) -v -tags figures -timeout 30m -run '^TestFigureBench$$' $(FIGURES)

## Measure all or some JOBS of maintenance under load at SIZES (0.5,5) GB, with the databases
## kept in CACHE and with PROFILES of the node (Linux)
large:
	@$(TEST) -v -tags figures -timeout 0 -run '^TestLarge$$' $(FIGURES) $(if $(SIZES),-large.sizes $(SIZES)) \
		$(if $(JOBS),-large.jobs $(JOBS)) $(if $(TIME),-large.baseline $(TIME)) \
		$(if $(CACHE),-large.cache "$(abspath $(CACHE))") $(if $(PROFILES),-large.profiles "$(abspath $(PROFILES))")

## Measure how a follower that has missed N (1800000) writes catches up from the log (Linux)
absence:
	@$(TEST) -v -tags figures -timeout 0 -run '^TestAbsence$$' $(FIGURES) $(if $(N),-absence.writes $(N))

VERSUS = bin/versus -rsqld $(BINARY) $(if $(PG),-pg "$(PG)") $(if $(PROFILES),-profiles "$(PROFILES)")
## Compare the latency of random writes to SIZE (2) GB with a cold cache with PostgreSQL (PG),
## for ROUNDS (2) of TIME (60s), with CACHE and PROFILES (Linux)
cold: build
	@$(GO) build -C testcluster/versus -o ../../bin/versus .
	@$(VERSUS) -cold $(or $(SIZE),2) -rounds $(or $(ROUNDS),2) -for $(or $(TIME),60s) $(if $(CACHE),-keep "$(CACHE)")

## Compare with replicated PostgreSQL (PG) or the build OTHER of rsqld, for ROUNDS (5) of
## TIME (2s) of all or some ROWS and VARIANTS, with PROFILES of the leader (Linux)
versus: build
	@$(TEST) --module=testcluster/versus . >&2
	@$(GO) build -C testcluster/versus -o ../../bin/versus .
	@$(VERSUS) $(if $(OTHER),-other "$(OTHER)") $(if $(OTHER_CLIENT),-other-client "$(OTHER_CLIENT)") \
		$(if $(ROUNDS),-rounds $(ROUNDS)) $(if $(TIME),-for $(TIME)) $(if $(VARIANTS),-variants $(VARIANTS)) $(ROWS)

##@ Release

VERSION := $(shell sed -n 's/^const Version = "\(.*\)"$$/\1/p' db/version.go)
# PROGRAM is the directory of the main package of releases.
PROGRAM ?= deploy/program

## Build bin/rsqld as it is released, which also contains the previous version of SQLite
program:
	@$(TEST) --module=deploy/program ./...
	@$(GO) build -C deploy/program -o ../../$(BINARY) .

PLATFORMS := linux/amd64 linux/arm64 darwin/arm64 windows/amd64
TAGS      := none soak figures crash clients upgrade
## Build for every supported platform, and vet the tests of every system
cross: $(PLATFORMS:%=cross-build/%) $(foreach system,linux darwin windows,$(TAGS:%=cross-vet/$(system)/%))

cross-build/%:
	GOOS=$(*D) GOARCH=$(*F) $(GO) build -o /dev/null .

cross-vet/%:
	GOOS=$(*D) $(GO) vet -unsafeptr=false -tags $(*F) $(PACKAGES)

## Make the pictures of docs/images from the real web console (needs Chromium)
pictures: build
	@$(TEST) --module=testcluster/page -v -tags pictures -timeout 5m -run '^TestPictures' .

RELEASE   := bin/release
CHECKSUMS := rsqld_$(VERSION)_checksums.txt
## Build programs, packages, the container image and an SBOM in bin/release (needs goreleaser,
## cyclonedx-gomod and buildah)
release: release-image
	@cp deploy/compose.yaml deploy/kubernetes.yaml $(RELEASE)
	@cd $(RELEASE) && sha256sum *.tar.gz *.zip *.deb *.rpm *.tar *.cdx.json compose.yaml kubernetes.yaml >$(CHECKSUMS)
	@cat $(RELEASE)/$(CHECKSUMS)

release-programs:
	@$(if $(wildcard .git/HEAD),,$(error make release needs a complete clone: cyclonedx-gomod cannot read a worktree))
	@$(RUNNER) need goreleaser cyclonedx-gomod buildah
	@PROGRAM="$(PROGRAM)" VERSION=$(VERSION) goreleaser release --snapshot --clean

# CERTIFICATES are the authorities that the image trusts.
CERTIFICATES ?= /etc/ssl/certs/ca-certificates.crt
IMAGE := rsqld:$(VERSION)
BUILD_IMAGE = buildah build --quiet --timestamp $(shell git log -1 --format=%ct) --manifest $(IMAGE) \
	--file deploy/Containerfile
# Only a repeated release has a manifest to remove. If one remains, the next command fails.
release-image: release-context
	@-buildah manifest rm $(IMAGE) 2>/dev/null
	@buildah manifest create $(IMAGE) >/dev/null
	@$(BUILD_IMAGE) --platform linux/amd64 $(RELEASE)/image
	@$(BUILD_IMAGE) --platform linux/arm64 $(RELEASE)/image
	@buildah manifest push --quiet --all $(IMAGE) oci-archive:$(RELEASE)/rsqld_$(VERSION)_image.tar

release-context: release-programs
	@mkdir -p $(RELEASE)/image/empty
	@cp $(CERTIFICATES) $(RELEASE)/image/ca-certificates.crt
	@cp $(RELEASE)/rsqld_linux_amd64_*/rsqld $(RELEASE)/image/rsqld-linux-amd64
	@cp $(RELEASE)/rsqld_linux_arm64_*/rsqld $(RELEASE)/image/rsqld-linux-arm64

PACKAGE := bin/package
SYSTEM   = $(shell $(GO) env GOOS)
ARCH     = $(shell $(GO) env GOARCH)
BUILD_DEB = VERSION=$(VERSION) ARCH=$(ARCH) GOOS= GOARCH= $(GO) run $(NFPM) package \
	--config deploy/packages/nfpm.yaml --target $(PACKAGE)/rsqld_$(VERSION)_$(ARCH).deb >/dev/null
## Build an archive for this platform in bin/package, and on Linux a Debian package
package: package-files
	@cd $(PACKAGE)/files && tar -czf ../rsqld_$(VERSION)_$(SYSTEM)_$(ARCH).tar.gz *
	@$(if $(filter linux,$(SYSTEM)),$(BUILD_DEB))
	@rm -r $(PACKAGE)/files && ls $(PACKAGE)/*

# MANUAL is the manual with all files to which it links.
MANUAL := LICENSE *.md docs/*.md docs/contributing/*.md docs/images/* \
	docs/examples/client/main.go docs/examples/embedded/main.go docs/examples/notes/notes.go \
	docs/examples/kine/* docs/examples/pocketbase/* deploy/*.yaml deploy/monitoring/* deploy/proxy/* \
	transport/wire/*.proto db/internal/engine/DESIGN.md raft/wal/DESIGN.md snapshot/DESIGN.md
package-files:
	@rm -rf $(PACKAGE) && mkdir -p $(PACKAGE)/files
	@$(GO) build -C $(PROGRAM) -ldflags '-s -w' -o "$(CURDIR)/$(PACKAGE)/files/rsqld$(shell $(GO) env GOEXE)" .
	@tar -cf $(PACKAGE)/files/manual.tar $(MANUAL) && cd $(PACKAGE)/files && tar -xf manual.tar && rm manual.tar

# TestDebian upgrades from the package of release 0.5.0, as its own Makefile builds it.
RELEASED_PACKAGE := bin/rsqld_0.5.0.deb
$(RELEASED_PACKAGE):
	@rm -rf $@.source && mkdir -p $@.source
	@git archive -o $@.source/tar 3faeaf53e72113fb65869c4b97a0243015996ed1 && tar -xf $@.source/tar -C $@.source
	@$(MAKE) -C $@.source package
	@mv $@.source/bin/package/*.deb $@ && rm -r $@.source

## Run the Debian package under systemd in a new root (needs .ci/install debian, the full git
## history, and root or SUDO=sudo)
debian: package $(RELEASED_PACKAGE)
	@$(TEST) --module=deploy/check -v -timeout 20m $(if $(SUDO),-exec '$(SUDO)') -run '^TestDebian$$' . \
		-packages "$(CURDIR)/$(PACKAGE)"

## Install and start what make release has built (needs Linux, root, and the programs that
## docs/contributing/testing.md names)
packages: $(RELEASED_PACKAGE)
	@$(TEST) --module=deploy/check -v -timeout 10m -skip '^TestKubernetes$$' .

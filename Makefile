# rsqld: `make help` lists the targets. Only Go and make are needed, unless a target says otherwise.
GO       ?= go
BINARY   := bin/rsqld
MODULE   := github.com/rsqld/rsqld
PACKAGES := ./...
PROCESS  := ./testcluster/internal/process
FIGURES  := ./testcluster/internal/figures
STATICCHECK := honnef.co/go/tools/cmd/staticcheck@v0.8.2
GOTESTSUM := gotest.tools/gotestsum@v1.13.0
NFPM     := github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0
PLATFORMS := linux/amd64 linux/arm64 darwin/arm64 windows/amd64
export CGO_ENABLED = 0
# With equal flags, the program, the tests and the static checks share one compiled SQLite.
export GOFLAGS := $(sort $(shell $(GO) env GOFLAGS) -trimpath)

# sources begins a command that finds the files named $(1). It does not ask git, because a source archive is no repository.
sources = find . \( -path ./bin -o -path ./rsqld-data -o -name '.?*' -o -name node_modules \) -prune -o -name '$(1)'
# tests lists the files of tests that match the expression $(1), and packages the directories of files.
tests = $(shell $(call sources,*_test.go) -exec grep -lE '$(1)' {} +)
packages = $(sort $(patsubst %/,%,$(dir $(1))))

# show prints the lines of a verbose test run that match an expression. It fails unless the tests have passed, because the exit
# status of a pipe is that of its last command.
show = awk '/$(1)/; /^ok/ {passed=1} /^ *(--- )?FAIL/ {failed=1} END {exit failed || !passed}'

# gotest runs `go test` with the flags $(1) on the packages $(2) and their own flags $(3). It prints a line for each package and a
# count, and bin/TARGET.json receives all results. PKG and RUN narrow it to one package and one test, and with these it adds a
# command for each failure to bin/repeat.
gotest = mkdir -p "$(CURDIR)/bin"; results="$(CURDIR)/bin/$@.json"; : >"$$results"; \
	$(GO) run $(GOTESTSUM) --format pkgname --format-hide-empty-pkg --hide-summary skipped --jsonfile "$$results" -- \
		-vet=off -ldflags '-s -w' -count=1 $(1) $(if $(RUN),-run '^$(RUN)$$') $(or $(PKG),$(2)) $(3) || { \
	awk -v make='make $@$(if $(SEED), SEED=$(SEED))' -v module=$$($(GO) list -m) -f "$(CURDIR)/.ci/repeat.awk" "$$results" | \
		tee -a "$(CURDIR)/bin/repeat"; exit 1; }

# suite is gotest for the tests of the kind $(1), see testcluster/internal/pick, or for all. The files of the tests are in memory
# if /dev/shm has 2 GiB free, except those of real processes.
suite = disk=$${TMPDIR:-/tmp}; files=$$disk; \
	if df -Pk /dev/shm 2>/dev/null | awk 'NR == 2 && $$4 > 2097152 {room = 1} END {exit !room}'; then files=/dev/shm; fi; \
	files=$$(mktemp -d "$$files/rsqld.XXXX") || exit 1; trap 'rm -rf "$$files"' EXIT; trap 'exit 130' INT TERM; \
	export RSQLD_TEST_DISK=$$disk; $(call gotest,-exec "env 'TMPDIR=$$files' $(if $(1),'$(CURDIR)/bin/pick' $(1))" $(2),$(3),$(4))

.DEFAULT_GOAL := help
.PHONY: $(shell sed -n 's/^\([a-z-]*\):.*/\1/p' Makefile)

help:
	@awk -F':.*## ' '/^##@ /{print substr($$0, 5)} /^[a-z-]+:.*## /{printf "  make %-13s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

##@ Everyday

build: ## Build bin/rsqld
	@test -e $(BINARY) || echo "building $(BINARY): the first build takes a few minutes"
	@$(GO) build -o $(BINARY) .

install: ## Install rsqld where `go install` does, or with PREFIX=/usr/local in /usr/local/bin
	@$(if $(PREFIX),GOBIN="$(abspath $(DESTDIR)$(PREFIX))/bin") $(GO) install .
	@echo "installed $$($(if $(PREFIX),GOBIN="$(abspath $(DESTDIR)$(PREFIX))/bin") $(GO) list -f '{{.Target}}' .)"

run: build ## Build, then run a cluster of three nodes with a shell in front of it
	@$(BINARY) demo 3

test: lint unit ## Run the static checks and the short tests of all packages

# Many tests wait for timeouts, so more of them run than there are processors. The longest packages begin first, so that none
# runs alone at the end. Linking takes a sixth of the time, so bin/tests keeps the programs (1 GB). GOGC is that of a node.
LONGEST := ./testcluster/nodes $(PROCESS) ./testcluster/whole ./db/internal/engine ./transport ./testcluster/internal/oracle ./testcluster ./db/sqlite
# The last elements of these paths must differ, because they name the programs.
TESTED = $(shell $(GO) list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' $(PACKAGES))
unit: export GOGC = 400
unit:
	@echo "short tests (two to four minutes; make long and make drills run those that are skipped)"
	@$(call suite,,-short -o bin/tests/ -p 4 -parallel 4 -timeout 20m,$(LONGEST) $(TESTED))
	@echo "the ten slowest tests:"
	@$(GO) run $(GOTESTSUM) tool slowest --jsonfile bin/unit.json --num 10 | sed 's|^$(MODULE)/|  |'

# Packages that start whole nodes or simulate, and the engine with its long comparisons, are left to `make test`.
NOT_QUICK := /(db|db/archive|db/internal/engine|db/httpapi(/hrana|/rqlite)?|nodetest|testcluster(/.*)?)$$
quick: lint ## Like make test, without whole nodes, simulators and the engine
	@$(GO) test -vet=off -short -p 4 -timeout 600s $$($(GO) list ./db/sqlite ./transport $(PACKAGES) | grep -vE '$(NOT_QUICK)')
	@$(GO) test -vet=off -run '^TestFloors$$' ./testcluster

# The compiler and the analysers need less processor time if they collect garbage rarely.
lint: export GOGC = 400
lint: export GOMEMLIMIT = 3GiB
lint: fmt vet ## Check the format, and run vet and staticcheck
	@echo "staticcheck (a minute or two the first time, to analyse the dependencies)"
	@$(GO) run $(STATICCHECK) $(PACKAGES)

fmt:
	@unformatted=$$($(call sources,*.go) -exec "$$($(GO) env GOROOT)/bin/gofmt" -l {} +) || exit 1; \
	if [ -n "$$unformatted" ]; then echo "not gofmt-ed:"; echo "$$unformatted"; exit 1; fi

# The first command downloads the modules of the tests too. Otherwise vet would, and its messages about that would count as
# reports. The second one compiles, without linking every program as go build does.
compile:
	@echo "compile (a few minutes the first time, most of them for SQLite)"
	@$(GO) list -deps -test $(PACKAGES) >/dev/null
	@$(GO) list -export $(PACKAGES) >/dev/null

# db/sqlite holds pointers into C memory as uintptr, which vet's unsafeptr check cannot follow. These reports are filtered,
# because a second run with other flags would analyse all dependencies again.
vet: compile
	@echo "vet (a minute the first time, to analyse the dependencies)"
	@reports=$$($(GO) vet $(PACKAGES) 2>&1) || \
		! echo "$$reports" | grep -vE '^(# |(.*/)?db/sqlite/[a-z0-9_]+\.go:[0-9:]+ possible misuse of unsafe.Pointer$$)'

tidy: ## Run go mod tidy in every module
	@for file in $$($(call sources,go.mod) -print); do $(GO) -C $$(dirname $$file) mod tidy || exit 1; done

proto: ## Regenerate the protobuf code (needs protoc; installs the Go plugins)
	@$(GO) install google.golang.org/protobuf/cmd/protoc-gen-go@v1.36.12
	@$(GO) install github.com/planetscale/vtprotobuf/cmd/protoc-gen-go-vtproto@v0.6.0
	@PATH="$$($(GO) env GOPATH)/bin:$$PATH" protoc --go_out=. --go_opt=module=$(MODULE) \
		transport/wire/statement.proto transport/wire/sql.proto transport/wire/peer.proto transport/wire/join.proto db/command/command.proto db/archive/archive.proto
	@PATH="$$($(GO) env GOPATH)/bin:$$PATH" protoc --go-vtproto_out=. --go-vtproto_opt=module=$(MODULE),features=marshal+unmarshal+size \
		transport/wire/statement.proto transport/wire/sql.proto transport/wire/peer.proto db/command/command.proto

clean: ## Remove what was built
	@rm -rf bin

##@ Long

pick:
	@$(GO) build -o bin/pick ./testcluster/internal/pick

# with lists the packages below the directories $(2) whose tests match the expression $(1), except those below $(3) and those with
# a target of their own.
with = $(call packages,$(filter-out $(call below,$(3) $(PROCESS) $(VERIFIED) testcluster/page testcluster/internal/pick), \
	$(filter $(call below,$(2)),$(call tests,$(1)))))
below = $(addprefix ./,$(patsubst ./%,%,$(addsuffix /%,$(1:/=))))

long search: export GOGC = 400
long: pick ## Run the tests that make test shortens or skips, with their fixed seeds, except those on real processes
	@$(call suite,long,-p 2 -timeout 30m,$(call with,testing\.Short,.))

search: SEED ?= 1
search: pick ## Run the tests that have a seed with SEED, in all packages or in those BELOW some directories
	@$(call suite,seeded,-p 2 -timeout 30m,$(call with,flag\.[A-Za-z0-9]+."seed",$(or $(BELOW),.),$(EXCEPT)),-seed $(SEED))

bad-disk: SEED ?= 1
bad-disk: DISK_SEEDS ?= 200
bad-disk: ## Spoil one copy of a database in DISK_SEEDS (200) simulated clusters from SEED on, and check the nodes and the archive
	@$(call suite,,-timeout 30m -run '^TestBadDisk$$',./testcluster/whole,-seed $(SEED) -seeds $(DISK_SEEDS))

lost-disk: SEED ?= 1
lost-disk: DISK_SEEDS ?= 200
lost-disk: ## Replace disks during elections and partitions in as many simulated clusters, and bring the old ones back
	@$(call suite,,-timeout 30m -run '^TestSuccession$$',./testcluster/whole,-seed $(SEED) -seeds $(DISK_SEEDS))

drills: SEED ?= 1
drills: pick ## Run the tests on real processes that make test skips, with SEED
	@$(call suite,long,-timeout 30m,$(PROCESS),-seed $(SEED))

kubernetes: build ## Run the manifest and its guide with the API server and the controllers of Kubernetes (needs .ci/install kubernetes)
	@PATH="$(CURDIR)/bin/kubernetes/bin:$$PATH" $(GO) test -C deploy/check -vet=off -count=1 -timeout 20m -run '^TestKubernetes$$' -v .

# SQLite and its C library are not instrumented: the detector cannot see their heap, and they would take minutes to compile.
# SQLite's driver is instrumented, or the linker may keep its copy of sync.Map, whose synchronization the detector would not see.
# With several processors, the timers of a testing/synctest bubble crash the detector (go.dev/issue/78156). It also finds races on one.
RACE_FLAGS := -race -cpu 1 -gcflags=all=-d=checkptr=0 '-gcflags=modernc.org/...=-race=false -d=checkptr=0' \
	-gcflags=modernc.org/sqlite=-d=checkptr=0
CONCURRENT := ./testcluster/whole ./testcluster/nodes ./db ./testcluster ./transport/... ./db/httpapi/... ./db/archive/... ./db/driver/... \
	./db/internal/... ./db/changes ./db/memory ./db/watch ./raft/replica ./snapshot
race race-fast: export CGO_ENABLED = 1
race race-fast: export GOGC = 400
race race-fast: export GORACE = atexit_sleep_ms=0
race: ## Run the short tests of the packages with goroutines under the race detector (needs a C compiler)
	@$(call suite,,-short -p 2 -timeout 30m $(RACE_FLAGS),$(CONCURRENT))

race-fast: pick ## Like make race, without the slowest tests
	@$(call suite,fast,-short -p 2 -timeout 30m $(RACE_FLAGS),$(CONCURRENT))

# One package at a time, because each one starts clusters or compilers.
VERIFIED = $(call packages,$(call tests,^//go:build verify))
ANALYSES := ^Test(Source|ModulesAreTidy|API)$$
verify: $(if $(PKG),,verify-source) ## Test the promises to earlier releases with their programs (needs the full git history)
	@$(call gotest,-tags verify -p 1 -parallel 4 -timeout 60m -skip '$(ANALYSES)',$(VERIFIED))

verify-newest: ## Like make verify, with the stored data of all releases, but the clients and nodes of only the newest
	@$(call gotest,-short -tags verify -p 1 -parallel 4 -timeout 60m -skip '$(ANALYSES)',$(VERIFIED))

verify-source: ## Check the released API, and all modules and build tags
	@$(call gotest,-tags verify -timeout 60m -run '$(ANALYSES)',./testcluster/internal/verify)

test-page: build ## Test the web console in a real browser (needs Chromium and npm)
	@cd testcluster/page && npm ci --silent
	@cd testcluster/page || exit 1; export RSQLD="$(CURDIR)/$(BINARY)"; $(call gotest,-timeout 30m,.)

test-editor: ## Compare the sessions of the console's editor with plain SQLite (needs Node.js)
	@$(call gotest,-run '^TestEditorSameAsSQLite$$',./testcluster/internal/oracle,-editor)

SEEDS ?= 300
ARCHIVE_SEEDS ?= 1000
sim: ## Simulate SEEDS (300) clusters of cores and a tenth of it of whole nodes, a minute of faults each, and ARCHIVE_SEEDS (1,000) archives
	@mkdir -p bin; $(GO) test -timeout 0 -count=1 -v -run '^TestSim$$' ./testcluster/sim -seeds=$(SEEDS) -seconds=60 >bin/sim.out 2>&1; \
	status=$$?; $(GO) test -timeout 0 -count=1 -v -run '^TestWhole$$' ./testcluster/whole -seeds=$$(($(SEEDS) / 10)) -seconds=60 >bin/whole.out 2>&1 || status=1; \
	$(GO) test -tags soak -timeout 0 -count=1 -run '^TestPreferredLeader' ./testcluster/whole -seconds=60 || status=1; \
	$(GO) test -timeout 0 -count=1 -run '^TestSim$$' ./db/archive -seeds=$(ARCHIVE_SEEDS) || status=1; \
	grep -hE '^(violation|panic|seeds=|whole nodes:|FAIL|#|.*\.go:[0-9]+:)' bin/sim.out bin/whole.out; exit $$status

mutants: ## Prove that the simulator finds faults: each mutant of the source must be caught
	@$(GO) run -tags mutants ./testcluster/sim/mutants

oracle: ## Compare three nodes with plain SQLite on SEEDS (300) random scripts, through the driver and HTTP
	@$(GO) test -timeout 0 -count=1 -v -parallel 4 -run '^Test(Interleaved|Session)?SameAsSQLite$$' ./testcluster/internal/oracle -seeds=$(SEEDS) -clusters=4

# Each process applies a log of at most 5,000 entries with a seed of its own. It waits for the disk half of the time.
equal: ENTRIES ?= 100000
equal: SEED ?= 1
equal: ## Apply logs of ENTRIES (100,000) random entries, as many plain ones and half as many transactions on four replicas, and compare
	@mkdir -p bin; $(GO) test -c -o bin/engine.test ./db/internal/engine
	@logs=$$((($(ENTRIES) + 4999) / 5000)); cd db/internal/engine; seq $(SEED) $$(($(SEED) + logs - 1)) | \
		xargs -P $$((2 * $$(getconf _NPROCESSORS_ONLN))) -I{} ../../bin/engine.test -test.timeout 0 -test.v -seed {} -equal.entries $$(($(ENTRIES) / logs)) \
		-test.run '^TestEqual(Random|WithoutSavepoints|Transactions|Databases)$$' >../../bin/equal.out 2>&1; status=$$?; \
	awk '/ equal: seed=/ {logs++; split($$4, n, "="); entries += n[2]} /FAIL|panic|_test.go.*(replica|proves)/ {print substr($$0, 1, 1000)} \
		END {print "equal: logs=" logs " entries=" entries}' ../../bin/equal.out; exit $$status

# Without a limit on minimizing, the fuzzer spends its time on making inputs shorter.
fuzz: ## Run every fuzz target for TIME (10s) each
	@count=0; for file in $(call tests,^func Fuzz); do for name in $$(sed -n 's/^func \(Fuzz[A-Za-z]*\)(.*/\1/p' $$file); do \
		out=$$($(GO) test $$(dirname $$file) -run '^$$' -fuzz "^$$name\$$" -fuzztime $(or $(TIME),10s) -fuzzminimizetime 10x 2>&1) || \
			{ echo "$$out" | tail -20; echo "FAIL $$name in $$file"; exit 1; }; count=$$((count+1)); done; done; echo "fuzz targets=$$count failures=0"

crash: ## Kill all processes of a cluster N (50) times under load, and look for what was acknowledged
	@mkdir -p bin; $(GO) test -tags crash -timeout 3600s -count=1 -v -run '^TestCrash$$' $(PROCESS) -crash.kills=$(or $(N),50) >bin/crash.out 2>&1; \
	status=$$?; grep -E '^(kills=|panic|FAIL|#)|crash_test.go' bin/crash.out; exit $$status

garbage: ## Throw a minute of garbage at a cluster
	@RSQLD_GARBAGE=60s $(GO) test -timeout 300s -count=1 -v -run TestGarbage $(PROCESS) | $(call show,garbage:|^(---|FAIL|ok))

soak: ## Drills on whole clusters: transactions, fire, pauses, stalled, full and broken disks, load, replacement (an hour)
	@mkdir -p bin; $(GO) test -tags soak -timeout 5400s -count=1 -v -run 'TestDrill|TestTransfersUnderFire' $(PROCESS) | tee bin/soak.out | \
		$(call show,^ *(drill=|--- FAIL|FAIL|ok|panic)|_test.go:.*(became|later|after)|^        time=.*role changed)

changes: ## Follow 100,000 random changes while leaders are killed and the reader moves to other nodes
	@$(GO) test -tags soak -timeout 900s -count=1 -v -run '^TestDrillChanges$$' $(PROCESS) | \
		$(call show,^ *(drill=|--- FAIL|FAIL|ok|panic)|changes_test.go)

upgrade: ## Upgrade three nodes under load, forward and back, while random ones are killed; leave a mixed cluster idle
	@$(GO) test -tags upgrade -timeout 1200s -count=1 -v -run '^TestUpgrade' $(PROCESS) | $(call show,^ *(upgrade:|--- FAIL|FAIL|ok|panic)|upgrade_test.go|mixed_test.go|upgradedatabases_test.go)

archive: ## Restore 20 random moments of a cluster whose leaders and object store fail for TIME (10m), encrypted with KEY=1 (a module of its own: builds versitygw)
	@cd testcluster/s3 && $(GO) vet . && $(GO) test -count=1 -timeout 0 -v . -lasting $(or $(TIME),10m) $(if $(filter-out 0 no off false,$(KEY)),-key) | $(call show,^ *(archive: |--- |FAIL|ok|panic|[a-z_]*_test.go))

suites: kine ## Run the tests of well-known tools against a cluster whose leader moves, and make kine (downloads them)
	@$(GO) run ./testcluster/suites

kine: build ## Run two kine servers on three nodes whose leader is killed ten times (downloads kine)
	@cd docs/examples/kine && RSQLD=$(CURDIR)/$(BINARY) $(GO) test -vet=off -count=1 -v . | $(call show,^ *(---|FAIL|panic)|_test.go)

scenarios: build ## Run transfers, failovers and migrations with each JavaScript client, or with CLIENTS, beside a file (downloads them; needs Node.js)
	@cd testcluster/clients/node && npm ci --silent --include=dev && npx tsc
	@cd testcluster/clients/node && RSQLD="$(CURDIR)/$(BINARY)" node --test-reporter=spec scenarios/main.mjs $(CLIENTS)

scenarios-python: ## Run the same with the Python clients (downloads them from PyPI; also needs Python)
	@python3 -m venv bin/python && bin/python/bin/pip install --quiet -r testcluster/clients/python/requirements.txt
	@PYTHON="$(CURDIR)/bin/python/bin/python" $(MAKE) scenarios CLIENTS='dbapi libsql-client pyrqlite sqlalchemy'

# The packages that only the scenarios need are devDependencies.
clients: ## Run clients of libSQL and rqlite, and the examples of their pages in docs (downloads them; needs Node.js, Python, PHP and curl)
	@cd testcluster/clients/node && npm ci --silent --omit=dev
	@mkdir -p bin; $(GO) test -tags clients -timeout 600s -count=1 -v -run '^TestClients$$' ./db/httpapi/hrana >bin/clients.out 2>&1; \
	status=$$?; grep -E '^ *(--- |✔|✖|written:|FAIL|ok|panic)' bin/clients.out; exit $$status
	@$(GO) test -tags clients -timeout 300s -count=1 -run '^TestExamples' -v $(PROCESS) | $(call show,^ *(examples=|--- |FAIL|ok|panic|[a-z_]*_test.go))
	@$(GO) run ./testcluster/clients/rqlite

orms: build ## Compare Go's clients, ORMs and migration tools on three nodes and on a file (downloads them)
	@cd testcluster/clients/orms || exit 1; export RSQLD="$(CURDIR)/$(BINARY)"; $(call gotest,-parallel 8 -timeout 15m,.)

proxies: ## Run libSQL's JavaScript client through HAProxy and nginx while leaders fail (downloads it; needs .ci/install proxies)
	@cd testcluster/clients/readme && npm ci --silent
	@$(call gotest,-tags clients -timeout 10m -run '^TestProxies',$(PROCESS))

pocketbase: ## Run PocketBase on three nodes, create a record at one and read it at the others (downloads PocketBase)
	@cd docs/examples/pocketbase && $(GO) vet . && $(GO) test -count=1 -v . | $(call show,pocketbase:|^ *(---|FAIL|panic)|_test.go)

conformance: ## Run the public SQL tests below DIR beside plain SQLite, and compare the results
	@$(GO) run ./testcluster/conformance -dir "$(DIR)"

monitoring: ## Test the alerts, and run the queries of deploy/monitoring on a real Prometheus and three nodes (needs prometheus and promtool)
	@$(GO) test -tags monitoring -timeout 300s -count=1 -run '^TestMonitoring' $(PROCESS)

terminal: ## Compare what the shell shows in tmux with testdata/terminal of the process tests (needs tmux)
	@$(GO) test -timeout 300s -count=1 -run '^TestTerminal$$' $(PROCESS) -tmux

figures: build ## Measure start, failover, distances, imports, long readers, snapshots, restores, many databases and the web console on real processes (needs Chromium)
	@$(GO) test -tags figures -timeout 3600s -count=1 -v -run 'TestFigure([^B]|B[^e])' $(FIGURES) ./db ./db/rsqldtest | $(call show,^(figure|FAIL|ok|panic))
	@cd testcluster/page && RSQLD=$(CURDIR)/$(BINARY) $(GO) test -tags figures -timeout 600s -count=1 -v -run TestFigure . | $(call show,^ *(figure|--- |FAIL|ok|panic|[a-z_]*_test.go))

bench: ## Measure all workloads on three processes, and reads in one (RSQLD_FLOOR names a program to write beside)
	@$(GO) test -tags figures -timeout 1800s -count=1 -v -run TestFigureBench $(FIGURES) | $(call show,^(figure|FAIL|ok|panic|.*_test.go))

# The output of these two is not filtered, because awk may hold lines back.
large: ## Measure all or some JOBS of maintenance under load at SIZES (0.5,5) GB, with the databases kept in CACHE and with PROFILES of the node (Linux)
	@$(GO) test -tags figures -timeout 0 -count=1 -v -run '^TestLarge$$' $(FIGURES) $(if $(SIZES),-large.sizes $(SIZES)) \
		$(if $(JOBS),-large.jobs $(JOBS)) $(if $(TIME),-large.baseline $(TIME)) $(if $(CACHE),-large.cache "$(abspath $(CACHE))") \
		$(if $(PROFILES),-large.profiles "$(abspath $(PROFILES))")

absence: ## Measure how a follower that has missed N (1800000) writes catches up from the log (Linux)
	@$(GO) test -tags figures -timeout 0 -count=1 -v -run '^TestAbsence$$' $(FIGURES) $(if $(N),-absence.writes $(N))

cold: build ## Compare the latency of random writes to SIZE (2) GB with a cold cache with PostgreSQL (PG), for ROUNDS (2) of TIME (60s), with CACHE and PROFILES (Linux)
	@$(GO) build -C testcluster/versus -o ../../bin/versus .
	@bin/versus -rsqld $(BINARY) -cold $(or $(SIZE),2) -rounds $(or $(ROUNDS),2) -for $(or $(TIME),60s) $(if $(PG),-pg "$(PG)") \
		$(if $(CACHE),-keep "$(CACHE)") $(if $(PROFILES),-profiles "$(PROFILES)")

versus: build ## Compare with replicated PostgreSQL (PG: its bin directory) or with the build OTHER of rsqld, for ROUNDS (5) of TIME (2s) of all or some ROWS and VARIANTS, with PROFILES of the leader in that directory (a module of its own)
	@cd testcluster/versus && $(GO) test . >&2 && $(GO) build -o ../../bin/versus .
	@bin/versus -rsqld $(BINARY) $(if $(PG),-pg "$(PG)") $(if $(OTHER),-other "$(OTHER)") \
		$(if $(OTHER_CLIENT),-other-client "$(OTHER_CLIENT)") $(if $(ROUNDS),-rounds $(ROUNDS)) $(if $(TIME),-for $(TIME)) \
		$(if $(VARIANTS),-variants $(VARIANTS)) $(if $(PROFILES),-profiles "$(PROFILES)") $(ROWS)

##@ Release

program: ## Build bin/rsqld as it is released, with the previous version of SQLite (a module of its own)
	@cd deploy/program && $(GO) vet ./... && $(GO) test ./... && $(GO) build -o ../../$(BINARY) .

cross: ## Build for every supported platform, and vet the tests of every system
	@for platform in $(PLATFORMS); do \
		GOOS=$${platform%/*} GOARCH=$${platform#*/} $(GO) build -o /dev/null . && echo "built $$platform" || exit 1; done
	@for system in linux darwin windows; do for tags in none soak figures crash clients upgrade; do \
		GOOS=$$system $(GO) vet -unsafeptr=false -tags $$tags $(PACKAGES) && echo "vetted $$system, tag $$tags" || exit 1; done; done

pictures: build ## Make the pictures of docs/images from the real web console (needs Chromium)
	@mkdir -p docs/images; cd testcluster/page && RSQLD=$(CURDIR)/$(BINARY) $(GO) test -tags pictures -timeout 300s -count=1 -v -run '^TestPictures' . | $(call show,^ *(--- |FAIL|ok|panic|[a-z_]*_test.go))

# PROGRAM is the directory of the main package of releases.
PROGRAM ?= deploy/program
VERSION := $(shell sed -n 's/^const Version = "\(.*\)"$$/\1/p' db/version.go)
RELEASE := bin/release
# CERTIFICATES are the authorities that the image trusts.
CERTIFICATES ?= /etc/ssl/certs/ca-certificates.crt
release: ## Build programs, packages, the container image and an SBOM in bin/release (needs goreleaser, cyclonedx-gomod and buildah)
	@test -d .git || { echo "make release needs a complete clone, because cyclonedx-gomod cannot read a git worktree"; exit 1; }
	@for program in goreleaser cyclonedx-gomod buildah; do \
		command -v $$program >/dev/null || { echo "make release needs $$program, see docs/contributing/testing.md"; exit 1; }; done
	@PROGRAM="$(PROGRAM)" VERSION=$(VERSION) goreleaser release --snapshot --clean
	@mkdir -p $(RELEASE)/image/empty; cp $(CERTIFICATES) $(RELEASE)/image/ca-certificates.crt
	@if buildah manifest exists rsqld:$(VERSION); then buildah manifest rm rsqld:$(VERSION); fi
	@buildah manifest create rsqld:$(VERSION) >/dev/null
	@for arch in amd64 arm64; do \
		cp $(RELEASE)/rsqld_linux_$${arch}_*/rsqld $(RELEASE)/image/rsqld-linux-$$arch && \
		buildah build --quiet --platform linux/$$arch --timestamp $$(git log -1 --format=%ct) --manifest rsqld:$(VERSION) \
			--file deploy/Containerfile $(RELEASE)/image || exit 1; done
	@buildah manifest push --quiet --all rsqld:$(VERSION) oci-archive:$(RELEASE)/rsqld_$(VERSION)_image.tar
	@cp deploy/compose.yaml deploy/kubernetes.yaml $(RELEASE)
	@cd $(RELEASE) && sha256sum *.tar.gz *.zip *.deb *.rpm *.tar *.cdx.json compose.yaml kubernetes.yaml >rsqld_$(VERSION)_checksums.txt && cat rsqld_$(VERSION)_checksums.txt

PACKAGE := bin/package
# MANUAL is the manual with all files to which it links.
MANUAL := LICENSE *.md docs/*.md docs/contributing/*.md docs/images/* \
	docs/examples/client/main.go docs/examples/embedded/main.go docs/examples/notes/notes.go \
	docs/examples/kine/* docs/examples/pocketbase/* \
	deploy/*.yaml deploy/monitoring/* deploy/proxy/* transport/wire/*.proto db/internal/engine/DESIGN.md raft/wal/DESIGN.md snapshot/DESIGN.md
package: SYSTEM = $(shell $(GO) env GOOS)
package: ARCH = $(shell $(GO) env GOARCH)
package: ## Build an archive for this platform in bin/package, and on Linux a Debian package
	@rm -rf $(PACKAGE); mkdir -p $(PACKAGE)/files
	@$(GO) build -C $(PROGRAM) -ldflags '-s -w' -o "$(CURDIR)/$(PACKAGE)/files/rsqld$$($(GO) env GOEXE)" .
	@tar -cf $(PACKAGE)/files/manual.tar $(MANUAL) && cd $(PACKAGE)/files && tar -xf manual.tar && rm manual.tar
	@cd $(PACKAGE)/files && tar -czf ../rsqld_$(VERSION)_$(SYSTEM)_$(ARCH).tar.gz *
	@test $(SYSTEM) != linux || VERSION=$(VERSION) ARCH=$(ARCH) GOOS= GOARCH= $(GO) run $(NFPM) package --config deploy/packages/nfpm.yaml \
		--target $(PACKAGE)/rsqld_$(VERSION)_$(ARCH).deb >/dev/null
	@rm -r $(PACKAGE)/files; ls $(PACKAGE)/*

# TestDebian upgrades from the package of release 0.4.0, as its own Makefile builds it.
RELEASED_PACKAGE := bin/rsqld_0.4.0.deb
$(RELEASED_PACKAGE):
	@rm -rf $@.source; mkdir -p $@.source
	@git archive -o $@.source/tar e8b2c897ed619ff8df95ab39688aac941b53b5d9 && tar -xf $@.source/tar -C $@.source
	@$(MAKE) -C $@.source package
	@mv $@.source/bin/package/*.deb $@; rm -r $@.source

debian: package $(RELEASED_PACKAGE) ## Run the Debian package under systemd in a new root (needs .ci/install debian, and root or SUDO=sudo)
	@$(GO) test -C deploy/check -vet=off -count=1 -timeout 20m $(if $(SUDO),-exec '$(SUDO)') -run '^TestDebian$$' -v . \
		-packages "$(CURDIR)/$(PACKAGE)"

packages: $(RELEASED_PACKAGE) ## Install and start what `make release` has built (needs Linux, root, and the programs that docs/contributing/testing.md names)
	@cd deploy/check && $(GO) vet . && $(GO) test -count=1 -timeout 600s -skip '^TestKubernetes$$' -v . | $(call show,^ *(--- |FAIL|ok|panic|[a-z_]*_test.go))

# The stages of .ci/search. The Makefile includes this file, so `make fuzz TIME=1m` runs one of them.
search race race-skipped: export GOGC = 400

# With CHECKED, transactions execute the reads that they could skip, and the test ends if a result differs.
# With an odd SEED, concurrent transactions also take a view for their first statement.
CHECKED = '-ldflags=-s -w -X $(MODULE)/db/internal/engine/txn.checksSkips=yes \
	-X $(MODULE)/db/internal/engine/txn.viewsAtOnce=$(filter %1 %3 %5 %7 %9,$(SEED))'

# Run the tests that have a seed with SEED, in all directories or those BELOW some, EXCEPT others
search:
	@$(TEST) --memory --pick=seeded --except='$(ELSEWHERE) $(EXCEPT:%=./%/...)' $(CHECKED) -p 2 -timeout 30m \
		$(or $(BELOW:%=./%/...),$(PACKAGES)) -seed $(SEED)

# Run the short tests of packages with goroutines under the race detector, and those that make test skips
race: $(call parts,race-skipped)
	@$(TEST) -short $(RACE) $(CONCURRENT)

race-skipped:
	@$(TEST) --pick=skipped $(RACE) $(CONCURRENT)

# Test the data of all releases, and the clients and nodes of the newest (needs the full git history)
verify: $(call parts,verify-source)
	@$(TEST) $(VERIFY) $(PACKAGES)

# Test the program of make versus
test-versus:
	@$(TEST) --module=testcluster/versus .

# Compare what the shell shows in tmux with testdata/terminal of the process tests (needs tmux)
terminal:
	@$(TEST) -timeout 5m -run '^TestTerminal$$' $(PROCESS) -tmux

# ---- Simulations and random input

SEEDS         ?= 300
ARCHIVE_SEEDS ?= 1000
DISK_SEEDS    ?= 200
ENTRIES       ?= 100000

# From SEED on, simulate SEEDS (300) Raft clusters and a tenth as many of whole nodes, with a minute of
# faults each, and ARCHIVE_SEEDS (1,000) archives
sim: $(call parts,sim-nodes sim-disks sim-leaders sim-archive)
	@$(TEST) -v -timeout 0 -run '^TestSim$$' ./testcluster/internal/sim -seed $(SEED) -seeds $(SEEDS) -seconds 60

sim-nodes:
	@$(TEST) -v $(CHECKED) -timeout 0 -run '^Test(Whole|ConfirmedReads)$$' ./testcluster/whole \
		-seed $(SEED) -seeds $$(($(SEEDS) / 10)) -seconds 60

sim-disks:
	@$(TEST) -timeout 0 -run '^TestAllDisksReturn$$' ./testcluster/whole -seed $(SEED) -seeds $$(($(SEEDS) / 10))

sim-leaders:
	@$(TEST) -tags soak -timeout 0 -run '^TestPreferredLeader' ./testcluster/whole -seed $(SEED) -seconds 60

sim-archive:
	@$(TEST) -timeout 0 -run '^TestSim$$' ./db/archive -seed $(SEED) -seeds $(ARCHIVE_SEEDS)

# Spoil one copy of a database in DISK_SEEDS (200) simulated clusters from SEED on, and check
# the nodes and the archive
bad-disk:
	@$(TEST) --memory -timeout 30m -run '^TestBadDisk$$' ./testcluster/whole -seed $(SEED) -seeds $(DISK_SEEDS)

# Replace disks during elections and partitions in as many clusters, and bring the old ones back
lost-disk:
	@$(TEST) --memory -timeout 30m -run '^TestSuccession$$' ./testcluster/whole -seed $(SEED) -seeds $(DISK_SEEDS)

# Prove that the simulator finds faults: each mutant of the source must be caught
mutants:
	@$(GO) run -tags mutants ./testcluster/internal/sim/mutants

# Compare three nodes with plain SQLite on SEEDS (300) random scripts, by the driver and HTTP
oracle:
	@$(TEST) -v $(CHECKED) -timeout 0 -parallel 4 -run '^Test(Interleaved|Session)?SameAsSQLite$$' \
		./testcluster/internal/oracle -seed $(SEED) -seeds $(SEEDS) -clusters 4

# Apply ENTRIES (100,000) random entries from SEED on, as many plain ones and half as many
# transactions on four replicas, and compare them
equal:
	@$(TEST) --entries=$(ENTRIES) --first-seed=$(SEED) $(CHECKED) -v -timeout 0 \
		-run '^TestEqual(Random|WithoutSavepoints|Transactions|Databases)$$' ./db/internal/engine

# Without a limit on minimizing, the fuzzer spends its time on making inputs shorter.
FUZZ = --fuzz -fuzztime $(or $(TIME),10s) -fuzzminimizetime 10x
# Run every fuzz test for TIME (10s)
fuzz: $(call parts,fuzz-versus)
	@$(TEST) $(FUZZ) $(PACKAGES)

fuzz-versus:
	@$(TEST) --module=testcluster/versus $(FUZZ) .

# ---- Drills on real processes

# Kill all processes of a cluster N (50) times under load, and look for what was acknowledged
crash:
	@$(TEST) -v -tags crash -timeout 60m -run '^TestCrash$$' $(PROCESS) -seed $(SEED) -crash.kills $(or $(N),50)

# Throw a minute of garbage at a cluster
garbage:
	@RSQLD_GARBAGE=60s $(TEST) -v -timeout 5m -run TestGarbage $(PROCESS) -seed $(SEED)

# Drill transactions, fire, pauses, stalled, full and broken disks, load, replacement and the change feed (an hour)
soak:
	@$(TEST) -v -tags soak -timeout 90m -run 'TestDrill|TestTransfersUnderFire' $(PROCESS) -seed $(SEED)

# Upgrade three nodes under load, forward and back, while random ones are killed; leave a mixed
# cluster idle. The idle clusters only wait, so more of them run than there are processors.
upgrade:
	@$(TEST) -v -tags upgrade -parallel 8 -timeout 20m -run '^TestUpgrade' $(PROCESS)

# Run the tests of the engine with the previous SQLite
previous:
	@$(TEST) --memory --module=db/previous -timeout 30m .

# Compare amd64 with arm64 on numbers from SEED (needs Linux on amd64, and qemu-user)
arm:
	@$(TEST) -tags upgrade -timeout 20m -run '^TestArm64$$' $(PROCESS) -seed $(SEED)

# Restore 20 random moments of a cluster whose leaders and object store fail for TIME (10m),
# encrypted with KEY=1 (builds versitygw)
archive:
	@$(TEST) --module=testcluster/s3 -v -timeout 0 . -lasting $(or $(TIME),10m) \
		$(if $(filter-out 0 no off false,$(KEY)),-key)

# ---- Other programs, which most of these targets download

# Run the tests of well-known tools against a cluster whose leader moves, and make kine
suites: kine
	@$(GO) run ./testcluster/suites

# Run two kine servers on three nodes whose leader is killed ten times
kine: build
	@$(TEST) --module=docs/examples/kine -v .

# Run PocketBase on three nodes, create a record at one and read it at the others
pocketbase:
	@$(TEST) --module=docs/examples/pocketbase -v .

# Compare Go's clients, ORMs and migration tools on three nodes and on a file
orms: build
	@$(TEST) --module=testcluster/clients/orms -parallel 8 -timeout 15m .

# Run transfers, failovers and migrations with each JavaScript client, or with CLIENTS, beside
# a file (needs Node.js)
scenarios: build
	@cd testcluster/clients/node && npm ci --silent --include=dev && npx tsc
	@cd testcluster/clients/node && node --test-reporter=spec scenarios/main.mjs $(CLIENTS)
	@cd testcluster/clients/node && ROUTE=proxy node --test-reporter=spec scenarios/main.mjs $(CLIENTS)

# Run the same with the Python clients (also needs Python with venv, and PyPI)
scenarios-python:
	@python3 -m venv bin/python
	@bin/python/bin/pip install --quiet -r testcluster/clients/python/requirements.txt
	@PYTHON="$(CURDIR)/bin/python/bin/python" $(MAKE) scenarios CLIENTS='dbapi libsql-client sqlalchemy'
	@PYTHON="$(CURDIR)/bin/python/bin/python" $(TEST) -tags clients -timeout 5m -run '^TestPython' $(PROCESS)

# Run the JavaScript client of libSQL, and the examples of libsql.md and rqlite.md (needs Node.js,
# Python, PHP and curl)
clients: clients-npm $(call parts,clients-examples)
	@$(TEST) -v -tags clients -timeout 10m -run '^TestClients$$' ./db/httpapi/internal/hrana

clients-examples: clients-npm
	@$(TEST) -v -tags clients -timeout 5m -run '^TestExamples' $(PROCESS)

# The packages that only the scenarios need are devDependencies.
clients-npm:
	@cd testcluster/clients/node && npm ci --silent --omit=dev

# Run libSQL's JavaScript client through HAProxy and nginx while leaders fail (needs
# .ci/install proxies)
proxies:
	@cd testcluster/clients/readme && npm ci --silent
	@$(TEST) -tags clients -timeout 10m -run '^TestProxies' $(PROCESS)

# Run the manifest and its guide with the API server and the controllers of Kubernetes (needs
# .ci/install kubernetes, and Linux with user namespaces)
kubernetes: build
	@PATH="$(CURDIR)/bin/tools/bin:$$PATH" $(TEST) --module=deploy/check -v -timeout 20m -run '^TestKubernetes$$' .

# Test the alerts and the queries of deploy/monitoring (needs prometheus and promtool)
monitoring:
	@$(TEST) -tags monitoring -timeout 5m -run '^TestMonitoring' $(PROCESS)

# ---- What is released

# Build bin/rsqld as it is released, which also contains the previous version of SQLite
program:
	@$(TEST) --module=deploy/program ./...
	@$(GO) build -C deploy/program -o ../../$(BINARY) .

PLATFORMS := linux/amd64 linux/arm64 darwin/arm64 windows/amd64
# Build for every supported platform, and vet the tests of other systems
cross: $(PLATFORMS:%=cross-build/%) cross-vet/darwin cross-vet/windows

cross-build/%:
	GOOS=$(*D) GOARCH=$(*F) $(GO) build -o /dev/null .

cross-vet/%:
	GOOS=$* $(GO) vet -unsafeptr=false -tags soak,figures,crash,clients,upgrade $(PACKAGES)

# TestDebian upgrades from the package of release 0.12.0, as its own Makefile builds it.
RELEASED_PACKAGE := bin/rsqld_0.12.0.deb
$(RELEASED_PACKAGE):
	@rm -rf $@.source && mkdir -p $@.source
	@git archive -o $@.source/tar ea6c82469f178817cf2a9ad677f687ee2401bd07 && tar -xf $@.source/tar -C $@.source
	@$(MAKE) -C $@.source package
	@mv $@.source/bin/package/*.deb $@ && rm -r $@.source

# Run the Debian package under systemd in a new root (needs .ci/install debian, the full git
# history, and root or SUDO=sudo)
debian: package $(RELEASED_PACKAGE)
	@$(TEST) --module=deploy/check -v -timeout 20m $(if $(SUDO),-exec '$(SUDO)') -run '^TestDebian$$' . \
		-packages "$(CURDIR)/$(PACKAGE)"

# Install and start what make release has built (needs .ci/install packages, and root or SUDO=sudo)
packages: $(RELEASED_PACKAGE)
	@$(TEST) --module=deploy/check -v -timeout 10m $(if $(SUDO),-exec '$(SUDO)') -skip '^TestKubernetes$$' .

.PHONY: search race race-skipped verify test-versus terminal sim sim-nodes sim-leaders sim-archive bad-disk lost-disk mutants \
	oracle equal fuzz fuzz-versus crash garbage soak upgrade previous arm archive suites kine pocketbase orms \
	scenarios scenarios-python clients clients-examples clients-npm proxies kubernetes monitoring \
	program cross debian packages

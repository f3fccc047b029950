# Every target fetches or builds what it needs: the Deno runtime (npm), dist/xenon, and a MySQL server for the
# targets that need real ones. A clean machine needs only node, npm and make.
SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.ONESHELL:
.DEFAULT_GOAL := help
# A backtrace line in Deno's errors would differ from machine to machine.
unexport RUST_BACKTRACE
export NO_COLOR := 1
# An ordinary user has no sbin on the PATH. packaging/fetch_tools.sh unpacks missing programs into .cache.
export PATH := $(PATH):/usr/sbin:/sbin:$(CURDIR)/.cache/tools/bin
# Caches stay in the checkout, unless the environment names others.
export DENO_DIR ?= $(CURDIR)/.cache/deno
export npm_config_cache ?= $(CURDIR)/.cache/npm
export DENO_NO_UPDATE_CHECK := 1

DENO := node_modules/.bin/deno
RUN_TESTS = $(DENO) run -A tests/run.ts $(if $(RESUME),--resume) $(if $(LANES),--lanes=$(LANES)) \
	$(if $(SHARD),--shard=$(SHARD)) $(if $(RECORD),--record)
# A recipe that names $(MAKE) itself would run even with `make -n`, including its tests.
PREPARE = $(MAKE) --no-print-directory --jobs=2 --output-sync
# A build reports its commit, so a new commit outdates it.
GIT_LOG := $(wildcard $(shell git rev-parse --git-path logs/HEAD 2>/dev/null))
SOURCES := $(shell find . \( -name node_modules -o -name dist -o -name .cache -o -name .git \) -prune \
	-o -name '*.ts' ! -name '*_test.ts' -print) deno.json deno.lock package-lock.json \
	agent/features/web/dashboard/assets.json package.json config.example.toml $(GIT_LOG) \
	$(wildcard $(addprefix packaging/,*.* debian/* publish/* prometheus/* grafana/*))
PACKAGED := $(SOURCES) $(wildcard packaging/redhat/* docs/*.md docs/*/* packaging/ansible/*/*/*) README.md CHANGELOG.md
# CPU=amd64 or CPU=arm64 selects what build, deb and rpm build. The files for the other CPU have it in their name.
cpu_name = $(patsubst x86_64,amd64,$(patsubst aarch64,arm64,$(1)))
OWN_CPU := $(call cpu_name,$(shell uname -m))
OTHER_CPU := $(filter-out $(OWN_CPU),$(call cpu_name,$(CPU)))
PROGRAM := dist/xenon$(OTHER_CPU:%=-%)
FOR_CPU = CPU=$(if $(findstring xenon-,$@),$(OTHER_CPU),$(OWN_CPU))
# The packages that this machine can build.
PACKAGES := $(PROGRAM).deb $(if $(shell command -v rpmbuild),$(PROGRAM).rpm)
NEEDS_PACKAGES = $(if $(PARTS),$(findstring package,$(PARTS))$(findstring /install/,$(PARTS)),$(THOROUGH))
# `make test test-integration` runs the jobs of both suites in one schedule, which test-integration starts.
GATE := $(and $(filter test,$(MAKECMDGOALS)),$(filter test-integration,$(MAKECMDGOALS)))
WRITERS ?= 4
TIMING ?= standard
SEED ?=
BENCH ?=
FAULT ?=
RUNS ?= 5
SECONDS ?= 20
MINUTES ?= 60
# DISK=shared puts all servers of `make proof` on this machine's disk, with its real fsync cost.
DISK ?= own
CALM ?= 0.5
# If set, the workload also has 1 MB rows and long transactions.
MIXED ?=

.PHONY: help build ui compile deb rpm try-deb demo test test-integration test-changed test-all ok coverage sim \
	check tidy clean proof soak release downloads packages servers bench test-compiled test-xtrabackup test-settings \
	ci-container ci-xtrabackup ci-draft-release library

help: ## List the targets.
	@sed -n 's/^\([a-z-]*\):.*## \(.*\)/  make \1\t\2/p' Makefile | expand -t 28

build: $(PROGRAM) ## Build dist/xenon, a self-extracting executable, with an SBOM; CPU=arm64 or amd64.

ui: $(DENO) ## Bundle the dashboard after a change in ui/.
	$(DENO) run -A ui/build.ts

library: $(DENO) ## Bundle the library after a change in what mod.ts imports.
	$(DENO) run -A packaging/library.ts

compile: $(DENO) ## Build dist/xenon-compiled with deno compile; downloads Deno's base binary.
	packaging/compile.sh

deb: $(PROGRAM).deb ## Build the Debian and Ubuntu package, dist/xenon_VERSION_CPU.deb.

rpm: $(PROGRAM).rpm ## Build the RPM package, dist/xenon-VERSION-1.CPU.rpm; needs rpmbuild.

release: $(DENO) ## Build dist/release for both CPUs, if make test-all and npm audit pass; SKIP_AUDIT=1 omits the audit.
	@packaging/release.sh

try-deb: dist/xenon.deb ## Test the package on clean Debian 12 and 13; needs root, lintian and mmdebstrap.
	export XENON_MYSQLD=$$(packaging/fetch_mysql.sh)
	lintian --allow-root --fail-on error,warning "$$(readlink -f dist/xenon.deb)"
	for release in bookworm trixie; do
		XENON_ROOT=$$(packaging/clean_root.sh $$release) $(DENO) test -A tests/live/install/package_test.ts
	done

demo: dist/xenon ## Run a local three-node cluster through two failovers.
	mysqld=$$(packaging/fetch_mysql.sh)
	XENON_HOME=$$PWD/.cache/demo dist/xenon demo --mysqld "$$mysqld" --writers $(WRITERS)

test: downloads dist/xenon ## Run static checks, unit tests, a simulation and a real cluster; installs nothing.
	@$(if $(GATE),exit 0)
	export XENON_MYSQLD=$$(packaging/fetch_mysql.sh) XENON_PROGRAM=$$PWD/dist/xenon
	$(RUN_TESTS) $(PARTS)

test-integration: ## Test faults, the dashboard, S3, HAProxy and MySQL 8.0; as root, installs packages.
test-all: ## Run all tests, faults and MySQL versions; PARTS='faults series' selects, RESUME=1 resumes.
test-all: export THOROUGH := 1
test-integration test-all: $(DENO)
	@packaging/fetch_tools.sh
	$(PREPARE) servers $(if $(NEEDS_PACKAGES),packages,build)
	export XENON_MYSQLD=$$(packaging/fetch_mysql.sh) XENON_PROGRAM=$$PWD/dist/xenon
	$(RUN_TESTS) --suite=$(if $(and $(GATE),$(filter test-integration,$@)),gate,$@) $(PARTS)

test-changed: $(DENO) ## Run make test, and the live tests that the changes since BASE=COMMIT affect; LIST=1 lists them.
	@selection=(--suite=$@ --base="$${BASE:-}")
	plan=$$($(RUN_TESTS) "$${selection[@]}" --list) || { echo "$$plan" >&2; exit 2; }
	echo "$$plan"
	[ "$${LIST:-0}" = 0 ] || exit 0
	$(PREPARE) downloads
	targets=(build)
	if [[ $$plan == *' s  tests/live/'* ]]; then
		THOROUGH=1 packaging/fetch_tools.sh
		targets+=(servers)
	fi
	[[ $$plan != *' s  tests/live/install/'@(apparmor|npm|package|unit_stop)* ]] || targets+=(packages)
	$(PREPARE) THOROUGH=1 "$${targets[@]}"
	export XENON_MYSQLD=$$(packaging/fetch_mysql.sh) XENON_PROGRAM=$$PWD/dist/xenon
	$(RUN_TESTS) "$${selection[@]}" $(PARTS)

test-compiled: compile downloads ## Run the lifecycle test on the result of make compile.
	@export XENON_MYSQLD=$$(packaging/fetch_mysql.sh) XENON_PROGRAM=$$PWD/dist/xenon-compiled
	$(RUN_TESTS) --results=.cache/test-results/compiled tests/live/failover/lifecycle_test.ts

test-xtrabackup: dist/xenon ## Test copies over ssh with an installed Percona XtraBackup; needs root.
	@series=$$(xtrabackup --version 2>&1 | grep -oP 'based on MySQL server \K\d+\.\d+') ||
		{ echo "Percona XtraBackup is not on the PATH" >&2; exit 1; }
	packaging/fetch_tools.sh
	mysqld=$$(packaging/fetch_series.sh "$$series")
	export XENON_MYSQLD=$$mysqld XENON_PROGRAM=$$PWD/dist/xenon THOROUGH=1
	$(RUN_TESTS) --results=.cache/test-results/xtrabackup tests/live/backup/{backup,copy_engines,copy_methods}_test.ts \
		tests/live/install/radondb_guide_test.ts

ok: $(DENO) ## Run the pre-commit checks: static checks, unit tests and simulation.
	@packaging/fetch_tools.sh shellcheck
	$(RUN_TESTS) tidy pure rest simulation

coverage: $(DENO) ## Measure what the unit tests cover; writes .cache/coverage/html.
	@rm -rf .cache/coverage
	$(RUN_TESTS) --coverage=.cache/coverage $(or $(PARTS),pure rest)
	report=($(DENO) coverage --include='^file://$(CURDIR)/(agent|backup|cmd|lib|mysql|procedures|raft)/' .cache/coverage)
	"$${report[@]}"
	"$${report[@]}" --html

sim: $(DENO) ## Run the simulator on all cores; SEEDS=100000 FROM=1 sets the range, SEED=7 traces one run.
	$(DENO) run -A tests/sim/main.ts $(if $(SEED),--seed $(SEED)) \
		$(if $(SEEDS),--seeds $(SEEDS)) $(if $(FROM),--from $(FROM))

proof: $(DENO) ## Inject every fault and measure the results; FAULT=NAME RUNS=5 selects.
	export XENON_MYSQLD=$$(packaging/fetch_mysql.sh)
	$(DENO) run -A tests/proof/main.ts $(if $(FAULT),--fault $(FAULT)) \
		--runs $(RUNS) --seconds $(SECONDS) $(if $(RESULTS),--results $(RESULTS)) \
		--writers $(WRITERS) --disk $(DISK) --calm $(CALM) --timing $(TIMING) $(if $(MIXED),--mixed)

soak: dist/xenon.deb ## Run faults and routine jobs on Debian hosts with all features; needs root; MINUTES=60.
	@packaging/fetch_tools.sh
	$(DENO) run -A tests/soak/main.ts --minutes $(MINUTES) $(if $(ONLY),--only '$(ONLY)')

test-settings: downloads dist/xenon ## Try unusual MySQL settings; SEED=7, SEEDS=20 or COVER=1; SERIES=8.0.
	export XENON_MYSQLD=$$($(if $(SERIES),packaging/fetch_series.sh $(SERIES),packaging/fetch_mysql.sh))
	export XENON_PROGRAM=$$PWD/dist/xenon
	$(DENO) run -A tests/settings/main.ts $(if $(SEED),--from $(SEED) --seeds 1) $(if $(FROM),--from $(FROM)) \
		$(if $(SEEDS),--seeds $(SEEDS)) $(if $(COVER),--cover) $(if $(RESULTS),--results $(RESULTS))

bench: $(DENO) ## List the benchmarks; make bench-NAME runs one.
	@$(DENO) run -A bench/main.ts

bench-%: dist/xenon
	export XENON_MYSQLD=$$(packaging/fetch_mysql.sh) XENON_PROGRAM=$(CURDIR)/dist/xenon
	$(DENO) run -A bench/main.ts $* $(BENCH)

check: $(DENO) ## Check formatting, lint rules, types and the project's rules.
	@$(RUN_TESTS) tidy

tidy: $(DENO)
	@$(RUN_TESTS) tests/tidy_test.ts

# The ci- targets are steps of .github/workflows. They change the system or publish files.
ci-container:
	chown -R root: .
	apt-get update
	apt-get install --yes --no-install-recommends rpm

ci-xtrabackup:
	@: "$${XTRABACKUP_DEB_URL:?set this repository variable to the URL of percona-xtrabackup-84 for Debian 13}"
	curl --fail --location --proto =https --create-dirs --output .cache/xtrabackup.deb "$$XTRABACKUP_DEB_URL"
	apt-get install --yes --no-install-recommends ./.cache/xtrabackup.deb

ci-draft-release:
	awk -v version="$${RELEASE_TAG#v}" '/^## / { wanted = $$2 == version; next } wanted' CHANGELOG.md |
		gh release create "$$RELEASE_TAG" --draft --verify-tag --notes-file - dist/release/*

# What `make test` needs. All of it goes into .cache.
downloads: $(DENO)
	@packaging/fetch_mysql.sh >/dev/null
	packaging/fetch_tools.sh shellcheck
	$(DENO) cache --quiet main.ts

# Sequential, because each package build writes dist/SHA256SUMS.
packages: $(PROGRAM)
	$(MAKE) --no-print-directory --jobs=1 $(PACKAGES)

# If a MySQL version cannot be downloaded, its tests are skipped with a reason.
servers:
	@packaging/fetch_mysql.sh
	for series in 8.0 $(if $(filter 1,$(THOROUGH)),8.4 5.7); do packaging/fetch_series.sh $$series || true; done
	packaging/fetch_s3_server.sh seaweedfs || true

$(sort dist/xenon $(PROGRAM)): $(SOURCES) | $(DENO)
	$(FOR_CPU) packaging/build.sh

# A symlink to the versioned package file.
$(sort dist/xenon.deb $(PROGRAM).deb): $(PACKAGED) | $(DENO)
	$(FOR_CPU) packaging/deb.sh

$(sort dist/xenon.rpm $(PROGRAM).rpm): $(PACKAGED) | $(DENO)
	$(FOR_CPU) packaging/rpm.sh

# Runs only if Deno is missing: a fresh checkout has new file times, and npm ci would delete the runtime
# while it is in use. After changing package-lock.json, run `make clean` first.
# Warnings are hidden because they concern Node versions, and nothing here runs on Node.
$(DENO):
	npm ci --no-audit --no-fund --loglevel=error

clean: ## Remove build outputs and node_modules; keep the downloaded MySQL servers.
	rm -rf dist node_modules

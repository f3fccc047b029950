# Every target brings what it misses: the Deno runtime (npm), the program (dist/xenon), and a MySQL server for the
# targets that need real ones. The clean machine of .ci/run needs nothing but node, npm and make beforehand.
SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.ONESHELL:
.DEFAULT_GOAL := help
# A backtrace line in Deno's errors would differ from machine to machine.
unexport RUST_BACKTRACE
export NO_COLOR := 1
# An ordinary user has no sbin on the PATH, and gets missing programs from packaging/fetch_tools.sh.
export PATH := $(PATH):/usr/sbin:/sbin:$(CURDIR)/.cache/tools/bin

DENO := node_modules/.bin/deno
SOURCES := $(shell find . \( -name node_modules -o -name dist -o -name .cache -o -name .git \) -prune \
	-o -name '*.ts' ! -name '*_test.ts' -print) deno.json deno.lock package-lock.json \
	$(wildcard packaging/*.*)
PACKAGED := $(SOURCES) $(wildcard $(addprefix packaging/,debian/* redhat/* prometheus/*) docs/*.md docs/*/*) \
	config.example.toml README.md CHANGELOG.md
# Those that this machine can build.
PACKAGES := dist/xenon.deb $(if $(shell command -v rpmbuild),dist/xenon.rpm)
WRITERS ?= 4
SEED ?=
BENCH ?=
FAULT ?=
RUNS ?= 5
SECONDS ?= 20
MINUTES ?= 20
# `shared`: all servers of a proof on this machine's disk, whose syncs cost what they cost.
DISK ?= own
CALM ?= 0.5
# Anything: rows of a megabyte and long transactions too.
MIXED ?=

.PHONY: help build deb rpm try-deb demo test test-all ok sim check tidy clean proof soak \
	packages servers bench-settings bench-faults bench-beside bench-rate bench-rest \
	bench-rest-address bench-rebuild bench-rebuild-ssh bench-start

help: ## Show the targets.
	@sed -n 's/^\([a-z-]*\):.*## \(.*\)/  make \1\t\2/p' Makefile | expand -t 16

build: dist/xenon ## Build the one executable, dist/xenon, with its checksums and its list of parts.

deb: dist/xenon.deb ## Build the package for Debian and Ubuntu, dist/xenon_VERSION_CPU.deb.

rpm: dist/xenon.rpm ## Build the package for Red Hat and its kin, dist/xenon-VERSION-1.CPU.rpm; needs rpm.

try-deb: dist/xenon.deb ## Try the package in clean systems of Debian 12 and 13; needs root, lintian, mmdebstrap.
	export XENON_MYSQLD=$$(packaging/fetch_mysql.sh)
	lintian --allow-root --fail-on error,warning "$$(readlink -f dist/xenon.deb)"
	for release in bookworm trixie; do
		XENON_ROOT=$$(packaging/clean_root.sh $$release) $(DENO) test -A tests/live/package_test.ts
	done

demo: dist/xenon ## Three real servers on this machine, two killed leaders, nothing lost.
	mysqld=$$(packaging/fetch_mysql.sh)
	dist/xenon demo --mysqld "$$mysqld" --writers $(WRITERS)

test: $(DENO) ## The gate: static checks, unit tests, simulation, each main capability on real servers.
	@packaging/fetch_tools.sh
	$(MAKE) --no-print-directory --jobs=3 --output-sync check servers \
		$(if $(if $(PARTS),$(findstring package,$(PARTS)),$(filter 1,$(THOROUGH))),packages,build)
	export XENON_MYSQLD=$$(packaging/fetch_mysql.sh)
	export XENON_PROGRAM=$$PWD/dist/xenon
	$(DENO) run -A tests/run.ts $(if $(RESUME),--resume) $(if $(LANES),--lanes=$(LANES)) $(PARTS)

test-all: ## Every test, fault and MySQL series; PARTS='faults series' chooses, RESUME=1 continues.
	@$(MAKE) --no-print-directory test THOROUGH=1

ok: check ## Before a commit: static checks, tests without servers, simulation.
	$(DENO) run -A tests/run.ts tidy pure rest simulation

sim: $(DENO) ## Simulate clusters on all cores; SEEDS=100000 FROM=1 limits it, SEED=7 tells one.
	$(DENO) run -A tests/sim/main.ts $(if $(SEED),--seed $(SEED)) \
		$(if $(SEEDS),--seeds $(SEEDS)) $(if $(FROM),--from $(FROM))

proof: $(DENO) ## Measure every fault, write the table of docs/internals/benchmarks.md.
	export XENON_MYSQLD=$$(packaging/fetch_mysql.sh)
	$(DENO) run -A tests/proof/main.ts $(if $(FAULT),--fault $(FAULT)) \
		--runs $(RUNS) --seconds $(SECONDS) $(if $(RESULTS),--results $(RESULTS)) \
		--writers $(WRITERS) --disk $(DISK) --calm $(CALM) $(if $(MIXED),--mixed)

soak: $(DENO) ## Keep three hosts busy with faults, and watch memory and processor of the agents; MINUTES=20.
	export XENON_MYSQLD=$$(packaging/fetch_mysql.sh)
	$(DENO) run -A tests/proof/soak.ts --minutes $(MINUTES)

bench-settings: $(DENO) ## Measure what settings of followers cost and bring; BENCH='--writers 8 --runs 3'.
	export XENON_MYSQLD=$$(packaging/fetch_mysql.sh)
	$(DENO) run -A bench/settings.ts $(BENCH)

bench-faults: $(DENO) ## Measure failovers on real servers; BENCH='--fault NAME --runs 5' chooses.
	export XENON_MYSQLD=$$(packaging/fetch_mysql.sh)
	$(DENO) run -A bench/faults.ts $(BENCH)

bench-beside: $(DENO) ## The same faults on xenon and on Group Replication; BENCH='--writers 8 --runs 3'.
	export XENON_MYSQLD=$$(packaging/fetch_mysql.sh)
	$(DENO) run -A bench/beside.ts $(BENCH)

bench-rate: dist/xenon ## What the agents cost the write rate of their servers; BENCH='--writers 8 --runs 5'.
	export XENON_MYSQLD=$$(packaging/fetch_mysql.sh)
	$(DENO) run -A bench/rate.ts $(BENCH)

bench-rest: dist/xenon ## What agents need while nothing happens; BENCH='--commit 4012f69' shows it beside.
	export XENON_MYSQLD=$$(packaging/fetch_mysql.sh)
	$(DENO) run -A bench/idle.ts $(BENCH)

bench-rest-address: $(DENO) ## The same on hosts with a virtual address; needs root.
	export XENON_MYSQLD=$$(packaging/fetch_mysql.sh)
	$(DENO) run -A tests/live/idle_bench.ts

bench-rebuild: $(DENO) ## Measure a rebuild against CLONE by hand; BENCH='--gigabytes 4 --runs 3'.
	export XENON_MYSQLD=$$(packaging/fetch_mysql.sh)
	$(DENO) run -A bench/rebuild.ts $(BENCH)

bench-rebuild-ssh: $(DENO) ## The same over ssh on hosts of their own, with the stand-in; needs root.
	export XENON_MYSQLD=$$(packaging/fetch_mysql.sh)
	$(DENO) run -A tests/live/ssh_bench.ts $(BENCH)

bench-start: dist/xenon ## Measure how long short commands take, beside the bare runtime.
	$(DENO) run -A tests/start_bench.ts

check: $(DENO)
	$(DENO) fmt --check
	$(DENO) lint
	$(DENO) check .

tidy: $(DENO)
	$(DENO) run -A tests/run.ts tidy

# One after the other, as each of them writes dist/SHA256SUMS.
packages: dist/xenon
	$(MAKE) --no-print-directory --jobs=1 $(PACKAGES)

# The tests of a series that cannot be had are skipped, and say why.
servers:
	@packaging/fetch_mysql.sh
	for series in 8.0 $(if $(filter 1,$(THOROUGH)),8.4 5.7); do packaging/fetch_series.sh $$series || true; done

dist/xenon: $(SOURCES) | $(DENO)
	packaging/build.sh

# A link to the package, whose own name has the version.
dist/xenon.deb: $(PACKAGED) | $(DENO)
	packaging/deb.sh

dist/xenon.rpm: $(PACKAGED) | $(DENO)
	packaging/rpm.sh

# Only where it is absent: a fresh checkout has new file times, and npm ci would pull the runtime away
# under whatever is running. After a change of package-lock.json say `make clean` first.
# Without warnings: they are about versions of Node, on which nothing here runs.
$(DENO):
	npm ci --no-audit --no-fund --loglevel=error

clean: ## Remove what make made, except the downloaded MySQL server.
	rm -rf dist node_modules

# Two commands do everything on a fresh machine: `make demo` and `make test`. Both set up what they need, and may be
# run again without harm. The lab needs root on Linux.

VENV   := .venv
BIN    := $(VENV)/bin
READY  := $(VENV)/.ready

export PATH := $(CURDIR)/$(BIN):$(PATH)
# Without compiled files, each process that a test starts compiles the whole program.
unexport PYTHONDONTWRITEBYTECODE

.PHONY: help help-all release-gate soak lint-code lab-tools real-tools soak-tools \
	demo test test-more test-tutorial lint shellcheck test-unit test-faults \
	test-slice more-tools etcd-3.7 kubernetes-types \
	compat coverage mutation sweep broken-clusters meddler lives damage acks bench test-real real real-up real-down test-vm dist docs setup tools stores etcd-3.6 kube-apiserver lock clean

USUAL = demo|test|test-more|release-gate|soak|lint|test-unit|docs|dist|help-all
LIST = sed -n 's/^\([a-z][a-z0-9.-]*\):.*\#\# /\1\t/p' $(MAKEFILE_LIST) | awk -F '\t' '{ printf "make %-16s %s\n", $$1, $$2 }'

help: ## list the ten usual targets
	@$(LIST) | grep -E '^make ($(USUAL)) '

help-all: ## list all targets
	@$(LIST)

demo: setup ## a real restore of three members: killed, resumed and rolled back; needs no root
	@$(BIN)/runbook demo
	@echo "To put runbook on your PATH first, type: . $(BIN)/activate"

test: setup ## lint, types, the fast tests and one real restore; needs no root
	@sh tests/run.sh test

test-more: more-tools ## the rest of CI: slow tests, S3, labs, a real cluster (needs root and micromamba)
	@sh tests/run.sh test-more

test-tutorial: setup ## type the tutorial into the demo's shell; needs no root
	@sh tests/run.sh tutorial

SEED_OPTION = $(if $(SEED),--seed $(SEED))

release-gate: ## what a release must pass, on a frozen copy of HEAD (needs root); PARTS="sweep kills", SEED=1, FAILED=1, COMMIT=main
	@sh tools/frozen.sh $(or $(COMMIT),HEAD) python -m tools.long.gate \
		--results "$(CURDIR)/.cache/release-gate.jsonl" $(SEED_OPTION) $(if $(FAILED),--failed) $(PARTS)

soak: soak-tools ## other long tests, drawn by a seed (needs root); MINUTES=30, SEED=1, ONLY=PATH
	$(BIN)/python -m tools.long.soak $(if $(MINUTES),--minutes $(MINUTES)) $(SEED_OPTION) $(ONLY)

test-slice: setup ## the gate's samples and faults, in this checkout; SEED=1
	$(BIN)/python -m tools.long.gate $(SEED_OPTION) samples faults

more-tools: setup tools kube-apiserver ## install the programs that test-more needs
	@sh tools/packages.sh $(PACKAGES)
	$(BIN)/python -m tests.integration.stores.building s3
	$(BIN)/python -m tests.lab.systems

lab-tools: more-tools etcd-3.6 etcd-3.7 ## install the programs of the gate's labs
	@sh tools/packages.sh strace:strace jq:jq fish:fish ksh:ksh tcsh:tcsh csh:csh

real-tools: more-tools ## build the newest Kubernetes for the real cluster
	$(BIN)/python -m tests.cluster.real build

soak-tools: lab-tools stores real-tools ## install the programs of all long tests
	@sh tools/packages.sh chromium:chromium chromedriver:chromium-driver

PACKAGES = ssh:openssh-client busybox:busybox shellcheck:shellcheck systemd-analyze:systemd git:git zsh:zsh curl:curl rclone:rclone

lint: lint-code ## formatting, types, and the layers between packages
	$(BIN)/pytest -q -m "" tests/unit/test_layout.py

lint-code: setup ## the same without the rules that are tests
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(BIN)/mypy
	$(BIN)/lint-imports --no-cache > $(VENV)/imports.txt || { cat $(VENV)/imports.txt; exit 1; }

shellcheck: ## check the shell scripts
	shellcheck .ci/* $$(find benchmarks plans runbook tests tools -name '*.sh')

test-unit: setup ## the fast unit tests; the same as pytest -n auto
	$(BIN)/pytest -q -n auto

test-faults: setup tools ## everything that is known to go wrong, on the lab, as a table (20 minutes)
	$(BIN)/python -m tests.lab.faults.table --sessions 4

compat: setup tools ## compare with the released commits, and end their killed runs on the lab
	$(BIN)/pytest -q -m "" tests/unit/test_released_files.py tests/unit/test_later_releases.py \
		tests/unit/engine/runs/test_journal_fields.py tests/integration/compat

coverage: setup ## branch coverage of the unit tests, the slow ones included, by package
	RUNBOOK_EXAMPLES=ci $(BIN)/python -m pytest -q -n auto -m "not sweep" --cov --cov-report=json:.cache/coverage.json tests/unit
	$(BIN)/python -m tools.coverage_table .cache/coverage.json

# mutmut has an environment of its own: pip cannot install its dependencies by their hashes.
MUTMUT = $(BIN)/uv tool run --from "mutmut>=3.10" --with-requirements requirements-dev.txt --with-editable . mutmut
mutation: setup ## change the code in small ways, and count the changes that no unit test notices (10 minutes)
	nice -n 19 $(BIN)/python -m tools.guard_removal
	nice -n 19 $(MUTMUT) run --max-children 1
	$(MUTMUT) results
	$(BIN)/python -m tools.mutation_table .cache/mutants

sweep: setup tools ## the whole crash sweep on the fake hosts, and all examples of the property tests (hours)
	$(BIN)/pytest -v -s --timeout 7200 -m "sweep" --durations 30 tests
	RUNBOOK_EXAMPLES=all $(BIN)/pytest -q -n 2 --timeout 3600 -m "hypothesis and not lab and not sweep" tests

SEEDS ?= 301-450
LABS ?= 1
broken-clusters: setup tools ## break labs at random, follow triage, ask etcd; SEEDS=301-320 for fewer (150 take hours), LABS=2 at a time
	$(BIN)/python -m tests.lab.broken $(SEEDS) --jobs $(LABS)

meddler: SEEDS = 1-30
meddler: setup tools ## let somebody else act during runs on the lab, and ask etcd; SEEDS=1-3 for fewer, RELEASE=0.7.0 for that build
	$(BIN)/python -m tests.lab.meddler $(SEEDS) $(if $(RELEASE),--release $(RELEASE))

lives: SEEDS = 1-1000
lives: setup tools ## play random lives of a cluster on the lab for an hour, and look for every object; SEEDS=1-3 or MINUTES=10 for fewer
	$(BIN)/python -m tests.lab.lives $(SEEDS) $(if $(MINUTES),--minutes $(MINUTES))

damage: setup tools etcd-3.6 etcd-3.7 ## damage real members' disks in thousands of ways, and recover from each (20 minutes)
	$(BIN)/python -m benchmarks.damage

acks: setup tools ## kill three members 1,000 times, and look for every acknowledged write; ROUNDS=100 for fewer
	$(BIN)/python -m benchmarks.acks $(ROUNDS)

bench: setup tools ## measure the figures of docs/dev/figures.md on this machine
	$(BIN)/python -m benchmarks.cockpit
	$(BIN)/python -m benchmarks.silence
	$(BIN)/python -m benchmarks.waiting
	$(BIN)/python -m benchmarks.startup
	$(BIN)/python -m benchmarks.staging
	$(BIN)/python -m benchmarks.outage
	$(BIN)/python -m benchmarks.reading
	$(BIN)/python -m benchmarks.dry_run
	$(BIN)/python -m benchmarks.recovery
	$(BIN)/python -m benchmarks.copies
	$(BIN)/python -m benchmarks.unknown
	$(BIN)/python -m benchmarks.line
	$(BIN)/python -m benchmarks.verification
	$(BIN)/python -m benchmarks.wal_fuzz
	$(BIN)/python -m benchmarks.shipping
	$(BIN)/python -m benchmarks.shipping --over-ssh
	$(BIN)/python -m benchmarks.verifying
	$(BIN)/python -m benchmarks.objectstores
	$(BIN)/python -m benchmarks.following
	$(BIN)/python -m benchmarks.fleet report
	$(BIN)/python -m benchmarks.fleet drill
	$(BIN)/python -m benchmarks.tampering
	$(BIN)/python -m benchmarks.commands offline lab
	$(BIN)/python -m benchmarks.host_load

KUBERNETES_OPTION = $(if $(KUBERNETES),--kubernetes $(KUBERNETES))

real: setup tools ## run the scenarios on a real kubeadm cluster (needs root and micromamba); S=plain runs one
	$(BIN)/python -m tests.cluster.real run $(KUBERNETES_OPTION) $(S)

# Debian has etcd 3.5 built, and 3.6 would take minutes to compile.
test-real: setup ## one pass on a real kubeadm cluster: restore, kill, resume, roll back (needs root)
	$(BIN)/python -m tests.cluster.real run --kubernetes 1.34.3 --etcd 3.5 $(if $(RESULTS),--junit $(RESULTS)/real.xml) round_trip

real-up: setup tools ## boot the real cluster, and keep it between runs of make real
	$(BIN)/python -m tests.cluster.real up $(KUBERNETES_OPTION)

real-down: setup ## remove the real cluster
	$(BIN)/python -m tests.cluster.real down

test-vm: setup tools ## restore and cut the power on an emulated machine with SELinux (needs root and micromamba)
	@sh tools/packages.sh qemu-system-x86_64:qemu-system-x86 qemu-img:qemu-utils mmdebstrap:mmdebstrap mke2fs:e2fsprogs ip:iproute2 pgrep:procps
	$(BIN)/pytest -v -s -m vm --target test-vm tests/cluster/vm

dist: setup ## build a release in dist/: wheel, source, one-file programs, SBOM, checksums (2 minutes)
	$(BIN)/python -m tools.dist

docs: setup ## write the generated pages of docs/
	$(BIN)/python -m tools.docs

kubernetes-types: setup ## generate the table that decodes Kubernetes objects (needs Go)
	$(BIN)/python -m tools.kubernetes_types

setup: $(READY) ## create the virtual environment in .venv

$(READY): pyproject.toml requirements-dev.txt tools/setup.sh
	PYTHON=$(PYTHON) sh tools/setup.sh $(VENV)
	touch $(READY)

tools: setup ## download the programs that the lab runs
	@sh tools/packages.sh ssh:openssh-client
	$(BIN)/python -m runbook.lab.toolchain

stores: setup ## install the object stores that the tests start (S3 needs micromamba, GCS Go, Azure npm)
	$(BIN)/python -m tests.integration.stores.building

kube-apiserver: setup ## install the real API server that drills and some labs use (needs micromamba)
	$(BIN)/python -m tests.cluster.real apiserver $(KUBERNETES_OPTION)

etcd-3.6: setup ## build etcd 3.6 from its Go modules (needs Go or micromamba)
	$(BIN)/python -m tools.etcd_series 3.6

etcd-3.7: setup ## the same for etcd 3.7; tests skip that series until it is built
	$(BIN)/python -m tools.etcd_series 3.7

# Of each release the hashes of all files, for every Python and machine that pyproject.toml allows.
LOCK = $(BIN)/uv pip compile --quiet --universal --python-version 3.15 --generate-hashes --no-annotate \
	--custom-compile-command "make lock" $(if $(UPGRADE),--upgrade)

lock: setup ## write requirements*.txt after a change of pyproject.toml; UPGRADE=1 takes the newest versions
	$(LOCK) pyproject.toml --output-file requirements.txt
	$(LOCK) pyproject.toml --constraint requirements.txt --group dev --output-file requirements-dev.txt
	$(LOCK) --group dist --output-file requirements-dist.txt

clean: ## remove the virtual environment and the caches of the tools
	rm -rf $(VENV) .mypy_cache .ruff_cache .pytest_cache .hypothesis build dist *.egg-info

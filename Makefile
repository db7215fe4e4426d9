# Everything runs in .venv, which is made when it is first needed: a machine with Python, make and
# a package index is enough. `make PYTHON=python3.12 …` makes it with another Python.

PYTHON ?= python3
VENV := .venv
BIN := $(VENV)/bin
INSTALL := $(BIN)/python -m pip install --quiet --disable-pip-version-check
# As pip does for what it copies: some machines tell Python to keep no bytecode, and start it slowly.
COMPILE := $(BIN)/python -m compileall -q -j 0 dsmc
# Otherwise every process that a test starts would compile each edited module again.
unexport PYTHONDONTWRITEBYTECODE
PYTEST := $(BIN)/python -m pytest -n auto --dist worksteal

# Stamps: what is installed in .venv.
MADE := $(VENV)/stamp-made
RUN := $(VENV)/stamp-run
DEV := $(VENV)/stamp-dev

.PHONY: help demo test test-ci test-all check format golden bench bench-release bench-all bench-cluster bench-postgres bench-lineage docs fuzz test-minimums test-platforms wheel clean

help:
	@echo "make demo            find a bug in a leader election and draw it in out/"
	@echo "make test            run the quick tests (about two minutes)"
	@echo "make test-ci         run every test function, and check every shipped model"
	@echo "make test-all        run every case of every test, as a release needs"
	@echo "make check           check formatting, lint, types and import contracts"
	@echo "make format          format the code and specs"
	@echo "make golden          regenerate counterexamples/ and tests/golden/"
	@echo "make docs            regenerate the manual's tables and example output"
	@echo "make fuzz            test reductions, lowering and the laws on generated specs [SECONDS=300 SEED=n SPECS=n PROCESSES=n]"
	@echo "make test-minimums   run a few tests with the lowest declared version of every dependency"
	@echo "make test-platforms  compare with ARM64 under qemu and Windows under Wine, and compile for macOS"
	@echo "make bench           run the benchmarks and update their pages (several hours)"
	@echo "make bench-release   measure only bench/RESULTS.md, which the README quotes (about 50 minutes)"
	@echo "make bench-all       run the benchmarks at every size (hours)"
	@echo "make bench-cluster   measure the distributed search, on a private Ray"
	@echo "make bench-lineage   count the runs needed by lineage-driven fault injection"
	@echo "make bench-postgres  run the Hermitage isolation tests on PostgreSQL, if installed"
	@echo "make wheel           build the package into dist/"
	@echo "make clean           remove .venv, build output and tool caches"

$(MADE):
	@$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 11))' \
	  || { echo "dsmc needs Python 3.11 or later: make PYTHON=python3.12 ..."; exit 1; }
	$(PYTHON) -m venv $(VENV)
	@touch $@

# Installing builds the parse tables.
GRAMMAR := dsmc/frontend/syntax/grammar.lark

$(RUN): $(MADE) pyproject.toml $(GRAMMAR)
	$(INSTALL) --editable .
	$(COMPILE)
	@touch $@

$(DEV): $(MADE) pyproject.toml $(GRAMMAR) .ci/linters.txt
	$(INSTALL) --constraint .ci/linters.txt --editable '.[dev]'
	$(COMPILE)
	@touch $@ $(RUN)

# A violated property is exit code 1; here it is what is shown.
demo: $(RUN)
	@$(BIN)/dsmc check specs/forgetful_voter.dsm --faults "restart Voter at most 1" \
	  --detail brief --out out; test $$? -eq 1
	@echo "The picture of this run: out/forgetful_voter/one_leader.svg"

test: $(DEV)
	$(PYTEST)

test-ci: $(DEV)
	$(PYTEST) --tier ci

test-all: $(DEV)
	$(PYTEST) --tier all

check: $(DEV)
	$(BIN)/ruff format --check .
	$(BIN)/ruff check .
	$(BIN)/mypy
	$(BIN)/lint-imports
	! grep -rnIE 'TODO|FIXME' dsmc tests bench specs models docs *.md

format: $(DEV)
	$(BIN)/ruff format .
	$(BIN)/ruff check --fix .
	$(BIN)/dsmc fmt specs models bench/*/*.dsm

golden: $(DEV)
	$(BIN)/python -m tests.support.golden

bench: $(DEV)
	$(BIN)/python -m bench.start
	$(BIN)/python -m bench.watch
	$(BIN)/python -m bench.peers --limit 60
	$(BIN)/python -m bench.reductions.ablation
	$(BIN)/python -m bench.reductions.retries
	$(BIN)/python -m bench.liveness --limit 60 --runs 3
	$(BIN)/python -m bench.histories
	$(BIN)/python -m bench.logs
	$(BIN)/python -m bench.drive_bugs
	$(BIN)/python -m bench.ladder
	$(BIN)/python -m bench.field
	$(BIN)/python -m bench.invariants
	$(BIN)/python -m bench.wide
	$(BIN)/python -m bench.growth.reach
	$(BIN)/python -m bench.side_work
	$(BIN)/python -m bench.baseline
	$(BIN)/python -m bench.planted.named
	$(BIN)/python -m bench.planted

# Every section of bench/RESULTS.md, so that its figures can be compared with each other.
bench-release: $(DEV)
	$(BIN)/python -m bench.start
	$(BIN)/python -m bench.field
	$(BIN)/python -m bench.growth.reach
	$(BIN)/python -m bench.ladder --budget 150 --only '^(protocol|larger|production)'
	$(BIN)/python -m bench.ladder --budget 60 --only '^spin (raft TERMS=2|paxos PROPOSERS=2|abd N=[34] CLIENTS=2)'
	$(BIN)/python -m bench.peers --limit 20

bench-all: $(DEV)
	$(BIN)/python -m bench.peers --all --runs 2
	$(BIN)/python -m bench.liveness --all --runs 2

bench-cluster: $(DEV)
	$(BIN)/python -m bench.cluster

bench-lineage: $(DEV)
	$(BIN)/python -m bench.lineage

bench-postgres: $(DEV)
	$(BIN)/python -m bench.postgres

docs: $(DEV)
	$(BIN)/python -m dsmc.cli.docgen
	$(BIN)/python -m tests.support.readme
	$(BIN)/python -m tests.support.catalogue

# Each comparison runs even if an earlier one finds something.
fuzz: FLAGS = $(SECONDS:%=--seconds %) $(SEED:%=--seed %) $(SPECS:%=--specs %) $(PROCESSES:%=--processes %)
fuzz: $(DEV)
	$(BIN)/python -m tests.support.fuzz $(FLAGS); status=$$?; \
	  $(BIN)/python -m tests.support.instruments address $(FLAGS) || status=1; \
	  $(BIN)/python -m tests.support.instruments thread $(FLAGS) || status=1; \
	  $(BIN)/python -m tests.support.meaning $(FLAGS) || status=1; \
	  $(BIN)/python -m tests.support.symbolic $(FLAGS) || status=1; \
	  $(BIN)/python -m tests.support.symbolic --in-c $(FLAGS) || status=1; \
	  $(BIN)/python -m tests.support.laws $(FLAGS) && exit $$status

# import-linter needs newer versions of click and rich than dsmc does, so it is installed last.
test-minimums: OLD := build/minimums
test-minimums:
	$(PYTHON) -m venv --clear $(OLD)
	$(PYTHON) -m tests.support.minimums > $(OLD)/pins.txt
	$(OLD)/bin/pip install --quiet --no-compile $$(grep -v import-linter $(OLD)/pins.txt)
	$(OLD)/bin/pip install --quiet --no-deps --no-build-isolation --editable .
	$(OLD)/bin/python -m pytest $$(cat tests/support/minimums.txt)
	$(OLD)/bin/pip install --quiet --no-compile $$(grep import-linter $(OLD)/pins.txt)
	$(OLD)/bin/ruff check .
	$(OLD)/bin/mypy --cache-dir $(OLD)/mypy --follow-imports skip dsmc/base/escaping.py
	$(OLD)/bin/lint-imports

test-platforms: $(DEV)
	$(BIN)/python -m tests.platforms.tools
	$(BIN)/python -m pytest tests/platforms

wheel: $(DEV)
	$(BIN)/python -m pip wheel --quiet --no-deps --wheel-dir dist .

clean:
	rm -rf $(VENV) build dist out *.egg-info .hypothesis .*_cache dsmc/frontend/syntax/shipped
	find . -name __pycache__ -type d -prune -exec rm -rf {} +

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

.PHONY: help demo test test-ci test-all test-minimums test-platforms check format fuzz golden docs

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
	@echo "'$(BIN)/python -m bench' lists the benchmarks."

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
	$(BIN)/dsmc fmt specs models bench/*/*.dsm bench/*/*/*.dsm

golden: $(DEV)
	$(BIN)/python -m tests.support.golden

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

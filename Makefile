# Everything runs in .venv, created with the first Python 3.14 or newer that is found. PYTHON=... chooses another.
VENV := .venv
BIN := $(VENV)/bin
SEEDS ?= 15
SEQUENCES ?= 500
SOAK_SEEDS ?= 12
# The first seed of `make soak`. Without it, the soak continues after the seeds in its log.
SOAK_SEED ?=
SOAK_EXAMPLES ?= 300
PARALLEL_PYTEST = $(BIN)/python -m pytest -n auto --dist loadfile --no-loadscope-reorder -q -rfEs
# The tests that `make test` has skipped, perhaps for want of a program. `make test-slow` tries them again.
SKIPPED := $(VENV)/skipped-tests.txt
SLOW_PYTEST = $(PARALLEL_PYTEST) -m slow --with-skipped=$(SKIPPED) --folder-times --durations 10
# The tests of whole Kafka. Root's privileges and limits would hide what fails for other users.
WHOLE_KAFKA = tests/harness/engines/kafka tests/harness/property/test_whole_kafka.py
# The tests start hundreds of programs; without bytecode each would recompile its imports.
unexport PYTHONDONTWRITEBYTECODE

.PHONY: help campaign quick test test-slow slow-list test-latest conformance conformance-all lint format soak soak-all soak-examples soak-tests soak-seeds bench docs transcripts site pictures lock clean

help:
	@echo "make campaign   install into $(VENV) and run the default campaign ($(SEEDS) seeds each of KRaft and ZooKeeper, about two minutes)"
	@echo "make quick      run the linters and a few tests of each main path (under a minute); TESTS=PATH adds more"
	@echo "make test       run the core's cheap tests, and some of each main path; needs only Python (about three minutes)"
	@echo "make test-slow  run the linters, the site and the slow tests, with one short run each of real Kafka and ZooKeeper"
	@echo "make slow-list  measure the tests of make test, and add the slow ones to tests/slow.txt"
	@echo "make test-latest  run all tests with the newest dependencies, then with the oldest allowed"
	@echo "make conformance  compare the model with real Kafka, also in five known bugs, and run each other kind of test that needs a JVM"
	@echo "make conformance-all  run all of those tests and bugs, on every release, with $(SEQUENCES) request sequences each (hours)"
	@echo "make lint       check formatting, ruff's rules, strict types, import layers and cycles, determinism and generated pages"
	@echo "make format     format all code with ruff"
	@echo "make soak       run the long tests, $(SOAK_EXAMPLES) new small histories and $(SOAK_SEEDS) new seeds of each mode (fewer migrations; over an hour)"
	@echo "make soak-all   the same with 20000 histories, 2000 seeds, and all of what soak only samples (hours)"
	@echo "make bench      measure the cost of runs, and compare the history checker with other checkers"
	@echo "make docs       write the generated pages of docs/reference"
	@echo "make transcripts  renew the output of the deterministic commands in the README and the manual"
	@echo "make site       build the manual as a site in build/site, and check its links"
	@echo "make pictures   draw the manual's terminal recording and screenshots again (needs Chromium)"
	@echo "make lock       lock new dependencies in requirements/ and keep the others; UPGRADE=1 renews all"
	@echo "make clean      remove $(VENV) and all generated output"

campaign: $(VENV)/.installed
	$(BIN)/fencepost campaign --mode kraft --runs $(SEEDS)
	$(BIN)/fencepost campaign --mode zk --runs $(SEEDS)

# TESTS run by themselves, so that it is an error if they select nothing.
quick: lint
	$(if $(TESTS),$(PARALLEL_PYTEST) $(TESTS))
	grep -v '^#' tests/quick.txt | xargs $(PARALLEL_PYTEST)

test: $(VENV)/.installed-dev
	$(PARALLEL_PYTEST) -m "not slow" --write-skipped=$(SKIPPED) --durations 10

test-slow: lint site
	$(SLOW_PYTEST) $(addprefix --ignore=,$(WHOLE_KAFKA))
	$(BIN)/python tests/support/ordinary_user.py $(SLOW_PYTEST) $(WHOLE_KAFKA)

slow-list: $(VENV)/.installed-dev
	$(PARALLEL_PYTEST) -m "not slow" --extend-slow-list

conformance: $(VENV)/.installed-dev
	$(BIN)/python -m pytest -q -rs -m conformance

conformance-all: $(VENV)/.installed-dev
	FENCEPOST_CONFORMANCE=$(SEQUENCES) $(BIN)/python -m pytest -q -rs -m conformance

lint: $(VENV)/.installed-dev
	$(BIN)/ruff format --check .
	$(BIN)/ruff check .
	$(BIN)/mypy -p fencepost
	$(BIN)/lint-imports
	$(BIN)/python tests/support/determinism_lint.py model nemesis checkers
	$(BIN)/python tests/support/isolation_lint.py
	$(BIN)/python tests/support/engine_lint.py
	$(BIN)/python -m docs.generate --check docs/reference

format: $(VENV)/.installed-dev
	$(BIN)/ruff check --quiet --fix-only .
	$(BIN)/ruff format .

soak: soak-examples soak-tests soak-seeds

soak-all:
	FENCEPOST_SOAK_ALL=1 $(MAKE) soak SOAK_SEEDS=2000 SOAK_EXAMPLES=20000

# Tests that CI runs too, with more examples.
soak-examples: $(VENV)/.installed-dev
	FENCEPOST_SOAK_EXAMPLES=$(SOAK_EXAMPLES) FENCEPOST_SOAK_OUTAGE_SEEDS=$$(($(SOAK_SEEDS) / 10 + 2)) \
	  $(BIN)/python -m pytest -q -n auto --dist loadfile tests/checkers/linearizability/test_agreement.py \
	  tests/checkers/linearizability/test_near_linear.py tests/checkers/linearizability/test_compiled.py \
	  tests/checkers/linearizability/test_check.py tests/checkers/anomalies/transactions/test_cycles.py \
	  tests/harness/results/checking/test_columnar.py tests/harness/results/checking/test_compiled_reading.py \
	  tests/checkers/test_anomaly_models.py tests/checkers/anomalies/test_weak_consistency.py \
	  tests/checkers/anomalies/transactions/test_exact.py tests/project/test_documents_property.py \
	  tests/harness/tools/advice/failures/test_guarantees.py tests/harness/tools/advice/cluster/test_facts.py \
	  tests/harness/results/analysis/test_outages_against_clients.py
	$(BIN)/python tests/support/isolation_axioms.py $$(($(SOAK_EXAMPLES) / 20 + 15))

soak-tests: $(VENV)/.installed-dev $(BIN)/uv
	$(BIN)/python -m pytest -q -rs -n auto --dist loadfile -m soak

soak-seeds: $(VENV)/.installed-dev
	for mode in kraft zk; do for duration in 5s 30s 120s; do \
	  $(BIN)/fencepost soak --mode $$mode --duration $$duration --runs $$((($(SOAK_SEEDS) + 2) / 3)) \
	    $(if $(SOAK_SEED),--seed $(SOAK_SEED)) || exit 1; \
	done; done
	$(BIN)/fencepost soak --mode migration --runs $$((($(SOAK_SEEDS) + 2) / 3)) $(if $(SOAK_SEED),--seed $(SOAK_SEED))
	FENCEPOST_SOAK_LOG=store/soak.jsonl $(BIN)/python -m pytest -q -n auto tests/checkers/test_invariants.py

bench: $(VENV)/.installed-dev
	$(BIN)/python -m benchmarks

docs: $(VENV)/.installed-dev
	$(BIN)/python -m docs.generate docs/reference

transcripts: $(VENV)/.installed-dev
	$(BIN)/python -m docs.transcripts

site: $(VENV)/.installed-site
	$(BIN)/python -m docs.build_site

pictures: $(VENV)/.installed-dev
	$(BIN)/python -m docs.take_pictures

clean:
	rm -rf $(VENV) build dist store .mypy_cache .ruff_cache .pytest_cache .hypothesis .import_linter_cache

# The locked dependencies, with their hashes. Only `make lock` changes them. Without --upgrade, uv keeps each locked
# release that still fits.
LOCK = $(BIN)/uv pip compile --quiet --universal --python-version 3.14 --fork-strategy fewest --generate-hashes \
  $(if $(filter-out 0,$(UPGRADE)),--upgrade) --custom-compile-command "make lock" pyproject.toml
BUILD_TOOLS = $(BIN)/python -c \
  'import tomllib; print(*tomllib.load(open("pyproject.toml", "rb"))["build-system"]["requires"], sep="\n")'

lock: $(BIN)/uv
	$(LOCK) --extra dev --extra bench --output-file requirements/development.txt
	$(BUILD_TOOLS) | $(LOCK) - --constraints requirements/development.txt --output-file requirements/campaign.txt
	$(LOCK) --extra site --constraints requirements/development.txt --output-file requirements/site.txt

# Not locked, so that it shows what a new release breaks, and whether the lower bounds in pyproject.toml hold.
test-latest: $(BIN)/uv
	for releases in highest lowest-direct; do \
	  python=$(VENV)/$$releases/bin/python; \
	  $(BIN)/uv venv --quiet --clear --python $(BIN)/python $(VENV)/$$releases && \
	  $(BIN)/uv pip install --upgrade --resolution $$releases --python $$python -e '.[dev,bench]' && \
	  $$python -m pytest -n auto -q -rs || exit 1; \
	done

$(BIN)/uv: | $(BIN)/python
	$(PIP) uv

# Python 3.14 first: lz4 has no wheel for 3.15, where it needs a C compiler.
$(BIN)/python:
	@python="$(PYTHON)"; \
	for newest in 14 99; do for candidate in python3 python3.14 python3.15; do \
	  test -n "$$python" && break; \
	  if $$candidate -c "import sys, ensurepip, venv; sys.exit(not (3, 14) <= sys.version_info[:2] <= (3, $$newest))" \
	    2>/dev/null; then python=$$candidate; fi; \
	done; done; \
	test -n "$$python" || { echo "make: no Python 3.14 or newer with venv was found; give one: make PYTHON=/path/to/python3" >&2; exit 1; }; \
	"$$python" -m venv $(VENV)

# The C extensions are built with the package, and again when their sources change. Without a compiler they are skipped.
NATIVE := $(wildcard checkers/linearizability/native/*.[ch] checkers/anomalies/transactions/native/*.[ch] \
  histories/native/*.[ch] harness/tools/real_time/hosts/*.c \
  harness/tools/applications/skipping/native/*.[ch] harness/tools/applications/processes/native/*.c)
PIP = $(BIN)/python -m pip install --quiet --disable-pip-version-check
# The lock is complete. Asked to resolve it, pip 23.2 takes the newest release of what is required with an extra,
# and then refuses that release for having no hash.
INSTALL_LOCKED = $(PIP) --require-hashes --no-deps -r $<
# A source distribution lacks the links of src/fencepost.
LINK = for folder in checkers harness histories model nemesis; do \
  test -d src/fencepost/$$folder || ln -sf ../../$$folder src/fencepost/$$folder; done
INSTALL = $(LINK) && $(PIP) --no-build-isolation --no-deps -e .

$(VENV)/.installed: requirements/campaign.txt pyproject.toml setup.py $(NATIVE) | $(BIN)/python
	@echo "Installing into $(VENV)"
	@$(INSTALL_LOCKED)
	@$(INSTALL)
	@touch $@

# The tests import few of these modules, and compiling all of them takes half a minute.
$(VENV)/.installed-dev: requirements/development.txt | $(VENV)/.installed
	@echo "Installing into $(VENV) the tools for development"
	@$(INSTALL_LOCKED) --no-compile
	@touch $@

$(VENV)/.installed-site: requirements/site.txt | $(BIN)/python
	@echo "Installing into $(VENV) the tools that build the manual"
	@$(INSTALL_LOCKED)
	@touch $@

# Each target first creates or updates .venv from requirements.lock. This needs Python 3.15 or newer and a package index.
#
# `test-lab` and `e2e` run all their suites, or those that SUITE names: make test-lab SUITE="crash mutation"
#   SAMPLE=TEXT    runs a part of each suite except slow, volumes and services. The text decides which part.
#   AREA=NAME      runs only the tests on clusters in these folders of tests/e2e/areas.
#   RELEASE=1      adds the tests on clusters that run only for a release.
#   SKIP_PASSED=HEAD  leaves out what has passed on the present package. With an earlier commit: on any package since then.
#   PYTEST_ARGS    has further arguments for pytest, also in `test`: PYTEST_ARGS="-k relocation"

LAB_SUITES := slow moves rehearsals migration crash mutation volumes
E2E_SUITES := clusters conformance services
AREAS := $(notdir $(wildcard tests/e2e/areas/*))

SHELL := /bin/sh
.DEFAULT_GOAL := help
.PHONY: help demo test test-lab e2e proved lint servers bench screens docs site lock clean $(addprefix suite-,$(LAB_SUITES) $(E2E_SUITES))

BIN := .venv/bin
READY := .venv/.ready
# The lab and the tests start many processes. Without .pyc files each one would compile the package again.
unexport PYTHONDONTWRITEBYTECODE
# It shortens a test of the suite crash, which must not be recorded as a pass.
unexport POINT
PYTEST_ARGS ?=
PYTEST := $(BIN)/python -m pytest --numprocesses auto
# tests/slow.txt divides the tests into two parts. No test uses the global random generator, which pytest-randomly would seed three times for each.
PYTEST_PART := $(PYTEST) --dist worksteal --randomly-dont-reset-seed -p tests.slow
# For suites that begin with their longest tests, so that none of these starts when the other processors have nothing left to do.
PYTEST_IN_ORDER := $(PYTEST) --dist load --maxschedchunk 1 -p no:randomly

# For the recipe of a suite: tests/e2e/passes.json records its passes.
RECORDED = -p tests.passes.plugin --suite=$(@:suite-%=%)

IS_NEW_ENOUGH := import sys; sys.exit(sys.version_info < (3, 15))
# The first Python on the PATH that is new enough. To use another one: make PYTHON=/path/to/python3.15 demo
PYTHON ?= $(shell for p in python3 python3.15 python; do \
	$$p -c '$(IS_NEW_ENOUGH)' 2>/dev/null && { echo $$p; break; }; done)

# $(call run-suites,NAMES) runs those of the suites NAMES that SUITE selects, one after the other. It continues after a failure, and fails at the end.
run-suites = $(foreach name,$(filter-out $(1),$(SUITE)),$(error `make $@` has no suite "$(name)". SUITE takes one or several of: $(1))) \
	failed=; for suite in $(or $(SUITE),$(1)); do $(MAKE) --no-print-directory suite-$$suite || failed="$$failed $$suite"; done; \
	test -z "$$failed" || { echo "Failed suites:$$failed" >&2; exit 1; }

help: ## Show this list
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## /{printf "  make %-9s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

demo: $(READY) ## Move two apps to Talos, back to K3s and to Talos again, in the lab
	@$(BIN)/python -m docs.generators.demo

# mypy uses one processor, so the linters run beside the tests.
test: $(READY) ## Linters and tests; run this before each commit
	@command -v strace >/dev/null || echo "strace is not installed: the tests that need it are skipped and listed below" >&2
	@$(MAKE) --no-print-directory lint >.venv/lint.txt 2>&1 & linters=$$!; \
		$(PYTEST_PART) --part=quick $(PYTEST_ARGS); status=$$?; \
		if wait $$linters; then echo "The linters found nothing."; else cat .venv/lint.txt; status=1; fi; exit $$status

test-lab: ## The long suites in the lab: SUITE=slow|moves|rehearsals|migration|crash|mutation|volumes
	+@$(call run-suites,$(LAB_SUITES))

e2e: ## The suites with real programs: SUITE=clusters|conformance|services or AREA=NAME (clusters need root)
	$(foreach name,$(filter-out $(AREAS),$(AREA)),$(error There is no area "$(name)". AREA takes one or several of: $(AREAS)))
	+@$(call run-suites,$(if $(AREA),clusters,$(E2E_SUITES)))

proved: .venv/.browser-ready ## How much of the long suites has passed on this code; SUITE=NAME lists the rest
	@$(BIN)/python -m tests.passes $(SUITE)

# For macOS, mypy reads only the files that call the system, which takes a fraction of the time. It lacks the types from the other files, so
# it leaves the checks that need them to the run for Linux. volume_copy runs in Pods.
SYSTEM_MODULES := ctypes|errno|fcntl|mmap|os|resource|select|selectors|signal|socket|sys|termios|time
SYSTEM_CALLERS = $(shell grep -rlE --include='*.py' --exclude-dir=volume_copy '^ *(import|from) ($(SYSTEM_MODULES))( |$$)' portkey_migrate)

lint: $(READY) ## ruff, mypy for Linux and macOS, the import rules, and the rules for earlier releases
	@$(BIN)/ruff check .
	@$(BIN)/ruff format --check .
	@$(BIN)/mypy --platform linux
	@$(BIN)/mypy --platform darwin --python-version 3.15 --config-file= --cache-dir .mypy_cache/darwin --explicit-package-bases \
		--follow-imports skip --no-site-packages --ignore-missing-imports --no-strict-optional --disable-error-code has-type $(SYSTEM_CALLERS)
	@$(BIN)/lint-imports
	@$(BIN)/python -m tests.releases.lint

servers: $(READY) ## Install the API server and etcd for `bench` and the suite conformance (once)
	@$(BIN)/python -m tests.e2e.programs --servers

bench: servers ## Benchmarks: start-up time, journal, large plans, downtime, relays, 500 apps
	@status=0; for name in cold_start durable_step status_at_scale plan_load outage relay many_apps; do \
		$(BIN)/python -m benchmarks.$$name || status=1; done; exit $$status

screens: $(READY) ## Run the start guides in the lab, and update the screens of the manual
	@$(BIN)/python -m docs.generators.screens

docs: $(READY) ## Update the generated pages in docs/
	@$(BIN)/python -m docs.generators.reference_page > .venv/page.md && cp .venv/page.md docs/reference/commands.md
	@$(BIN)/python -m docs.generators.supported_page > .venv/page.md && cp .venv/page.md docs/reference/supported.md
	@$(BIN)/python -m portkey_migrate.core.plan.jsonschema > .venv/page.md && cp .venv/page.md docs/plan.schema.json

site: .venv/.site-ready ## Build the manual as a site with search, in build/manual/site
	@$(BIN)/python -m docs.generators.site
	@$(BIN)/zensical build --strict --config-file build/manual/mkdocs.yml

lock: $(READY) ## Update requirements.lock from pyproject.toml
	@$(BIN)/uv pip compile pyproject.toml --group dev --universal --python-version 3.15 --generate-hashes --upgrade \
		--no-emit-index-url --no-header --no-annotate --quiet --output-file requirements.lock
	@$(BIN)/uv pip compile --group pyproject.toml:browser --universal --python-version 3.15 --generate-hashes --upgrade \
		--no-emit-index-url --no-header --no-annotate --quiet --output-file tests/servers/browser/requirements.lock
	@$(BIN)/uv pip compile --group pyproject.toml:site --constraint requirements.lock --universal --python-version 3.15 --generate-hashes --upgrade \
		--no-emit-index-url --no-header --no-annotate --quiet --output-file docs/site.lock

clean: ## Delete .venv, caches and build files, but never state/
	rm -rf .venv .mypy_cache .ruff_cache .pytest_cache .import_linter_cache .hypothesis dist build
	find . -name __pycache__ -type d -prune -exec rm -rf {} +

# ---- the suites of `test-lab` ----

# The tests that `make test` has no time for. They run whole also in a sample.
suite-slow: $(READY)
	@$(PYTEST_PART) $(RECORDED) --part=slow $(PYTEST_ARGS)

# Apps and whole homes move in labs with faults, crashes and other operators.
suite-moves: $(READY)
	@$(PYTEST) $(RECORDED) --dist worksteal tests/long/moves $(PYTEST_ARGS)

# Each app moves 50 times, each time with other latencies and faults.
suite-rehearsals: $(READY)
	@$(PYTEST) $(RECORDED) --dist worksteal tests/long/rehearsals $(PYTEST_ARGS)

# The whole plan runs: each machine becomes a Talos node, and can come back.
suite-migration: $(READY)
	@$(PYTEST_IN_ORDER) $(RECORDED) tests/long/migration $(PYTEST_ARGS)

# The tool is killed at each point, and meets each rollback, each scenario and each delayed duplicate.
suite-crash: $(READY)
	@$(PYTEST_IN_ORDER) $(RECORDED) tests/long/crash $(PYTEST_ARGS)

# Faults are put into the tool, and the lab has to detect each of them.
suite-mutation: $(READY)
	@$(PYTEST) $(RECORDED) --dist loadgroup tests/long/mutation $(PYTEST_ARGS)

# Two processes copy a volume with 100,000 files and 2 GB, and are killed meanwhile.
suite-volumes: $(READY)
	@$(PYTEST) $(RECORDED) tests/long/large_volume $(PYTEST_ARGS)

# ---- the suites of `e2e` ----

# Whole migrations run on two real clusters while users write. This needs root, Go and micromamba.
suite-clusters: $(READY)
	@tests/e2e/run $(addprefix tests/e2e/areas/,$(AREA)) $(PYTEST_ARGS)

# The lab is compared with a real API server. This needs Go and micromamba.
suite-conformance: servers
	@$(PYTEST) $(RECORDED) --dist loadgroup tests/servers/conformance $(PYTEST_ARGS)

# Chromium shows the status page. Notifications, exports and undo commands use the real programs.
suite-services: .venv/.browser-ready
	@$(PYTEST) $(RECORDED) --dist loadfile tests/servers/browser tests/servers/services $(PYTEST_ARGS)

# ---- the installation ----

# Most files of the libraries are never imported, so Python compiles the others when it first needs them.
PIP_INSTALL := $(BIN)/python -m pip install --quiet --disable-pip-version-check --no-compile

# uv installs the lock in a tenth of pip's time, but does not read pip's settings. So pip does it if these name an index or a proxy, or if uv fails.
# hatchling is in the lock and the build is not isolated, so the last installation needs no network.
$(READY): pyproject.toml requirements.lock
	@test -n "$(PYTHON)" || { echo "Python 3.15 or newer is required. To name one: make PYTHON=/path/to/python3" >&2; exit 1; }
	@echo "Installing into .venv (first run only)" >&2
	@$(BIN)/python -c '$(IS_NEW_ENOUGH)' 2>/dev/null || $(PYTHON) -m venv --clear .venv || \
		{ echo "$(PYTHON) cannot create a virtual environment. On Debian and Ubuntu, install the package python3-venv." >&2; exit 1; }
	@awk '/^[a-z]/ { is_uv = /^uv==/ } is_uv' requirements.lock >.venv/uv.txt
	@{ ! $(BIN)/python -m pip config list | grep -Eq '\.(index-url|no-index|proxy)=' && \
		$(PIP_INSTALL) --require-hashes --requirement .venv/uv.txt && \
		$(BIN)/uv pip install --quiet --no-cache --python $(BIN)/python --require-hashes --requirement requirements.lock; } || \
		$(PIP_INSTALL) --require-hashes --requirement requirements.lock
	@$(PIP_INSTALL) --no-deps --no-build-isolation --editable .
	@touch $@

.venv/.browser-ready: $(READY) tests/servers/browser/requirements.lock
	@$(PIP_INSTALL) --require-hashes --requirement tests/servers/browser/requirements.lock
	@touch $@

.venv/.site-ready: $(READY) docs/site.lock
	@$(PIP_INSTALL) --require-hashes --requirement docs/site.lock
	@touch $@

# Each target first creates or updates .venv from requirements.lock. This needs Python 3.11 or newer and a package index; `conformance` and `e2e` also
# need Go and micromamba, and `e2e` needs root.
# With SAMPLE=TEXT, `test-moves`, `rehearsals`, `migration`, `crash`, `mutation`, `conformance` and `e2e` run a part of their cases. The text
# decides which part.

SHELL := /bin/sh
.DEFAULT_GOAL := help
.PHONY: help demo test test-moves lint rehearsals migration crash mutation additions conformance e2e test-services test-volumes servers bench picture docs lock clean

BIN := .venv/bin
READY := .venv/.ready
# The lab and the tests start many processes. Without .pyc files each one would compile the package again.
unexport PYTHONDONTWRITEBYTECODE
PYTEST_ARGS ?=
PYTEST := $(BIN)/python -m pytest --numprocesses auto

# The first Python on the PATH that is new enough. To use another one: make PYTHON=/path/to/python3.12 demo
PYTHON ?= $(shell for p in python3 python3.13 python3.12 python3.11 python; do \
	$$p -c 'import sys; sys.exit(sys.version_info < (3, 11))' 2>/dev/null && { echo $$p; break; }; done)

help: ## Show this list
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## /{printf "  make %-13s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

demo: $(READY) ## Move two apps to Talos, back to K3s and to Talos again, in the lab
	@$(BIN)/python -m portkey_migrate.rehearsal.demo

# mypy uses one processor, so the linters run beside the tests.
test: $(READY) ## Linters and tests; run this before each commit
	@command -v strace >/dev/null || echo "strace is not installed: the tests that need it are skipped and listed below" >&2
	@$(MAKE) --no-print-directory lint >.venv/lint.txt 2>&1 & linters=$$!; \
		$(PYTEST) --dist worksteal $(PYTEST_ARGS); status=$$?; \
		if wait $$linters; then echo "The linters found nothing."; else cat .venv/lint.txt; status=1; fi; exit $$status

test-moves: $(READY) ## Move apps, and whole homes, in labs with faults, crashes and other operators
	@$(PYTEST) --dist worksteal tests/moves $(PYTEST_ARGS)

lint: $(READY) ## ruff, mypy and the import rules
	@$(BIN)/ruff check .
	@$(BIN)/ruff format --check .
	@$(BIN)/mypy
	@$(BIN)/lint-imports

rehearsals: $(READY) ## 50 simulated moves of each app, each with other latencies and faults
	@$(BIN)/python -m portkey_migrate.rehearsal.seed_suite $(ARGS)

migration: $(READY) ## The whole plan in the lab: each machine becomes a Talos node, and can come back
	@$(BIN)/python -m portkey_migrate.rehearsal.migration_suite $(ARGS)

crash: $(READY) ## Crash tests: the tool killed at each point, each rollback, each scenario, each delayed duplicate
	@$(BIN)/python -m portkey_migrate.rehearsal.crash_suite $(ARGS)

mutation: $(READY) ## Mutation tests: faults put into the tool, each of which the lab has to detect
	@$(PYTEST) --dist loadgroup tests/mutation $(PYTEST_ARGS)

conformance: servers ## The lab compared with a real API server
	@$(PYTEST) --dist loadgroup tests/conformance $(PYTEST_ARGS)

e2e: $(READY) ## Whole migrations on two real clusters, with users who write (needs root)
	@tests/e2e/run $(PYTEST_ARGS)

test-services: .venv/.browser-ready ## The status page in Chromium; notifications, exports and undo commands with the real programs
	@$(PYTEST) --dist loadfile tests/browser tests/services $(PYTEST_ARGS)

test-volumes: $(READY) ## Copy a volume with 100,000 files and 2 GB between two processes, with kills
	@$(PYTEST) tests/large_volume $(PYTEST_ARGS)

servers: $(READY) ## Install the API server and etcd that `conformance` and `bench` need (once)
	@$(BIN)/python -m tests.e2e.programs --servers

bench: servers ## Benchmarks: start-up time, journal, large plans, downtime, relays, 500 apps
	@$(BIN)/python -m benchmarks.cold_start
	@$(BIN)/python -m benchmarks.durable_step
	@$(BIN)/python -m benchmarks.status_at_scale
	@$(BIN)/python -m benchmarks.plan_load
	@$(BIN)/python -m benchmarks.outage
	@$(BIN)/python -m benchmarks.relay
	@$(BIN)/python -m benchmarks.many_apps

picture: $(READY) ## Update the picture in the README from the output of the demo
	@$(BIN)/python -m portkey_migrate.rehearsal.demo > .venv/demo.txt
	@$(BIN)/python docs/picture.py .venv/demo.txt docs/demo.svg

docs: $(READY) ## Update the generated pages in docs/
	@$(BIN)/python -m portkey_migrate.checks.page > .venv/page.md && cp .venv/page.md docs/checks.md
	@$(BIN)/python -m portkey_migrate.cli.reference_page > .venv/page.md && cp .venv/page.md docs/commands.md
	@$(BIN)/python -m portkey_migrate.cli.supported_page > .venv/page.md && cp .venv/page.md docs/supported.md
	@$(BIN)/python -m portkey_migrate.cli.state_machines_page > .venv/page.md && cp .venv/page.md docs/state-machines.md
	@$(BIN)/python -m portkey_migrate.plan.jsonschema > .venv/page.md && cp .venv/page.md docs/plan.schema.json

lock: $(READY) ## Update requirements.lock from pyproject.toml
	@$(BIN)/python -m pip install --quiet uv
	@$(BIN)/uv pip compile pyproject.toml --group dev --universal --python-version 3.11 --generate-hashes --upgrade \
		--no-emit-index-url --no-header --no-annotate --quiet --output-file requirements.lock
	@$(BIN)/uv pip compile --group pyproject.toml:browser --universal --python-version 3.11 --generate-hashes --upgrade \
		--no-emit-index-url --no-header --no-annotate --quiet --output-file tests/browser/requirements.lock

clean: ## Delete .venv, caches and build files, but never state/
	rm -rf .venv .mypy_cache .ruff_cache .pytest_cache .import_linter_cache .hypothesis dist build
	find . -name __pycache__ -type d -prune -exec rm -rf {} +

# hatchling is in the lock and the build is not isolated, so the second pip command needs no network.
$(READY): pyproject.toml requirements.lock
	@test -n "$(PYTHON)" || { echo "Python 3.11 or newer is required. To name one: make PYTHON=/path/to/python3" >&2; exit 1; }
	@echo "Installing into .venv (first run only, 1-2 minutes)" >&2
	@$(BIN)/python -c '' 2>/dev/null || $(PYTHON) -m venv --clear .venv || \
		{ echo "$(PYTHON) cannot create a virtual environment. On Debian and Ubuntu, install the package python3-venv." >&2; exit 1; }
	@$(BIN)/python -m pip install --quiet --disable-pip-version-check --require-hashes --requirement requirements.lock
	@$(BIN)/python -m pip install --quiet --disable-pip-version-check --no-deps --no-build-isolation --editable .
	@touch $@

.venv/.browser-ready: $(READY) tests/browser/requirements.lock
	@$(BIN)/python -m pip install --quiet --disable-pip-version-check --require-hashes --requirement tests/browser/requirements.lock
	@touch $@

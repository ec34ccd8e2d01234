# `make help` lists the targets. Each does its own set-up, on a Debian machine with git, make and Node.
# All output goes to dist/ (the program), build/ (guest images and tools), node_modules/ and manual/node_modules/.

NODE := node
VITEST := node_modules/vitest/vitest.mjs run
# Removes the processes, mounts and temporary files of a test run, however it ends.
SANDBOX := $(NODE) scripts/sandbox.mjs
SOURCES := $(shell find src -name '*.ts' -not -name '*.test.ts')

SUITE :=
SUITES := $(sort unit e2e debian long $(notdir $(wildcard test/suites/*)))
BENCHMARKS := $(basename $(notdir $(wildcard bench/*.ts)))

.PHONY: build help setup demo manual package iso apt-repository check test bench lint format golden examples reference screenshots clean
.PHONY: explore failure-matrix fuzz soak planted-bugs release-check rotation test-affected crash-test packages minio tofu terraform guest debian-image package-root
.PHONY: test-rest test-long test-qemu test-ceph-trixie list-tests ansible-root kvm-root shared-disks-root
.DELETE_ON_ERROR:

build: dist/.built dist/web/index.html dist/qemu/guard dist/process-guest/process-guest ## compile the program into dist/

help: ## list the targets
	@sed -n 's/^\([a-z0-9-]*\):.* ## /\1|/p' Makefile | awk -F'|' '{ printf "  %-15s %s\n", $$1, $$2 }'
	@printf '\n%s\n%s\n' 'Suites (docs/internals/testing.md): $(SUITES)' 'Benchmarks (bench/README.md): $(BENCHMARKS)'

setup: packages-test node_modules/.stamp ## install the Debian and npm packages

demo: packages build guest $(if $(filter --debian,$(ARGS)),debian-image) ## show a failover with real daemons and guests; ARGS="--hosts 3 --vms 2", ARGS=--debian, ARGS=--ceph
	@$(if $(filter --ceph,$(ARGS)),scripts/setup.sh ceph)
	@bin/holdfast demo $(ARGS)

manual: dist/manual/index.html ## build docs/ as a site with search into dist/manual/, which the daemon serves

package: build guest manual ## build the Debian package into build/package/; NODE_DIR=DIR ships that Node
	@scripts/setup.sh package
	@packaging/build.sh

iso: packages-iso package ## build the installer for USB and PXE into build/installer/; needs root
	@packaging/installer/iso.sh

apt-repository: packages-apt-repository $(if $(DEB),,package) ## add the package to a signed apt repository; KEY=GPG-KEY, DIR=build/apt, DEB=FILE
	@packaging/apt-repository.sh "$(KEY)" "$(or $(DIR),build/apt)" "$(or $(DEB),build/package/holdfast.deb)"

check: node_modules/.stamp ## the part of `make test` that needs no root: static checks and tests on virtual time
	@$(NODE) scripts/test.ts check $(ARGS)

test: $(if $(SUITE),test-$(SUITE),node_modules/.stamp) ## static checks, the core, the scenarios and a real failover; SUITE=mixed, or `make test-mixed`, runs that suite instead
	@$(if $(SUITE),:,$(NODE) scripts/test.ts test $(ARGS))

test-rest: node_modules/.stamp ## the tests that .ci/run adds to `make test`
	@$(NODE) scripts/test.ts rest $(ARGS)

list-tests: node_modules/.stamp ## list the files of `make test`; TIER=rest, TIER=long
	@$(NODE) scripts/list-tests.ts $(or $(TIER),test)

bench: bench-$(or $(SUITE),NAME) ## run a benchmark: SUITE=storage, or `make bench-storage`; its options go in ARGS

lint: node_modules/.stamp ## the static checks: format, lint, types, import rules, unused code
	@$(NODE) scripts/test.ts lint

format: node_modules/.stamp ## format the code and sort the imports
	@$(NODE) node_modules/@biomejs/biome/bin/biome check --write .

golden: node_modules/.stamp ## rewrite the golden logs in scenarios/; read the diff before you commit it
	@UPDATE_GOLDEN=1 $(NODE) $(VITEST) --project virtual test/virtual/simulator/scenarios.test.ts $(ARGS)

examples: node_modules/.stamp ## rewrite the output of the manual's examples; read the diff before you commit it
	@UPDATE_GOLDEN=1 $(NODE) $(VITEST) --project 'machine*' $(or $(ARGS),test/machine/manual)

reference: node_modules/.stamp ## generate docs/reference from the code
	@$(NODE) --no-warnings scripts/reference.ts

screenshots: test-screenshots ## picture and check every page of the web UI, in build/screenshots, and renew the README's pictures
	@cp build/screenshots/overview.png build/screenshots/timeline.png docs/images

clean: ## remove dist/ and build/
	rm -rf dist build coverage

release-check: node_modules/.stamp ## the gate of a release: what guards data and upgrades; ARGS="s3 ceph", ARGS=--table
	@$(NODE) scripts/release-check.ts $(ARGS)

rotation: node_modules/.stamp ## the other suites and searches, the oldest pass first; MINUTES=120, ARGS="kvm lab", ARGS=--table
	@$(NODE) scripts/rotation.ts $(if $(MINUTES),--minutes=$(MINUTES)) $(ARGS)

test-affected: node_modules/.stamp ## run the longer suites that a change touches; BASE=COMMIT, ARGS=--list
	@$(NODE) scripts/test-affected.ts $(ARGS) $(BASE)

# Searches for bugs

explore: build ## random faults on virtual time; SEEDS=100000, ARGS="--minutes 60 --from 5000"
	@bin/holdfast sim explore --seeds $(or $(SEEDS),1000) $(ARGS)

failure-matrix: node_modules/.stamp ## each pair of failures in four layouts, for the manual's table; ARGS="--only on two-rooms", ARGS=--check
	@$(NODE) --max-semi-space-size=64 scripts/failure-matrix.ts $(ARGS)
	@$(if $(filter --check,$(ARGS)),:,$(MAKE) --no-print-directory reference)

fuzz: node_modules/.stamp ## mutated input for the parsers; RUNS=100000 for each, SEED=7
	@FUZZ_RUNS=$(or $(RUNS),30000) FUZZ_SEED=$(or $(SEED),$$(date +%s)) $(SANDBOX) $(NODE) $(VITEST) --project machine test/machine/fuzz $(ARGS)

soak: packages-test build guest ## random faults on real daemons, for hours; HOURS=0.1 SEED=7
	@$(NODE) scripts/soak.ts $(if $(HOURS),--hours $(HOURS)) $(if $(SEED),--seed $(SEED)) $(ARGS)

planted-bugs: packages-test build guest ## check that the tests find each planted bug; ARGS="voter margin" selects by name
	@$(SANDBOX) $(NODE) scripts/planted-bugs.ts $(ARGS)

# Suites. scripts/tiers/table.ts says what each needs and runs. ARGS goes to Vitest.

# Order-only, because the pattern also matches source files whose names begin with `test-`.
test-%: | node_modules/.stamp
	@$(NODE) scripts/run-suite.ts $* $(ARGS)

crash-test: test-crash

# Each QEMU is tested in a Debian root that has it. QEMUS=10.0.2 runs only one; `make test-installed-qemu` needs no root.
QEMUS := 7.2 10.0.2 10.0
root-of-qemu = $(if $(filter 7.2,$1),bookworm,$(if $(filter 10.0.2,$1),bookworm-backports,trixie))
test-qemu: $(QEMUS:%=test-qemu-%)
test-qemu-%:
	@QEMU_VERSION=$* scripts/debian-root.sh $(call root-of-qemu,$*) make --no-print-directory test-installed-qemu ARGS="$(ARGS)"
test-installed-qemu: node_modules/.stamp
	@$(NODE) scripts/run-suite.ts qemu $(ARGS)

# The suite for Ceph on Debian 13's releases of Ceph and QEMU.
test-ceph-trixie:
	@scripts/debian-root.sh trixie make --no-print-directory test-ceph ARGS="$(ARGS)"

# What a new user does, on a Debian that has only git, make and Node. ALSO names further targets.
test-fresh-bookworm test-fresh-trixie: test-fresh-%:
	@scripts/debian-root.sh --fresh $* make --no-print-directory demo test $(ALSO) package

# PROGRAMS=tofu or PROGRAMS=terraform runs only one.
PROGRAMS := tofu terraform
test-terraform: node_modules/.stamp $(PROGRAMS)
	@for program in $(PROGRAMS); do echo "with $$program"; \
		TERRAFORM=$$program $(NODE) scripts/run-suite.ts terraform $(ARGS) || exit; done

# What CI leaves out: whole files, and the seeds and variants that it only samples.
LONG_FILES := $$($(NODE) scripts/list-tests.ts long)
test-long: test-long-virtual test-long-machine
test-long-virtual: node_modules/.stamp
	@SEEDS=$(or $(SEEDS),200) $(SANDBOX) $(NODE) $(VITEST) --project virtual $(or $(ARGS),$(LONG_FILES))
test-long-machine fuzz planted-bugs: export SLOWDOWN ?= 5
test-long-machine: packages-test build guest
	@SEEDS=20 SEED=$(or $(SEED),$(FROM),1) $(NODE) $(VITEST) --project machine routes.property.test
	@SEEDS=$(or $(SEEDS),500) $(NODE) $(VITEST) --project machine plans.property.test
	@SEEDS=1 $(SANDBOX) $(NODE) $(VITEST) --project 'machine*' --project e2e $(LONG_FILES)

# Benchmarks

$(BENCHMARKS:%=bench-%): bench-%: build
	@$(NETWORK) $(NODE) $(NODE_FLAGS) bench/$*.ts $(ARGS)

bench-%: export SLOWDOWN ?= 5
bench-api bench-clones bench-failover bench-neighbour bench-reads bench-sites bench-snapshots bench-stalls bench-standby bench-web: packages-test
bench-failover bench-live-restore bench-neighbour bench-resize bench-sites bench-snapshots bench-sparse bench-stalls bench-standby: guest
bench-live-restore: $(if $(filter debian,$(ARGS)),debian-image)
bench-storage: packages-bench $(if $(filter guest,$(ARGS)),guest)
ifneq ($(filter --s3,$(ARGS)),)
bench-backup: packages-bench minio
bench-backup: NETWORK := scripts/own-network.sh
endif
bench-backup: $(if $(filter --ratios,$(ARGS)),packages-bench)
bench-drain bench-firewall: packages-bench
bench-terraform: tofu
bench-firewall bench-reads bench-stalls bench-terraform: NETWORK := scripts/own-network.sh
bench-sim: NODE_FLAGS := --max-semi-space-size=64
# One thread, and whole collections only, whose time can be told from that of the daemons.
# Without the last flag, each 64 MiB of new buffers cause a collection of the whole heap.
bench-size: NODE_FLAGS := --max-semi-space-size=64 --max-old-space-size=11000 --single-threaded-gc --no-incremental-marking \
	--external-memory-accounted-in-global-limit

bench-%:
	$(error SUITE must be one of: $(BENCHMARKS))

# What the targets above need

# The clean Debian 12 and 13 into which `make test-package` installs the package.
package-root: package
	@scripts/setup.sh test-package
	@test/suites/package/support/debian-root.sh bookworm
	@test/suites/package/support/debian-root.sh trixie

ansible-root: package packages-test-package
	@test/suites/package/support/debian-root.sh bookworm

kvm-root: packages-kvm package
	@test/suites/kvm/debian-root.sh

shared-disks-root: packages-debian
	@test/suites/shared-disks/debian-root.sh

# For a suite in a network namespace, where npm has no route.
build/releases/%: | node_modules/.stamp
	@$(NODE) -e "await (await import('./test/e2e/support/releases.ts')).buildRelease('$*')"

build/file-disks/built: test/suites/files/disks.sh | packages-files
	@$< $(@D)

build/card-names/%/disk.raw: test/suites/card-names/guest.sh | packages-debian
	@$< $* $(@D)

build/vmware-guest/system.vmdk: test/suites/convert/guest.sh | packages-convert debian-image
	@$< $(@D)

packages:
	@scripts/setup.sh demo

packages-%:
	@scripts/setup.sh $*

node_modules/.stamp: package-lock.json
	@echo 'installing npm packages'
	@npm ci --loglevel=error --no-update-notifier
	@touch $@

# Apart from the others, so that only the manual's site needs them.
manual/node_modules/.stamp: manual/package-lock.json
	@echo "installing the manual's npm packages"
	@cd manual && npm ci --loglevel=error --no-update-notifier
	@touch $@

minio:
	@scripts/conda-program.sh minio minio-server

tofu:
	@scripts/conda-program.sh tofu opentofu

terraform:
	@scripts/conda-program.sh terraform terraform

dist/.built: $(SOURCES) src/platform/disk/block-crc.c src/platform/fatal-signals.c src/platform/entry-points.json tsconfig.json scripts/bundle.mjs bin/cache.mjs node_modules/.stamp | packages
	@$(NODE) scripts/bundle.mjs
	@touch $@

# The rehearsal bundles the core.
dist/web/index.html: $(shell find web -type f) $(SOURCES) scripts/build-web.mjs node_modules/.stamp
	@$(NODE) scripts/build-web.mjs

# With the folders, whose times change when a page is removed.
dist/manual/index.html: $(shell find docs) $(wildcard manual/*.* manual/browser/*) src/model/version.ts web/public/favicon.svg node_modules/.stamp manual/node_modules/.stamp
	@$(NODE) manual/build.ts

dist/qemu/guard: $(wildcard native/guard/* native/launcher/*)
dist/process-guest/process-guest: $(wildcard native/process-guest/* guest/counter.*)
# Renamed into place, because the old binary may be running.
dist/qemu/guard dist/process-guest/process-guest: | packages
	@mkdir -p $(@D)
	@gcc -O2 -Wall -Wextra -Werror -pthread -o $@.$$$$ $(filter %.c,$^) && mv $@.$$$$ $@

guest: build/guest/VERSION ## build the test guest from Debian's kernel and guest/*.c
build/guest/VERSION: $(wildcard guest/*.[ch]) guest/build.sh guest/cpio.mjs | packages
	@guest/build.sh

debian-image: build/debian/debian.qcow2 ## build a Debian server image from Debian's packages; needs root or sudo
build/debian/debian.qcow2: $(shell find guest/debian) | packages-debian
	@guest/debian/build.sh
build/debian-postgres/debian.qcow2: $(shell find guest/debian) | packages-debian
	@guest/debian/build.sh postgres
build/debian-nfs/debian.qcow2: $(shell find guest/debian) | packages-debian packages-apt-repository
	@guest/debian/build.sh nfs

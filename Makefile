# `make help` lists the targets. Each does its own set-up, on a Debian machine with git, make and Node.
# All output goes to dist/ (the program), build/ (guest images and tools) and node_modules/.

NODE := node
# A Node that loads TypeScript.
TS_NODE := scripts/node.sh
VITEST := node_modules/vitest/vitest.mjs run
# Removes the processes, mounts and temporary files of a test run, however it ends.
SANDBOX := $(NODE) scripts/sandbox.mjs
SOURCES := $(shell find src -name '*.ts' -not -name '*.test.ts')

.PHONY: reference build help setup demo check test lint test-unit test-e2e test-debian test-package test-kvm test-long golden planted-bugs
.PHONY: bench-sim bench-storage bench-failover bench-import soak explore crash-test test-backup test-mixed test-migration test-ceph test-monitoring format clean
.PHONY: packages packages-debian packages-test node24 guest debian-image package package-root
.PHONY: bench-backup bench-resize bench-neighbour bench-snapshots bench-api bench-web screenshots
.DELETE_ON_ERROR:

build: dist/.built dist/web/index.html dist/qemu/guard dist/process-guest/process-guest ## compile the program into dist/

help: ## list the targets
	@sed -n 's/^\([a-z0-9-]*\):.* ## /\1|/p' Makefile | awk -F'|' '{ printf "  %-15s %s\n", $$1, $$2 }'

setup: packages-test node_modules/.stamp node24 ## install the Debian and npm packages, and Node 24 if micromamba is there

demo: packages build guest $(if $(filter --debian,$(ARGS)),debian-image) ## show a failover with real daemons and guests; ARGS="--hosts 3 --vms 2", ARGS=--debian, ARGS=--ceph
	@$(if $(filter --ceph,$(ARGS)),scripts/setup.sh ceph)
	@bin/holdfast demo $(ARGS)

package: node24 build guest ## build the Debian package into build/package/; NODE_DIR=DIR ships that Node
	@scripts/setup.sh package
	@packaging/build.sh

check: ## the everyday suite: static checks and most tests on virtual time
	@$(NODE) scripts/test.mjs check

test: ## the whole suite: also the tests on real sockets, daemons and guests
	@$(NODE) scripts/test.mjs test

lint: ## the static checks: format, lint, types, import rules, unused code
	@$(NODE) scripts/test.mjs lint

test-unit: packages-test node24 build guest ## unit tests; ARGS=src/storage
	@$(SANDBOX) $(TS_NODE) $(VITEST) --project virtual --project 'machine*' $(ARGS)

test-e2e: packages-test build guest ## end-to-end tests, without Debian guests; ARGS=demo
	@$(SANDBOX) $(NODE) $(VITEST) --project e2e --exclude='test/e2e/debian*' --exclude=test/e2e/backup.test.ts \
		$(if $(wildcard build/node24/bin/node),,--exclude=test/e2e/older-node.test.ts) $(ARGS)

test-debian: packages-test build guest debian-image ## end-to-end tests with Debian guests; `make test` has only ARGS=e2e/backup
	@$(SANDBOX) $(NODE) $(VITEST) --project e2e --maxWorkers=1 $(or $(ARGS),test/e2e/debian test/e2e/backup.test.ts)

test-package: packages-test build guest $(if $(filter npm% checkout%,$(ARGS)),,package-root) ## install the packages and use them; not part of `make test`; ARGS=npm
	@$(SANDBOX) $(NODE) $(VITEST) --project 'package*' --maxWorkers=1 $(ARGS)

test-kvm: packages-debian package ## the package on KVM, in a machine that is emulated if need be; not part of `make test`
	@test/suites/kvm/debian-root.sh
	@$(SANDBOX) $(NODE) $(VITEST) --project kvm --bail 1 --reporter verbose

test-long: node24 node_modules/.stamp ## property tests with more seeds, and every strategy on every patent scenario
	@SEEDS=200 COMPARE=all $(TS_NODE) $(VITEST) --project virtual .property.test registers.test compare.test
	@SEEDS=20 $(TS_NODE) $(VITEST) --project machine routes.property.test

golden: node24 node_modules/.stamp ## rewrite the golden logs in scenarios/; read the diff before you commit it
	@UPDATE_GOLDEN=1 $(TS_NODE) $(VITEST) --project virtual test/virtual/simulator/scenarios.test.ts $(ARGS)

planted-bugs: packages-test node24 build guest ## check that the tests find each planted bug; ARGS="voter margin" selects by name
	@$(SANDBOX) $(TS_NODE) scripts/planted-bugs.mjs $(ARGS)

bench-sim: build ## measure the speed of the simulator; ARGS="small" for the quick half
	@$(NODE) --max-semi-space-size=64 bench/sim-speed.mjs $(ARGS)

bench-storage: build $(if $(filter guest,$(ARGS)),guest) ## compare the object store with etcd, qemu-nbd, nbdkit and Ceph; ARGS="set disk --repetitions 9"
	@scripts/setup.sh bench
	@$(NODE) bench/storage.mjs $(ARGS)

bench-failover: packages-test build guest ## measure VM downtime when hosts and networks fail; ARGS="crash --failures 10 --qemu"
	@$(NODE) bench/failover.mjs $(ARGS)

bench-import: packages build ## compare an import with qemu-img into a served disk; ARGS="--sizes 256,1024"
	@$(NODE) bench/import.mjs $(ARGS)

bench-backup: packages build ## compare backups with qemu-img convert -c; ARGS="--sizes 1024,4096 --encrypt"
	@$(NODE) bench/backup.mjs $(ARGS)

bench-resize: packages build guest ## measure how long an empty 1 TiB disk takes to grow to 2 TiB
	@$(NODE) bench/resize.mjs $(ARGS)

bench-neighbour: packages-test build guest ## measure a guest's disk latency beside a greedy one, with and without a limit
	@$(NODE) bench/neighbour.mjs $(ARGS)

bench-snapshots: packages-test build guest ## measure the pause of a snapshot, and what three cost in IOPS and failover time
	@$(NODE) bench/snapshots.mjs $(ARGS)

bench-api: packages-test build ## measure how much API clients delay heartbeats; ARGS="--streams 1000 --rate 200"
	@$(NODE) bench/api.mjs $(ARGS)

bench-web: packages-test node24 build ## measure the frame times of the web UI's list with 10,000 VMs
	@$(TS_NODE) --no-warnings bench/vm-list.mjs

screenshots: packages-test build guest ## take the README's pictures in the browser test; all are in build/screenshots
	@SCREENSHOTS=$(CURDIR)/build/screenshots $(SANDBOX) $(NODE) $(VITEST) --project e2e test/e2e/web-ui.test.ts
	@cp build/screenshots/overview.png build/screenshots/timeline.png docs/images

HOURS := 2
soak: packages-test build guest ## random faults on real daemons, for hours; HOURS=0.1 SEED=7
	@$(NODE) scripts/soak.mjs --hours $(HOURS) $(if $(SEED),--seed $(SEED)) $(ARGS)

SEEDS := 1000
explore: build ## random faults on virtual time; SEEDS=100000, ARGS="--minutes 60 --from 5000"
	@bin/holdfast sim explore --seeds $(SEEDS) $(ARGS)

ROUNDS := 200
crash-test: packages-test build ## kill real daemons under load and check for lost data; ROUNDS=200 SEED=7 HOSTS=4
	@ROUNDS=$(ROUNDS) $(SANDBOX) $(NODE) $(VITEST) --project crash --disable-console-intercept

test-backup: packages-test build guest ## kill the worker and the daemon during backups of a QEMU guest
	@$(SANDBOX) $(NODE) $(VITEST) --project backup $(ARGS)

OPERATIONS := 300
test-mixed: packages-test build guest ## random operations and faults on a writing QEMU guest; OPERATIONS=300 SEED=7
	@OPERATIONS=$(OPERATIONS) $(SANDBOX) $(NODE) $(VITEST) --project mixed --disable-console-intercept

test-migration: packages-test build guest ## each fault at each step of a live migration, on real daemons; ARGS="-t storage"
	@$(SANDBOX) $(NODE) $(VITEST) --project migration --disable-console-intercept $(ARGS)

test-ceph: packages-test node24 build guest ## faults of a real Ceph, and QEMU guests that migrate on it
	@$(SANDBOX) $(TS_NODE) $(VITEST) --project ceph $(ARGS)

test-monitoring: packages-test build guest ## Prometheus scrapes three real daemons, and alerts when one dies
	@$(SANDBOX) $(NODE) $(VITEST) --project monitoring

reference: node_modules/.stamp node24 ## generate docs/reference from the code
	@$(TS_NODE) --no-warnings scripts/reference.mjs

format: node_modules/.stamp ## format the code and sort the imports
	@$(NODE) node_modules/@biomejs/biome/bin/biome check --write .

clean: ## remove dist/ and build/
	rm -rf dist build coverage

# The clean Debian 12 and 13 into which `make test-package` installs the package.
package-root: package
	@scripts/setup.sh test-package
	@test/suites/package/support/debian-root.sh bookworm
	@test/suites/package/support/debian-root.sh trixie

packages:
	@scripts/setup.sh demo

packages-debian:
	@scripts/setup.sh debian

packages-test:
	@scripts/setup.sh test

node_modules/.stamp: package-lock.json
	@echo 'installing npm packages'
	@npm ci --loglevel=error --no-update-notifier
	@touch $@

# Not an npm package: one that installs a program called `node` would replace the machine's in every npm script.
node24:
	@scripts/node24.sh

dist/.built: $(SOURCES) src/platform/disk/block-crc.c tsconfig.json tsconfig.build.json scripts/bundle.mjs bin/cache.mjs node_modules/.stamp | packages
	@npm run --silent compile
	@touch $@

# The simulator page bundles the core and the scenarios.
dist/web/index.html: $(shell find web scenarios -type f -not -name '*.log') $(SOURCES) scripts/build-web.mjs node_modules/.stamp
	@$(NODE) scripts/build-web.mjs

# Renamed into place, because the old binary may be running.
# src/qemu/guard must hold no TypeScript: it would be compiled into a directory at this path.
dist/qemu/guard: src/qemu/guard/guard.c $(wildcard src/qemu/guard/*.h) | packages
	@mkdir -p $(@D)
	@gcc -O2 -Wall -Wextra -Werror -o $@.new $<
	@mv $@.new $@

dist/process-guest/process-guest: src/process-guest/guest.c $(wildcard src/process-guest/*.h) guest/counter.h | packages
	@mkdir -p $(@D)
	@gcc -O2 -Wall -Wextra -Werror -pthread -o $@.new $<
	@mv $@.new $@

guest: build/guest/VERSION ## build the test guest from Debian's kernel and guest/init.c
build/guest/VERSION: $(wildcard guest/*.[ch]) guest/build.sh guest/cpio.mjs | packages
	@guest/build.sh

debian-image: build/debian/debian.qcow2 ## build a Debian server image from Debian's packages; needs root or sudo
build/debian/debian.qcow2: $(shell find guest/debian) | packages-debian
	@guest/debian/build.sh

// Sorts the unit tests into groups, for vitest.config.ts, scripts/test.mjs and the import rules.

/** Tests that install the packages. Only `make test-package` runs them. */
export const packageTests = 'test/package/';

/** Folders whose tests use the real machine: sockets, files, processes, the clock. All other unit tests run on virtual
 * time, so load slows them down but cannot change their result; `.dependency-cruiser.mjs` enforces that. */
export const machineTests = [
  'src/api/',
  'test/cli/',
  'test/lab/',
  'test/nbd/',
  'test/platform/',
  'test/process-guest/',
  'test/qemu/',
  packageTests,
];

/** Tests on virtual time that `make check` leaves to `make test`: the property tests, and the files that take more
 * than about 7 CPU seconds, except for the scenarios. */
export const slowVirtualTests = [
  '{src,test}/**/*.property.test.ts',
  'src/storage/journal/journal.test.ts',
  'src/storage/register/registers.test.ts',
  'src/storage/journal/full-device.test.ts',
  'test/cluster/devices/scrub-with-hung-device.test.ts',
  'test/cluster/devices/slow-write-errors.test.ts',
  'test/cluster/policy/namespace-voters.test.ts',
  'test/cluster/policy/thick-replica-across-restart.test.ts',
  'test/cluster/repair/concurrent-repairs.test.ts',
  'test/cluster/repair/repair.test.ts',
  'test/cluster/repair/unstartable-vm.test.ts',
  'test/cluster/vm/lost-optional-disk.test.ts',
  'test/cluster/vm-removal/device-errors.test.ts',
  'test/simulator/compare.test.ts',
  'test/storage/disk/slow-write-errors.test.ts',
];

/** Unit tests that also run on the machine's own Node if that is older than 24, because they depend on its version: on
 * its file, socket and TLS calls. */
export const olderNodeSample = [
  'test/platform/disk.test.ts',
  'test/platform/streams.test.ts',
  'test/platform/tls-transport.test.ts',
];

/** End-to-end tests that run on the older Node instead of Node 24. */
export const olderNodeEndToEnd = ['test/e2e/cluster.test.ts', 'test/e2e/older-node.test.ts'];

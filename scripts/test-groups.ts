// Sorts the unit tests into groups, for vitest.config.ts, scripts/test.ts and the import rules.

/** Tests that install the packages. Only `make test-package` runs them. */
export const packageTests = 'test/suites/package/';

/** Folders whose tests use the real machine: sockets, files, processes, the clock. All other unit tests run on virtual
 * time, so load slows them down but cannot change their result; `.dependency-cruiser.mjs` enforces that. */
export const machineTests = ['src/api/', 'test/machine/', packageTests];

/** Tests on virtual time that `make check` leaves to `make test`: the property tests, the folders whose tests
 * simulate minutes of repair, and the files that take more than about 7 CPU seconds, except for the scenarios. */
export const slowVirtualTests = [
  '{src,test}/**/*.property.test.ts',
  'src/storage/register/registers.test.ts',
  'test/virtual/cluster/{devices,policy,repair}/*.test.ts',
  'test/virtual/cluster/snapshots/interrupted.test.ts',
];

// Sorts the unit tests into groups, for vitest.config.ts, the tiers and the import rules.

/** Tests that install the packages. Only `make test-package` runs them. */
export const packageTests = 'test/suites/package/';

/** Folders whose tests use the real machine: sockets, files, processes, the clock. All other unit tests run on virtual
 * time, so load slows them down but cannot change their result; `.dependency-cruiser.mjs` enforces that. */
export const machineTests = ['src/api/', 'test/machine/', packageTests];

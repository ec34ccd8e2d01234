// The groups of tests. Use the make targets (`make help`): they build what the tests need, and clean up afterwards.
//
// virtual  Unit tests on virtual time.
// machine  Unit tests that use real sockets, files and processes.
//          Those that mock a module or change the process get a worker each, in the group machine-mocks.
//          So does the test of age, in the group machine-heap.
// unit     Both of these through Vite's transform, for editors. Virtual time is much slower this way.
// e2e      Real daemons, guests and clients, against the output of `make build guest`.
// package  Installs the Debian package and the npm package, and uses them. package-trixie repeats some on Debian 13.
//
// Each other folder of test/suites/ gets a project from its row in scripts/tiers/table.ts.

import { readdirSync, readFileSync } from 'node:fs';
import { defineConfig } from 'vitest/config';
import { ClosingLine } from './scripts/closing-line.ts';
import { CpuTimes } from './scripts/cpu-times.ts';
import { LongestFirst } from './scripts/longest-first.ts';
import { Progress } from './scripts/progress.ts';
import { machineTests, packageTests } from './scripts/test-groups.ts';
import { suites } from './scripts/tiers/table.ts';
import { simulationFlags } from './src/platform/simulation-flags.ts';
import { patienceMs } from './test/machine/patience.ts';

const MINUTE_MS = 60_000;
/** Longer than a single wait, whose failure says more than a test's timeout does. */
const patient = { testTimeout: 1.5 * patienceMs, hookTimeout: 1.5 * patienceMs };
const unitTests = ['{src,test,web}/**/*.test.ts', '!test/e2e/**', `!${packageTests}**`];
const cpuTime = 'test/support/cpu-time.ts';
const setupFiles = [cpuTime, 'test/support/setup.ts'];

/** They take snapshots of the heap, which must not hold what other files have left. */
const heapTests = 'test/machine/age/';
const machineFiles = machineTests
  .filter((folder) => folder !== packageTests)
  .flatMap((folder) =>
    readdirSync(folder, { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.test.ts'))
      .map((name) => folder + name)
      .filter((file) => !file.startsWith(heapTests)),
  );
const needsIsolation = (file: string): boolean =>
  /vi\.(mock|doMock|stubGlobal)\(|koffi|useSegment|prlimit|umask|process\.(chdir|env\S* =)/.test(
    readFileSync(file, 'utf8'),
  );

const withoutVite = { viteModuleRunner: false, nodeLoader: false };

const suiteProjects = suites.flatMap(
  ({ name, limitMinutes, maxConcurrency, hasSetUp, bypassesVite }) => {
    if (limitMinutes === undefined) return [];
    const test = {
      name,
      include: [`test/suites/${name}/*.run.ts`],
      ...(limitMinutes.test && { testTimeout: limitMinutes.test * MINUTE_MS }),
      ...(limitMinutes.hook && { hookTimeout: limitMinutes.hook * MINUTE_MS }),
      ...(maxConcurrency && { maxConcurrency }),
      ...(hasSetUp && { setupFiles }),
      ...(bypassesVite && { experimental: withoutVite }),
    };
    return [{ test }];
  },
);

const reporter = process.env['REPORTER'] ?? 'default';
const mainReporters = reporter === 'progress' ? ['minimal', new Progress()] : [reporter];

export default defineConfig({
  test: {
    teardownTimeout: MINUTE_MS,
    maxConcurrency: 2,
    maxWorkers: 2,
    sequence: { sequencer: LongestFirst },
    // `--reporter` would replace all of them, and `make release-check` reads the closing line.
    reporters: [...mainReporters, new CpuTimes(), new ClosingLine()],
    projects: [
      {
        test: {
          name: 'virtual',
          include: [...unitTests, ...machineTests.map((folder) => `!${folder}**`)],
          // Node runs the TypeScript itself. Vite's transform turns every use of an import into a getter call.
          experimental: withoutVite,
          // The next file in a worker finds its modules loaded and optimised.
          isolate: false,
          execArgv: simulationFlags,
          setupFiles: [cpuTime],
          // Nothing here waits for real time, and `make test` lets these tests starve while the others need the CPUs.
          // So they have no limit of their own, and that of the whole step ends an endless loop.
          testTimeout: 0,
          hookTimeout: 0,
        },
      },
      {
        test: {
          name: 'machine',
          include: machineFiles.filter((file) => !needsIsolation(file)),
          experimental: withoutVite,
          isolate: false,
          execArgv: simulationFlags,
          setupFiles,
          ...patient,
        },
      },
      {
        test: {
          name: 'machine-mocks',
          include: machineFiles.filter(needsIsolation),
          setupFiles,
          ...patient,
        },
      },
      {
        test: {
          name: 'machine-heap',
          include: [`${heapTests}*.test.ts`],
          experimental: withoutVite,
          execArgv: simulationFlags,
          setupFiles: [cpuTime],
          testTimeout: 0,
        },
      },
      {
        test: {
          name: 'unit',
          include: unitTests,
          setupFiles,
          ...patient,
        },
      },
      {
        test: {
          name: 'e2e',
          include: ['test/e2e/**/*.test.ts'],
          setupFiles: [cpuTime],
          testTimeout: 3 * patienceMs,
          hookTimeout: 3 * patienceMs,
        },
      },
      {
        test: {
          name: 'package',
          include: [`${packageTests}**/*.test.ts`],
          testTimeout: 15 * MINUTE_MS,
          hookTimeout: 15 * MINUTE_MS,
        },
      },
      {
        test: {
          name: 'package-trixie',
          include: [`${packageTests}deb-{boot,cluster}.test.ts`],
          env: { DEBIAN_RELEASE: 'trixie' },
          testTimeout: 15 * MINUTE_MS,
          hookTimeout: 15 * MINUTE_MS,
        },
      },
      ...suiteProjects,
    ],
  },
});

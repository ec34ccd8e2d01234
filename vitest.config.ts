// The groups of tests. Use the make targets (`make help`): they let Node load TypeScript, and clean up afterwards.
//
// virtual  Unit tests on virtual time. Needs scripts/node.sh.
// machine  Unit tests that use real sockets, files and processes. Needs scripts/node.sh.
//          Those that mock a module or change the process get a worker each, in the group machine-mocks.
// unit     Both of these without scripts/node.sh, for editors and spot checks. Virtual time is much slower this way.
// e2e      Real daemons, guests and clients, against the output of `make build guest`.
// package  Installs the Debian package and the npm package, and uses them. package-trixie repeats some on Debian 13.
// kvm      The Debian package on KVM, for `make test-kvm`.
// installer  Blank emulated machines that boot the installer, for `make test-installer`.
// crash    The long kill -9 loop of `make crash-test`.
// damage   Damaged files under real daemons, for `make test-damage`.
// migration  The faults of `make test-migration`.
// upgrade  Upgrades from the releases before the last, for `make test-upgrade`.
// backup   The faults of `make test-backup`.
// s3       Backups to a real S3 server, for `make test-s3`.
// files    Files from a backup with libguestfs, for `make test-files`.
// convert  A VMware guest under virt-v2v, for `make test-convert`.
// checks   Service checks of real guests, for `make test-checks`.
// qemu     Operations under a writing guest on the installed QEMU, for `make test-qemu`.
// mixed    The random sequences of `make test-mixed`.
// teams    The cluster address, with a browser, for `make test-teams`.
// ldap     Logins against Samba and OpenLDAP, for `make test-ldap`.
// terraform  The provider under OpenTofu and Terraform, for `make test-terraform`.
// ansible  The inventory and the role under ansible-core, for `make test-ansible`.
// lab      The lab and the built-in guest themselves, for `make test-lab`.
// drill    Drills against their rehearsals, for `make test-drill`.
// ceph     Faults of a real Ceph, for `make test-ceph`.
// postgres  A database through a rolling update and a failover, for `make test-postgres`.
// screenshots  Every page of the web UI in a browser, for `make screenshots`.
// monitoring  Prometheus and real daemons, for `make test-monitoring`.

import { readdirSync, readFileSync } from 'node:fs';
import { defineConfig } from 'vitest/config';
import { ClosingLine } from './scripts/closing-line.ts';
import { CpuTimes } from './scripts/cpu-times.ts';
import { LongestFirst } from './scripts/longest-first.ts';
import { machineTests, packageTests } from './scripts/test-groups.ts';
import { simulationFlags } from './src/platform/simulation-flags.ts';

const MINUTE_MS = 60_000;
/** The limits of `make test` only end a hang, so a slow machine must not reach them. */
const patient = { testTimeout: 10 * MINUTE_MS, hookTimeout: 10 * MINUTE_MS };
const unitTests = ['{src,test,web}/**/*.test.ts', '!test/e2e/**', `!${packageTests}**`];
const cpuTime = 'test/support/cpu-time.ts';
const setupFiles = [cpuTime, 'test/support/setup.ts'];

const machineFiles = machineTests
  .filter((folder) => folder !== packageTests)
  .flatMap((folder) =>
    readdirSync(folder, { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.test.ts'))
      .map((name) => folder + name),
  );
const needsIsolation = (file: string): boolean =>
  /vi\.(mock|doMock|stubGlobal)\(|koffi|useSegment|prlimit|umask|process\.(chdir|env\S* =)/.test(
    readFileSync(file, 'utf8'),
  );

export default defineConfig({
  test: {
    teardownTimeout: MINUTE_MS,
    maxConcurrency: 2,
    maxWorkers: 2,
    sequence: { sequencer: LongestFirst },
    // `--reporter` would replace all three, and `make release-check` reads the closing line.
    reporters: [process.env['REPORTER'] ?? 'default', new CpuTimes(), new ClosingLine()],
    projects: [
      {
        test: {
          name: 'virtual',
          include: [...unitTests, ...machineTests.map((folder) => `!${folder}**`)],
          // Node runs the TypeScript itself. Vite's transform turns every use of an import into a getter call.
          experimental: { viteModuleRunner: false, nodeLoader: false },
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
          experimental: { viteModuleRunner: false, nodeLoader: false },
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
          ...patient,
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
      {
        test: {
          name: 'monitoring',
          include: ['test/suites/monitoring/*.run.ts'],
          testTimeout: 5 * MINUTE_MS,
          hookTimeout: 5 * MINUTE_MS,
        },
      },
      {
        test: {
          name: 'ceph',
          include: ['test/suites/ceph/*.run.ts'],
          testTimeout: 5 * MINUTE_MS,
          hookTimeout: 2 * MINUTE_MS,
        },
      },
      {
        test: {
          name: 'backup',
          include: ['test/suites/backup/*.run.ts'],
          testTimeout: 10 * MINUTE_MS,
        },
      },
      {
        test: {
          name: 's3',
          include: ['test/suites/s3/*.run.ts'],
          setupFiles,
          testTimeout: 15 * MINUTE_MS,
          hookTimeout: 2 * MINUTE_MS,
        },
      },
      {
        test: {
          name: 'convert',
          include: ['test/suites/convert/*.run.ts'],
          testTimeout: 60 * MINUTE_MS,
          hookTimeout: 10 * MINUTE_MS,
        },
      },
      {
        test: {
          name: 'files',
          include: ['test/suites/files/*.run.ts'],
          testTimeout: 10 * MINUTE_MS,
          hookTimeout: 5 * MINUTE_MS,
        },
      },
      {
        test: {
          name: 'checks',
          include: ['test/suites/checks/*.run.ts'],
          testTimeout: 10 * MINUTE_MS,
          hookTimeout: 2 * MINUTE_MS,
        },
      },
      {
        test: {
          name: 'postgres',
          include: ['test/suites/postgres/*.run.ts'],
          testTimeout: 60 * MINUTE_MS,
          hookTimeout: 2 * MINUTE_MS,
        },
      },
      {
        test: {
          name: 'screenshots',
          include: ['test/suites/screenshots/*.run.ts'],
          hookTimeout: 2 * MINUTE_MS,
        },
      },
      { test: { name: 'mixed', include: ['test/suites/mixed/*.run.ts'] } },
      {
        test: {
          name: 'kvm',
          include: ['test/suites/kvm/*.run.ts'],
          testTimeout: 20 * MINUTE_MS,
          hookTimeout: 2 * MINUTE_MS,
        },
      },
      {
        test: {
          name: 'installer',
          include: ['test/suites/installer/*.run.ts'],
          testTimeout: 90 * MINUTE_MS,
          hookTimeout: 5 * MINUTE_MS,
        },
      },
      {
        test: {
          name: 'lab',
          include: ['test/suites/lab/*.run.ts'],
          testTimeout: 5 * MINUTE_MS,
          hookTimeout: 2 * MINUTE_MS,
        },
      },
      {
        test: {
          name: 'drill',
          include: ['test/suites/drill/*.run.ts'],
          testTimeout: 10 * MINUTE_MS,
          hookTimeout: 2 * MINUTE_MS,
        },
      },
      {
        test: {
          name: 'teams',
          include: ['test/suites/teams/*.run.ts'],
          testTimeout: 10 * MINUTE_MS,
          hookTimeout: 2 * MINUTE_MS,
        },
      },
      {
        test: {
          name: 'terraform',
          include: ['test/suites/terraform/*.run.ts'],
          setupFiles,
          testTimeout: 15 * MINUTE_MS,
          hookTimeout: 10 * MINUTE_MS,
        },
      },
      {
        test: {
          name: 'ansible',
          include: ['test/suites/ansible/*.run.ts'],
          testTimeout: 15 * MINUTE_MS,
          hookTimeout: 10 * MINUTE_MS,
        },
      },
      {
        test: {
          name: 'upgrade',
          include: ['test/suites/upgrade/*.run.ts'],
          testTimeout: 5 * MINUTE_MS,
          hookTimeout: 2 * MINUTE_MS,
        },
      },
      {
        test: {
          name: 'qemu',
          include: ['test/suites/qemu/*.run.ts'],
          setupFiles,
          ...patient,
          testTimeout: 30 * MINUTE_MS,
        },
      },
      {
        test: {
          name: 'ldap',
          include: ['test/suites/ldap/*.run.ts'],
          experimental: { viteModuleRunner: false, nodeLoader: false },
          ...patient,
        },
      },
      { test: { name: 'damage', include: ['test/suites/damage/*.run.ts'], ...patient } },
      {
        test: {
          name: 'card-names',
          include: ['test/suites/card-names/*.run.ts'],
          testTimeout: 30 * MINUTE_MS,
          hookTimeout: 2 * MINUTE_MS,
        },
      },
      { test: { name: 'crash', include: ['test/suites/crash/*.run.ts'] } },
      {
        test: {
          name: 'migration',
          include: ['test/suites/migration/*.run.ts'],
          maxConcurrency: 3,
          hookTimeout: 2 * MINUTE_MS,
        },
      },
    ],
  },
});

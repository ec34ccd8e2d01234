// The table of tests: what each of the four tiers runs (docs/internals/testing.md). The Vitest projects, the targets
// `make test-NAME`, the gate and the rotation all follow from it. A new suite needs a row; a new test file does not.

import type { Entry, Suite } from './suite.ts';

/** The files of `make test`. They may use only the packages `quick` of scripts/setup.sh. */
export const firstTier = [
  /^(src|web)\//,
  /^test\/[^/]*$/,
  /^test\/virtual\/(storage|web|cluster\/lease)\//,
  /^test\/virtual\/simulator\/scenarios\./,
  /^test\/machine\/(manual|nbd|fuzz)\//,
  /^test\/e2e\/cluster\./,
  /^test\/e2e\/demo\./,
];

const debianFiles = ['test/e2e/debian', 'test/e2e/backup.test.ts'];
/** Beginnings of the test files that a suite below runs. CI runs all others, unless they are marked (see files.ts). */
export const filesOfSuites = ['test/suites/', ...debianFiles];

const under = (folder: string, ...names: string[]): string[] =>
  names.map((name) => `${folder}/${name}`);

const store = ['src/storage/', 'src/platform/disk/', 'src/model/storage/'];
const network = ['src/peer/', 'src/platform/net/'];
const core = [
  ...store,
  ...under('src', 'ha/', 'host/', 'manager/', 'model/', 'peer/', 'ports/', 'runner/'),
  ...under('src', 'scenario/', 'simulator/'),
];
const guests = ['src/qemu/', 'src/runner/', 'native/'];
const daemon = ['src/daemon/', 'src/platform/', 'src/host/'];
const backups = [
  'src/backup/',
  ...under('src/manager', 'recovery/backup/', 'vms/definition/'),
  ...under('src/manager/services', 'records/', 'repositories/'),
  'src/model/backup/',
  'src/runner/changes/',
  'src/runner/capture/',
  'src/runner/snapshots/freeze.ts',
  'src/qemu/capture/',
];
const hostNetworks = [
  'src/daemon/network/',
  'src/manager/cluster/host-network/',
  'src/model/network/',
];
const api = ['src/api/', 'src/schema/'];
const lab = ['src/lab/', 'src/process-guest/', 'native/process-guest/', 'guest/'];
const formats = under('src/model', 'feature-level.ts', 'features.ts', 'version.ts', 'record.ts');
const packaging = [
  'packaging/',
  'bin/',
  'package',
  'scripts/bundle.mjs',
  'src/daemon/',
  'src/cli/setup/',
];
const installer = [
  ...under('packaging', 'installer/', 'debian/'),
  ...under('src', 'installer/', 'cli/installer/', 'cli/setup/'),
  ...under('src/daemon', 'join/', 'network/kept-layout.ts', 'network/networkd-files.ts'),
];
const setUp = ['Makefile', ...under('scripts', 'setup.sh', 'debian-root.sh'), 'guest/', 'native/'];

export const usualNeeds = ['packages-test', 'build', 'guest'];
const also = (...targets: string[]): string[] => [...usualNeeds, ...targets];
const unlessSelected = (pattern: RegExp, target: string, args: readonly string[]): string[] =>
  args.some((arg) => pattern.test(arg)) ? [] : [target];

const oneWorker = '--maxWorkers=1';
const seeded = 'SEED={seed}';
const exploreFrom = 'ARGS=--from {seed} --out build/explored';

/** One file of a suite, so that an interruption loses less. */
function fileOf(
  suite: string,
  file: string,
  minutes: number,
  paths: readonly string[] = [],
): Entry {
  const name = suite === file ? suite : `${suite}-${file}`;
  return { name, variables: [`ARGS=${suite}/${file}.run`], minutes, paths };
}

const onDebian13 = (entry: Entry): Entry => ({
  ...entry,
  name: `${entry.name}-trixie`,
  variables: [...(entry.variables ?? []), 'DEBIAN=trixie'],
});

const variant = (name: string, minutes: number): Entry => ({
  name,
  target: `test-${name}`,
  minutes,
});

function search(target: string, minutes: number, ...variables: string[]): Entry {
  return { target, minutes, variables, hasNoTotal: true };
}

/** A row with neither `limitMinutes` nor `projects` has its recipe in the Makefile. The gate runs in this order. */
export const suites: readonly Suite[] = [
  { name: 'unit', projects: ['virtual', 'machine*'], options: [] },
  {
    name: 'e2e',
    projects: ['e2e'],
    options: debianFiles.map((path) => `--exclude=${path}*`),
    env: { SEEDS: '1' },
  },
  {
    name: 'fresh',
    paths: [...setUp, 'packaging/'],
    gate: [variant('fresh-trixie', 20)],
    rotation: [
      { ...variant('fresh-trixie', 35), variables: ['ALSO=test-rest'] },
      variant('fresh-bookworm', 20),
    ],
  },
  {
    name: 'qemu',
    needs: ['packages-qemu', 'build', 'guest'],
    limitMinutes: { test: 30, hook: 10 },
    hasSetUp: true,
    projects: ['qemu', 'machine*'],
    files: ['test/suites/qemu', 'test/machine/qemu'],
    env: { SEEDS: '1' },
    paths: [...guests, 'src/model/qemu/', 'src/storage/export/', 'test/machine/qemu/'],
    gate: [variant('qemu-10.0.2', 16)],
    rotation: [variant('qemu-7.2', 19), variant('qemu-10.0', 37)],
  },
  {
    name: 'upgrade',
    projects: ['e2e'],
    files: under('test/e2e', 'upgrade-from-release.test.ts', 'stored-releases.test.ts'),
    env: { SEEDS: '1' },
    paths: [
      ...formats,
      ...store,
      ...network,
      'src/host/settings/',
      'src/manager/context/upgrade/',
      'src/daemon/migrations/',
      'test/e2e/support/',
    ],
    gate: [{ minutes: 7 }],
  },
  {
    name: 'migration',
    limitMinutes: { hook: 2 },
    maxConcurrency: 3,
    paths: [
      ...guests,
      ...network,
      'src/ha/migration/',
      'src/storage/lock/',
      'src/manager/cluster/update/',
    ],
    gate: [{ minutes: 11 }],
  },
  {
    name: 'ceph',
    needs: ['packages-test-ceph', 'build', 'guest'],
    limitMinutes: { test: 5, hook: 2 },
    projects: ['ceph', 'e2e'],
    files: ['test/suites/ceph', 'test/e2e/ceph.test.ts'],
    env: { SEEDS: '1' },
    paths: [
      'src/platform/ceph/',
      ...under('src/manager', 'data/ceph/', 'vms/definition/', 'services/export/'),
      'src/lab/ceph/',
      ...guests,
    ],
    gate: [{ minutes: 12 }],
    rotation: [variant('ceph-trixie', 18)],
  },
  {
    name: 'backup',
    limitMinutes: { test: 10 },
    hasSetUp: true,
    paths: backups,
    gate: [{ minutes: 4 }],
  },
  {
    name: 's3',
    needs: also('minio', 'debian-image'),
    limitMinutes: { test: 15, hook: 2 },
    hasSetUp: true,
    hasOwnNetwork: true,
    paths: [...backups, 'src/platform/http/', 'src/manager/recovery/standby/'],
    gate: [{ minutes: 17 }],
  },
  {
    name: 'package',
    needs: (args) => also(...unlessSelected(/^(npm|checkout)/, 'package-root', args)),
    projects: ['package*'],
    options: [oneWorker],
    paths: [
      ...packaging,
      ...formats,
      ...hostNetworks,
      'src/manager/cluster/update/',
      'src/planning/',
    ],
    gate: [{ name: 'deb-last-release', variables: ['ARGS=deb-last-release'], minutes: 15 }],
    rotation: [{ minutes: 91 }],
  },
  {
    name: 'damage',
    limitMinutes: { test: 10, hook: 10 },
    paths: [...store, ...daemon, 'src/qemu/run-files.ts', 'src/qemu/guest/'],
    gate: [{ variables: ['CUTS=10', seeded], minutes: 20 }],
    rotation: [{ variables: ['CUTS=100', seeded], minutes: 37 }],
  },
  {
    name: 'crash',
    limitMinutes: {},
    paths: [...store, ...daemon],
    gate: [{ variables: ['ROUNDS=10', seeded], minutes: 3 }],
    rotation: [{ variables: ['ROUNDS=100', seeded], minutes: 29 }],
  },
  {
    name: 'mixed',
    limitMinutes: {},
    paths: [...guests, ...backups, 'src/manager/', 'src/model/operations/'],
    gate: [{ variables: ['OPERATIONS=25', seeded], minutes: 8 }],
    rotation: [{ variables: ['OPERATIONS=100', seeded], minutes: 32 }],
  },
  {
    name: 'explore',
    paths: core,
    gate: [search('explore', 12, 'SEEDS=150', exploreFrom)],
    rotation: [search('explore', 117, 'SEEDS=1500', exploreFrom)],
  },
  {
    name: 'beyond-policy',
    paths: [...store, 'src/simulator/'],
    rotation: [search('explore', 10, 'SEEDS=500', `${exploreFrom} --beyond-policy`)],
  },
  {
    name: 'differential',
    paths: [...store, 'src/simulator/'],
    rotation: [search('explore', 10, 'SEEDS=500', `${exploreFrom} --differential`)],
  },
  {
    name: 'daemon-faults',
    paths: ['src/host/', 'src/storage/lock/', 'src/ha/', 'src/runner/'],
    rotation: [search('explore', 10, 'SEEDS=500', `${exploreFrom} --daemon-faults`)],
  },
  {
    name: 'models',
    needs: ['packages-models'],
    limitMinutes: { test: 20 },
    paths: ['docs/internals/protocols/partial-replicas.md', 'docs/internals/protocols/ring.md'],
    rotation: [{ minutes: 7 }],
  },
  {
    name: 'failure-matrix',
    paths: [...store, 'src/ha/', 'src/manager/cluster/maintenance/', 'scripts/failure-matrix'],
    rotation: [search('failure-matrix', 20, 'ARGS=--check')],
  },
  {
    name: 'terraform',
    needs: also('build/releases/f99d5dc0'),
    limitMinutes: { test: 15, hook: 10 },
    hasSetUp: true,
    options: [],
    hasOwnNetwork: true,
    paths: [
      'src/terraform/',
      ...under('src/manager', 'apply/', 'vms/definition/'),
      'examples/terraform/',
      ...api,
    ],
    rotation: [{ minutes: 28 }],
  },
  {
    name: 'ansible',
    needs: (args) =>
      also(
        'packages-ansible',
        'debian-image',
        ...unlessSelected(/^inventory/, 'ansible-root', args),
      ),
    limitMinutes: { test: 15, hook: 10 },
    options: [oneWorker],
    paths: ['examples/ansible/', 'src/cli/inventory/', ...packaging],
    rotation: [{ minutes: 25 }],
  },
  {
    name: 'files',
    needs: also('packages-files', 'build/file-disks/built'),
    limitMinutes: { test: 10, hook: 5 },
    paths: ['src/backup/worker/browse/', 'src/cli/backup/', 'web/src/pages/backups/'],
    rotation: [{ minutes: 15 }],
  },
  {
    name: 'convert',
    needs: also('packages-convert', 'build/vmware-guest/system.vmdk'),
    limitMinutes: { test: 60, hook: 10 },
    paths: [
      ...under('src', 'daemon/convert/', 'backup/worker/browse/appliance.ts', 'export/'),
      ...under('src', 'qemu/firmware/', 'runner/snapshots/guest-conversion.ts'),
    ],
    rotation: [{ minutes: 45 }],
  },
  {
    name: 'import',
    limitMinutes: { test: 15, hook: 5 },
    options: [oneWorker],
    paths: [
      ...under('src', 'import/', 'cli/import/', 'cli/planning/', 'api/client/import.ts'),
      ...under(
        'src',
        'manager/services/vm/import.ts',
        'manager/vms/life-cycle/',
        'storage/objects/',
      ),
    ],
    rotation: [{ minutes: 5 }],
  },
  {
    name: 'checks',
    limitMinutes: { test: 10, hook: 2 },
    paths: ['src/qemu/checks/', 'src/runner/service/'],
    rotation: [{ minutes: 2 }],
  },
  {
    name: 'drill',
    limitMinutes: { test: 10, hook: 2 },
    paths: [
      ...under('src/manager/hosts', 'drill/', 'qualification/'),
      ...under('src', 'simulator/rehearsal/', 'ha/failover/'),
    ],
    rotation: [{ minutes: 6 }],
  },
  { name: 'lab', limitMinutes: { test: 5, hook: 2 }, paths: lab, rotation: [{ minutes: 4 }] },
  {
    name: 'monitoring',
    limitMinutes: { test: 5, hook: 5 },
    paths: [
      'monitoring/',
      ...under('src', 'api/server/monitoring/', 'manager/monitoring/', 'model/monitoring/'),
    ],
    rotation: [{ minutes: 2 }],
  },
  {
    name: 'teams',
    limitMinutes: { test: 10, hook: 2 },
    paths: [
      ...under('src/manager', 'access/', 'services/address/', 'vms/projects/', 'context/quotas/'),
      'src/platform/sign-in/',
      ...api,
    ],
    rotation: [{ minutes: 5 }],
  },
  {
    name: 'ldap',
    needs: also('packages-ldap'),
    limitMinutes: { test: 10, hook: 10 },
    bypassesVite: true,
    options: [oneWorker],
    hasOwnNetwork: true,
    paths: [
      ...under('src', 'manager/access/', 'platform/ldap/', 'model/settings/', 'cli/access/'),
      'web/src/pages/settings/',
      ...api,
    ],
    rotation: [{ minutes: 10 }],
  },
  {
    name: 'screenshots',
    limitMinutes: { hook: 2 },
    paths: ['web/', 'src/report/', ...api],
    rotation: [{ minutes: 10 }],
  },
  {
    name: 'manual',
    needs: also('manual'),
    limitMinutes: { test: 10, hook: 2 },
    paths: ['docs/', 'manual/', 'src/api/server/browser/', 'web/src/manual/'],
    rotation: [{ minutes: 2 }],
  },
  {
    name: 'long-machine',
    paths: [
      ...daemon,
      ...guests,
      ...store,
      ...lab,
      'src/cli/',
      ...api,
      'web/',
      ...under('test', 'e2e/', 'machine/', 'support/'),
    ],
    rotation: [{ variables: ['SEEDS=100', 'FROM={seed}'], minutes: 70 }],
  },
  {
    name: 'long-virtual',
    paths: [...core, 'scenarios/', 'test/virtual/', 'test/support/'],
    rotation: [{ variables: ['SEEDS=20', 'FROM={seed}'], minutes: 100 }],
  },
  {
    name: 'debian',
    needs: also('debian-image', 'packages-test-ceph'),
    projects: ['e2e'],
    options: [oneWorker],
    files: debianFiles,
    paths: [...guests, ...backups, 'src/import/', 'guest/debian/', ...debianFiles],
    rotation: [{ minutes: 78 }],
  },
  {
    name: 'fuzz',
    paths: [
      ...network,
      ...backups,
      ...under('src', 'storage/export/', 'qemu/agent/', 'import/', 'platform/images/', 'yaml/'),
      'test/machine/fuzz/',
    ],
    rotation: [{ target: 'fuzz', variables: ['RUNS=30000', seeded], minutes: 15 }],
  },
  {
    name: 'planted-bugs',
    paths: [...core, ...backups, 'test/virtual/simulator/planted-', 'scripts/planted-bugs.ts'],
    rotation: [search('planted-bugs', 60)],
  },
  {
    name: 'soak',
    paths: [...daemon, ...lab, 'src/ha/', 'scripts/soak.ts'],
    rotation: [search('soak', 10, 'HOURS=0.1', seeded)],
  },
  {
    name: 'card-names',
    needs: also(...under('build/card-names', 'bookworm/disk.raw', 'trixie/disk.raw')),
    limitMinutes: { test: 30, hook: 2 },
    paths: ['src/qemu/devices/', 'src/qemu/hotplug/', 'src/import/'],
    rotation: [{ minutes: 25 }],
  },
  {
    name: 'shares',
    needs: also('build/debian-nfs/debian.qcow2'),
    limitMinutes: { test: 60, hook: 2 },
    options: ['--disableConsoleIntercept', oneWorker],
    paths: [
      ...under('src', 'model/vm/share', 'manager/vms/shares/', 'runner/service/', 'qemu/checks/'),
      ...under('src/qemu/devices', 'share-hook.ts', 'seed'),
      'guest/debian/',
    ],
    rotation: [{ minutes: 15 }],
  },
  {
    name: 'shared-disks',
    needs: also('shared-disks-root'),
    limitMinutes: { test: 30, hook: 20 },
    options: ['--disableConsoleIntercept', '--bail=1', oneWorker],
    env: { REPORTER: 'verbose' },
    paths: [
      ...under('src/qemu', 'disk-locks.ts', 'path-', 'devices/disks.ts'),
      ...under('src', 'runner/path-', 'model/storage/path-writers.ts'),
      ...under('native', 'guard/', 'launcher/image-lock.c'),
      ...under('src', 'ha/fence-agents/', 'platform/fence-devices.ts'),
    ],
    rotation: [fileOf('shared-disks', 'nfs', 20), fileOf('shared-disks', 'iscsi', 10)],
  },
  {
    name: 'postgres',
    needs: also('build/debian-postgres/debian.qcow2', 'minio'),
    limitMinutes: { test: 60, hook: 2 },
    options: ['--disableConsoleIntercept', oneWorker],
    paths: [...store, 'src/manager/cluster/maintenance/', 'guest/debian/'],
    rotation: [{ minutes: 55 }],
  },
  {
    name: 'kvm',
    needs: ['kvm-root'],
    limitMinutes: { test: 20, hook: 2 },
    options: ['--bail=1'],
    env: { REPORTER: 'verbose' },
    rotation: [
      fileOf('kvm', 'kvm', 33, [...guests, 'packaging/']),
      fileOf('kvm', 'vlan', 18, ['src/qemu/network/', 'src/runner/network/', 'src/ha/networks/']),
      fileOf('kvm', 'trunk', 10, ['src/qemu/network/taps.ts']),
      fileOf('kvm', 'network', 44, hostNetworks),
      fileOf('kvm', 'bond', 15, [
        ...hostNetworks,
        'src/qemu/network/',
        'packaging/spare-bond-ports',
      ]),
      fileOf('kvm', 'firewall', 14, [
        'src/qemu/network/',
        ...under('src/model', 'network/', 'vm/card-state.ts', 'vm/port-rules.ts'),
      ]),
      fileOf('kvm', 'encryption', 16, ['src/platform/encryption/', 'docs/operating/encryption.md']),
      fileOf('kvm', 'drives', 20, ['src/daemon/drives/', 'src/daemon/add-device.ts']),
      fileOf('kvm', 'cgroups', 18, [
        'src/qemu/cgroups/',
        'src/runner/devices/cpu-share-sync.ts',
        'packaging/debian/holdfast.service',
      ]),
      fileOf('kvm', 'passthrough', 18, [
        ...under('src', 'qemu/passthrough/', 'model/passthrough/', 'manager/cluster/pools/'),
        'native/',
      ]),
      fileOf('kvm', 'numa', 15, ['src/qemu/numa/', 'src/qemu/hugepages.ts']),
      onDebian13(fileOf('kvm', 'cgroups', 18, ['packaging/debian/holdfast.service'])),
      onDebian13(fileOf('kvm', 'processors', 8, ['src/model/cpu/', 'src/qemu/devices/cpu.ts'])),
      fileOf('kvm', 'qualify', 85, [
        ...under('src', 'manager/hosts/qualification/', 'model/qualification/'),
        ...under('src/daemon', 'qualification/', 'doctor/'),
        'guest/exercise.c',
      ]),
    ],
  },
  {
    name: 'installer',
    needs: ['packages-test-installer', 'iso'],
    limitMinutes: { test: 90, hook: 5 },
    options: [oneWorker, '--bail=1'],
    env: { REPORTER: 'verbose' },
    hasOwnNetwork: true,
    paths: installer,
    rotation: [fileOf('installer', 'unattended', 83), fileOf('installer', 'console', 30)],
  },
];

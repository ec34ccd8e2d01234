// The parts of `make release-check`, and the files that each depends on, for `make test-affected`. A new suite needs a row.

export interface Part {
  readonly name: string;
  /** The arguments of `make`. */
  readonly make: readonly string[];
  /** Beginnings of the paths whose change it must follow. `make test` follows every change, and is not repeated here. */
  readonly paths: readonly string[];
  /** It has no test runner, so only its exit status counts. */
  readonly hasNoTotal?: true;
}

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
  ...under('src/manager', 'backup/', 'definition/', 'records/', 'repositories/'),
  'src/model/backup/',
  'src/runner/capture/',
  'src/runner/snapshots/freeze.ts',
  'src/qemu/capture/',
];
const hostNetworks = ['src/daemon/network/', 'src/manager/network/', 'src/model/network/'];
const api = ['src/api/', 'src/schema/'];
const lab = ['src/lab/', 'src/process-guest/', 'native/process-guest/', 'guest/'];
const formats = under('src/model', 'feature-level.ts', 'older-', 'version.ts', 'record.ts');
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
const setUp = [
  'Makefile',
  ...under('scripts', 'setup.sh', 'debian-root.sh', 'node', 'typescript/'),
  'guest/',
  'native/',
];

/** `make test-NAME`, which also follows its own folder. */
function suite(name: string, paths: readonly string[], ...variables: string[]): Part {
  return { name, make: [`test-${name}`, ...variables], paths: [...paths, `test/suites/${name}/`] };
}

/** One file of a suite, so that an interruption loses less. */
function fileOf(name: string, file: string, paths: readonly string[]): Part {
  const { make, paths: all } = suite(name, paths, `ARGS=${name}/${file}.run`);
  return { name: name === file ? name : `${name}-${file}`, make, paths: all };
}

function search(name: string, paths: readonly string[], ...variables: string[]): Part {
  return { name, make: [name, ...variables], paths, hasNoTotal: true };
}

const qemu = (version: string): Part => ({
  name: `qemu-${version}`,
  make: [`test-qemu-${version}`],
  paths: [
    ...guests,
    'src/model/qemu/',
    'src/storage/export/',
    'test/suites/qemu/',
    'test/machine/qemu/',
  ],
});

const freshRoot = (release: string): Part => ({
  name: `fresh-${release}`,
  make: [`test-fresh-${release}`],
  paths: [...setUp, 'packaging/'],
});

/** The searches begin at `seed`. The parts that find most in the least time come first. */
export function partsFrom(seed: number): readonly Part[] {
  const seeded = `SEED=${seed}`;
  return [
    { name: 'test', make: ['test'], paths: [] },
    ...['7.2', '10.0.2', '10.0'].map(qemu),
    suite('upgrade', [
      ...formats,
      ...store,
      ...network,
      'src/host/settings/',
      'src/manager/upgrade/',
      'test/e2e/support/',
    ]),
    suite('ceph', [
      'src/platform/ceph/',
      ...under('src/manager', 'ceph/', 'definition/', 'export/'),
      'src/lab/ceph/',
      ...guests,
    ]),
    suite('s3', [...backups, 'src/platform/http/', 'src/manager/standby/']),
    suite('terraform', [
      'src/terraform/',
      ...under('src/manager', 'apply/', 'definition/'),
      'examples/terraform/',
      ...api,
    ]),
    suite('ansible', ['examples/ansible/', 'src/cli/inventory/', ...packaging]),
    suite('backup', backups),
    suite('files', ['src/backup/worker/browse/', 'src/cli/backup/', 'web/src/pages/backups/']),
    suite(
      'convert',
      under(
        'src',
        'daemon/convert/',
        'backup/worker/browse/appliance.ts',
        'qemu/firmware/',
        'runner/snapshots/guest-conversion.ts',
      ),
    ),
    suite('checks', ['src/qemu/checks/', 'src/runner/service/']),
    suite('drill', [
      'src/manager/drill/',
      'src/manager/qualification/',
      'src/simulator/rehearsal/',
      'src/ha/failover/',
    ]),
    suite('lab', lab),
    suite('monitoring', [
      'monitoring/',
      'src/api/server/monitoring/',
      'src/manager/monitoring/',
      'src/model/warnings.ts',
    ]),
    suite('teams', [
      ...under('src/manager', 'access/', 'address/', 'projects/', 'quotas/'),
      'src/platform/sign-in/',
      ...api,
    ]),
    suite('ldap', [
      ...under('src', 'manager/access/', 'platform/ldap/', 'model/settings/', 'cli/access/'),
      'web/src/pages/settings/',
      ...api,
    ]),
    suite('screenshots', ['web/', 'src/report/', ...api]),
    suite('migration', [
      ...guests,
      ...network,
      'src/ha/migration/',
      'src/storage/lock/',
      'src/manager/update/',
    ]),
    {
      name: 'long-machine',
      make: ['test-long-machine', 'SEEDS=100'],
      paths: [
        ...daemon,
        ...guests,
        ...store,
        ...lab,
        'src/cli/',
        ...api,
        'web/',
        'test/e2e/',
        'test/machine/',
        'test/support/',
      ],
    },
    {
      name: 'debian',
      make: ['test-debian'],
      paths: [
        ...guests,
        ...backups,
        'src/import/',
        'guest/debian/',
        'test/e2e/debian',
        'test/e2e/backup',
      ],
    },
    {
      name: 'node-24',
      make: ['test-node24'],
      paths: [...daemon, 'src/api/', 'package', 'test/e2e/older-node'],
    },
    {
      name: 'fuzz',
      make: ['fuzz', 'RUNS=30000', seeded],
      paths: [
        ...network,
        ...backups,
        'src/storage/export/',
        'src/qemu/agent/',
        'src/import/',
        'src/platform/images/',
        'src/yaml/',
        'test/machine/fuzz/',
      ],
    },
    suite('damage', [...store, ...daemon, 'src/qemu/run-files.ts', 'src/qemu/guest/']),
    suite('crash', [...store, ...daemon], 'ROUNDS=100', seeded),
    suite(
      'mixed',
      [...guests, ...backups, 'src/manager/', 'src/model/operations/'],
      'OPERATIONS=100',
      seeded,
    ),
    search('explore', core, 'SEEDS=1000', `ARGS=--from ${seed} --out build/explored`),
    search('planted-bugs', [
      ...core,
      ...backups,
      'test/virtual/simulator/planted-',
      'scripts/planted-bugs.ts',
    ]),
    search('soak', [...daemon, ...lab, 'src/ha/', 'scripts/soak.ts'], 'HOURS=0.1', seeded),
    {
      name: 'long-virtual',
      make: ['test-long-virtual', 'SEEDS=20'],
      paths: [...core, 'scenarios/', 'test/virtual/', 'test/support/'],
    },
    suite('card-names', ['src/qemu/devices/', 'src/qemu/hotplug/', 'src/import/']),
    suite('postgres', [...store, 'src/manager/maintenance/', 'guest/debian/']),
    suite('package', [
      ...packaging,
      ...formats,
      ...hostNetworks,
      'src/manager/update/',
      'src/planning/',
    ]),
    fileOf('kvm', 'kvm', [...guests, 'packaging/']),
    fileOf('kvm', 'vlan', ['src/qemu/network/', 'src/runner/network/', 'src/ha/networks/']),
    fileOf('kvm', 'network', hostNetworks),
    fileOf('kvm', 'firewall', [
      'src/qemu/network/',
      ...under('src/model', 'network/', 'vm/card-state.ts', 'vm/port-rules.ts'),
    ]),
    fileOf('kvm', 'encryption', ['src/platform/encryption/', 'docs/operating/encryption.md']),
    fileOf('kvm', 'passthrough', [
      'src/qemu/passthrough/',
      'src/model/passthrough/',
      'src/manager/pools/',
      'native/',
    ]),
    fileOf('kvm', 'qualify', [
      ...under('src', 'manager/qualification/', 'model/qualification/'),
      ...under('src/daemon', 'qualification/', 'doctor/'),
      'guest/exercise.c',
    ]),
    ...['unattended', 'console'].map((file) => fileOf('installer', file, installer)),
    ...['trixie', 'bookworm'].map(freshRoot),
  ];
}

/** By part, the changed files that it must follow. A unit test beside the source changes no product. */
export function affectedBy(files: readonly string[], parts: readonly Part[]): Map<Part, string[]> {
  const relevant = files.filter((file) => !/^(src|web)\/.*\.test\.ts$/.test(file));
  const filesOf = ({ paths }: Part): string[] =>
    relevant.filter((file) => paths.some((path) => file.startsWith(path)));
  return new Map(
    parts.map((part) => [part, filesOf(part)] as const).filter(([, own]) => own.length > 0),
  );
}

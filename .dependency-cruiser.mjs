// The modules of the source and what each may import. docs/internals/architecture.md explains the layers.
//
// The core decides, and imports neither Node nor any package but `corePackages`, so the simulator runs it unchanged. Modules
// that touch the machine are outside of it. Where a module shows others only a part of itself, that part is named. Tests may import anything.
// scripts/folder-cycles.ts forbids cycles between the folders inside a module.

import { machineTests } from './scripts/test-groups.ts';

export const core = ['model', 'ports', 'peer', 'storage', 'runner', 'ha', 'manager', 'host'];

/** They only compute: they use no clock, randomness or module of Node, and run in a browser. */
const corePackages = [
  'crc-32',
  'csv-stringify',
  'es-toolkit',
  'fastest-levenshtein',
  'ipaddr.js',
  'shlex',
];

/** Module -> the modules, or parts of modules, that it may import besides itself. */
const mayImport = {
  model: [],
  schema: ['model'],
  report: ['model', 'schema'],
  ports: ['model'],
  peer: ['model', 'ports'],
  storage: ['model', 'ports', 'peer'],
  runner: ['model', 'schema', 'ports', 'peer', 'storage/api/'],
  ha: ['model', 'schema', 'ports', 'peer', 'storage/api/', 'runner'],
  manager: ['model', 'schema', 'ports', 'peer', 'storage/api/', 'runner', 'ha'],
  host: ['model', 'schema', 'ports', 'peer', 'storage', 'runner', 'ha', 'manager'],
  platform: ['model', 'ports', 'storage/export/nbd/server.ts'],
  backup: [
    'model',
    'ports',
    'platform/http/',
    'platform/linux/send-buffer.ts',
    'platform/net/',
    'platform/program-files.ts',
    'platform/tool.ts',
    'storage/export/nbd/server.ts',
  ],
  qemu: [
    'model',
    'ports',
    'runner/heartbeat.ts',
    'runner/life-cycle.ts',
    'platform/linux/affinity.ts',
    'platform/linux/flock.ts',
    'platform/linux/boot-id.ts',
    'platform/linux/link-socket.ts',
    'platform/linux/proc-file.ts',
    'platform/linux/socket-probe.ts',
    'platform/linux/shortage.ts',
    'platform/linux/spawn.ts',
    'platform/disk/temporary-folder.ts',
    'platform/linux/tap.ts',
    'platform/net/nbd-socket.ts',
    'platform/tool.ts',
  ],
  'process-guest': ['model', 'ports', 'qemu'],
  api: [
    'model',
    'schema',
    'report',
    'ports',
    'peer',
    'storage/api/',
    'ha',
    'manager',
    'import',
    'export',
    'platform/http/trust-store.ts',
    'platform/linux/socket-probe.ts',
    'platform/loop-delay.ts',
    'platform/net/identity.ts',
    'platform/net/nbd-socket.ts',
    'platform/program-files.ts',
    'platform/turn.ts',
  ],
  yaml: ['model', 'schema/network/host-network.ts'],
  import: [
    'model',
    'schema',
    'ports/nbd/client.ts',
    'platform/http/',
    'platform/linux/seek-data.ts',
  ],
  export: [
    'model',
    'schema',
    'ports',
    'platform/disk/temporary-folder.ts',
    'platform/net/nbd-socket.ts',
    'yaml/yaml-text.ts',
  ],
  planning: [
    'model',
    'schema',
    'ports/slices.ts',
    'ha/capacity/',
    'ha/placement/',
    'storage/placement/',
    'import/escaped-names.ts',
    'import/vm-name.ts',
  ],
  daemon: [...core, 'schema', 'platform', 'backup', 'qemu', 'process-guest', 'api', 'yaml'],
  installer: [
    'model',
    'schema',
    'yaml',
    'daemon',
    'platform',
    'ports/device.ts',
    'storage/devices/open.ts',
  ],
  // Only the types of the manager, to which steps send requests.
  scenario: ['model', 'yaml', 'manager/api.ts'],
  // Not the parts of `scenario` that read files.
  simulator: [
    ...core,
    'schema',
    'scenario/cluster.ts',
    'scenario/defaults.ts',
    'scenario/logged-events.ts',
    'scenario/run-counts.ts',
    'scenario/scenario.ts',
    'scenario/steps/',
    'scenario/verdicts.ts',
  ],
  lab: [
    'model',
    'schema',
    'api/client/',
    'yaml',
    'scenario',
    'platform/program-files.ts',
    'platform/tool.ts',
  ],
  // Of the manager, only checks and merges that need no cluster.
  terraform: [
    'model',
    'schema',
    'api/client/',
    'api/routes/',
    'manager/network/cards/security.ts',
    'manager/vms/definition/partial-change.ts',
    'manager/network/firewall/rules.ts',
    'manager/cluster/pools/admission.ts',
    'yaml/network-file.ts',
  ],
  cli: [
    'model',
    'schema',
    'report',
    'api/client/',
    'import',
    'export',
    'installer',
    'planning',
    'daemon',
    'manager/vms/definition/offline-check.ts',
    'manager/network/firewall/rules.ts',
    'backup/repositories.ts',
    'platform/disk/temporary-folder.ts',
    'platform/encryption/folders.ts',
    'platform/linux/socket-owner.ts',
    'platform/images/',
    'platform/net/nbd-socket.ts',
    'platform/net/pki.ts',
    'platform/program-files.ts',
    'platform/promises.ts',
    'platform/simulation-flags.ts',
    'platform/tool.ts',
    'ports/nbd/',
    'storage/export/nbd/sparse-copy.ts',
    'yaml',
    'scenario',
    'lab',
    'simulator',
    'terraform',
  ],
};

/** `ha` is a whole module; a target with a slash is a folder or a file of one. */
const pattern = (target) =>
  target.includes('/') ? `^src/${target.replaceAll('.', '\\.')}` : `^src/${target}/`;

const test = '\\.test\\.ts$';
const knownModules = `^src/(${Object.keys(mayImport).join('|')})/`;
const pureModules = `^src/(${[...core, 'simulator', 'report'].join('|')})/`;

const moduleRules = Object.entries(mayImport).map(([module, targets]) => ({
  name: `module-${module}`,
  comment: `src/${module} may import only: ${targets.join(', ') || 'nothing'}`,
  severity: 'error',
  from: { path: `^src/${module}/`, pathNot: test },
  to: { path: '^src/', pathNot: [`^src/${module}/`, ...targets.map(pattern)] },
}));

/** @type {import('dependency-cruiser').IConfiguration} */
export default {
  forbidden: [
    ...moduleRules,
    {
      name: 'unknown-module',
      comment: 'A new folder of src/ needs an entry in `mayImport`.',
      severity: 'error',
      from: {},
      to: { path: '^src/', pathNot: knownModules },
    },
    {
      name: 'unknown-module-imports',
      comment: 'A new folder of src/ needs an entry in `mayImport`.',
      severity: 'error',
      from: { path: '^src/', pathNot: knownModules },
      to: {},
    },
    {
      name: 'core-is-pure',
      comment: 'The core imports neither Node nor packages outside `corePackages`: use a port.',
      severity: 'error',
      from: { path: pureModules, pathNot: test },
      to: { pathNot: ['^src/', ...corePackages.map((name) => `node_modules/${name}/`)] },
    },
    {
      name: 'schemas-only-as-types',
      comment: 'A schema as a value would bring TypeBox into the core, or into each client.',
      severity: 'error',
      from: { path: [pureModules, '^src/api/(client/|routes/call)'], pathNot: test },
      to: {
        path: '^src/(schema|api/routes)/',
        pathNot: '^src/(schema/protocol|api/routes/(call|overload))\\.ts$',
        dependencyTypesNot: ['type-only'],
      },
    },
    {
      name: 'no-circular',
      comment: 'Circular imports, those of types too, mean that two files are really one.',
      severity: 'error',
      from: {},
      to: { circular: true },
    },
    {
      name: 'no-test-in-product',
      comment: 'Tests and what they share are not part of the product.',
      severity: 'error',
      from: { path: '^src/', pathNot: test },
      to: { path: ['^test/', test] },
    },
    {
      name: 'no-development-package-in-product',
      comment: 'A package that the product imports belongs into `dependencies`.',
      severity: 'error',
      from: { path: '^src/', pathNot: test },
      to: {
        dependencyTypes: ['npm-dev', 'npm-no-pkg', 'npm-unknown'],
        dependencyTypesNot: ['type-only'],
      },
    },
    {
      name: 'virtual-time-is-virtual',
      comment:
        'A unit test that meets the real machine belongs in a folder listed in scripts/test-groups.ts.',
      severity: 'error',
      from: { path: test, pathNot: [...machineTests, 'test/e2e/'].map((module) => `^${module}`) },
      to: {
        path: [
          '^(node:)?(net|tls|dgram|https?|child_process|worker_threads|perf_hooks|timers)(/|$)',
          '^src/(qemu|api|daemon|backup)/',
          '^src/platform/(?!promises)',
        ],
      },
    },
    {
      name: 'resolvable',
      comment: 'An import of something that does not exist.',
      severity: 'error',
      from: {},
      to: { couldNotResolve: true },
    },
  ],
  options: {
    doNotFollow: { path: 'node_modules' },
    tsConfig: { fileName: 'tsconfig.json' },
    tsPreCompilationDeps: true,
    enhancedResolveOptions: { exportsFields: ['exports'], conditionNames: ['node', 'import'] },
  },
};

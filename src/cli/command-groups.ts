// The top-level commands, loaded on demand: `vm list` need not wait for the simulator or the certificate library.

import { outlinedGroups } from './loading/outline.ts';
import type { CommandGroup } from './loading/parts.ts';

/** `word` is the next one on the line. */
type Loader = (word: string) => Promise<CommandGroup>;

/** By the heading of a task and then by command name, in the order of the help. */
const tasks: Record<string, Record<string, Loader>> = {
  'Virtual machines': {
    vm: async (word) => (await import('./vm/vm.ts')).vmCommands(word),
    apply: async () => (await import('./apply/apply-command.ts')).applyCommand,
    snapshot: async () => (await import('./snapshots/snapshot-commands.ts')).snapshotCommands,
    image: async () => (await import('./images/image-commands.ts')).imageCommands,
    bin: async () => (await import('./bin/bin-commands.ts')).binCommands,
  },
  'Cluster and hosts': {
    cluster: async (word) => (await import('./cluster/cluster.ts')).clusterCommands(word),
    host: async (word) => (await import('./host/host.ts')).hostCommands(word),
    site: async () => (await import('./maintenance/site-commands.ts')).siteCommands,
    pool: async () => (await import('./pools/pool-commands.ts')).poolCommands,
    installer: async () => (await import('./installer/installer-commands.ts')).installerCommands,
    doctor: async () => (await import('./setup/doctor-command.ts')).doctorCommand,
    demo: async () => (await import('./demo/demo-command.ts')).demoCommand,
  },
  Storage: {
    disk: async () => (await import('./disk/disk.ts')).diskCommands,
    policy: async () => (await import('./disk/policy.ts')).policyCommands,
    storage: async () => (await import('./ceph/storage-commands.ts')).storageCommands,
    share: async () => (await import('./share/share-commands.ts')).shareCommands,
  },
  Networks: {
    network: async () => (await import('./network/network-commands.ts')).networkCommands,
    'private-network': async () =>
      (await import('./private-network/commands.ts')).privateNetworkCommands,
    firewall: async () => (await import('./firewall/firewall-commands.ts')).firewallCommands,
  },
  'Failures and recovery': {
    ha: async () => (await import('./cluster/ha.ts')).haCommands,
    drill: async () => (await import('./drill/drill-commands.ts')).drillCommands,
    backup: async () => (await import('./backup/backup-commands.ts')).backupCommands,
    standby: async () => (await import('./standby/standby.ts')).standbyCommands,
  },
  Monitoring: {
    events: async () => (await import('./history/events.ts')).eventCommand,
    task: async () => (await import('./tasks/task-commands.ts')).taskCommands,
    report: async () => (await import('./history/report-command.ts')).reportCommand,
    webhook: async () => (await import('./monitoring/webhook-commands.ts')).webhookCommands,
    email: async () => (await import('./monitoring/email-commands.ts')).emailCommands,
    'support-bundle': async () =>
      (await import('./monitoring/support-bundle-command.ts')).supportBundleCommand,
  },
  Access: {
    ui: async () => (await import('./access/ui-command.ts')).uiCommand,
    login: async () => (await import('./access/login-commands.ts')).loginCommand,
    logout: async () => (await import('./access/login-commands.ts')).logoutCommand,
    user: async () => (await import('./access/user-commands.ts')).userCommands,
    project: async () => (await import('./projects/project-commands.ts')).projectCommands,
    token: async () => (await import('./access/token-commands.ts')).tokenCommands,
    ldap: async () => (await import('./access/ldap-commands.ts')).ldapCommands,
    sso: async () => (await import('./access/sso-commands.ts')).ssoCommands,
    'second-factor': async () =>
      (await import('./access/second-factor-commands.ts')).secondFactorCommands,
  },
  Automation: {
    api: async () => (await import('./access/api-command.ts')).apiCommands,
    terraform: async () => (await import('./terraform/commands.ts')).terraformCommands,
    inventory: async () => (await import('./inventory/inventory-command.ts')).inventoryCommand,
  },
  'Tools for developers': {
    sim: async () => (await import('./sim/sim-command.ts')).simCommands,
    lab: async () => (await import('./lab/lab-command.ts')).labCommands,
    object: async () => (await import('./disk/object.ts')).objectCommands,
  },
};

const loaders = new Map(Object.values(tasks).flatMap((commands) => Object.entries(commands)));

/** The heading above a command in the help. The tasks are parts of the one section `Commands:`, which scripts read. */
export function headingOf(name: string): string {
  const titles = Object.keys(tasks);
  // `completion` and `help` have no loader.
  const title = titles.find((one) => tasks[one]?.[name] !== undefined) ?? 'Automation';
  return `${title === titles[0] ? 'Commands:\n' : ''} ${title}`;
}

const globalOptions = new Set(['--context', '--socket', '--output', '-o']);
/** These run no command of any group. */
const outlineSuffices = /^(-h|--help|help|-V|--version)$|^(completion|__complete) /;

/** Loads the group that a command line names, or all groups if it names none. */
export async function loadGroups(args: readonly string[] = []): Promise<CommandGroup[]> {
  let at = 0;
  while (globalOptions.has(args[at]?.split('=')[0] ?? '')) at += args[at]?.includes('=') ? 1 : 2;
  const words = args.slice(at);
  const [first = '', second = ''] = words;
  const named = loaders.get(first);
  if (named !== undefined) return [await named(second)];
  const outlined = outlineSuffices.test(words.join(' ')) ? outlinedGroups(words) : null;
  return outlined ?? Promise.all([...loaders.values()].map((load) => load('')));
}

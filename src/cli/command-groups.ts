// The top-level commands, loaded on demand: `vm list` need not wait for the simulator or the certificate library.

import type { CommandUnknownOpts } from '@commander-js/extra-typings';
import type { Session } from './shell/session.ts';

export type CommandGroup = (session: Session) => CommandUnknownOpts;

/** By command name, in the order of the help. */
const loaders = new Map<string, () => Promise<CommandGroup>>([
  ['cluster', async () => (await import('./cluster/cluster.ts')).clusterCommands],
  ['host', async () => (await import('./host/host.ts')).hostCommands],
  ['vm', async () => (await import('./vm/vm.ts')).vmCommands],
  ['ha', async () => (await import('./cluster/ha.ts')).haCommands],
  ['apply', async () => (await import('./apply/apply-command.ts')).applyCommand],
  ['disk', async () => (await import('./disk/disk.ts')).diskCommands],
  ['snapshot', async () => (await import('./snapshots/snapshot-commands.ts')).snapshotCommands],
  ['backup', async () => (await import('./backup/backup-commands.ts')).backupCommands],
  ['object', async () => (await import('./disk/object.ts')).objectCommands],
  ['policy', async () => (await import('./disk/policy.ts')).policyCommands],
  ['storage', async () => (await import('./ceph/storage-commands.ts')).storageCommands],
  ['events', async () => (await import('./history/events.ts')).eventCommand],
  ['task', async () => (await import('./tasks/task-commands.ts')).taskCommands],
  ['webhook', async () => (await import('./monitoring/webhook-commands.ts')).webhookCommands],
  ['user', async () => (await import('./access/user-commands.ts')).userCommands],
  ['token', async () => (await import('./access/token-commands.ts')).tokenCommands],
  ['ui', async () => (await import('./access/ui-command.ts')).uiCommand],
  ['login', async () => (await import('./access/login-commands.ts')).loginCommand],
  ['logout', async () => (await import('./access/login-commands.ts')).logoutCommand],
  ['api', async () => (await import('./access/api-command.ts')).apiCommands],
  ['doctor', async () => (await import('./setup/doctor-command.ts')).doctorCommand],
  [
    'support-bundle',
    async () => (await import('./monitoring/support-bundle-command.ts')).supportBundleCommand,
  ],
  ['demo', async () => (await import('./demo/demo-command.ts')).demoCommand],
  ['sim', async () => (await import('./sim/sim-command.ts')).simCommands],
  ['lab', async () => (await import('./lab/lab-command.ts')).labCommands],
]);

const globalOptions = new Set(['--context', '--socket', '--output', '-o']);

/** Loads the group that a command line names, or all groups if it names none. */
export function loadGroups(args: readonly string[] = []): Promise<CommandGroup[]> {
  let at = 0;
  while (globalOptions.has(args[at] ?? '')) at += 2;
  const named = loaders.get(args[at] ?? '');
  return Promise.all((named === undefined ? [...loaders.values()] : [named]).map((load) => load()));
}

// What the UI offers for an action of the API's advice: a button that sends its request, or a link to the page that has
// the answer or the form.

import { requestFor } from '../../../src/api/routes/call.ts';
import type { Action, ActionRoute } from '../../../src/model/facts/action.ts';
import { lossText } from '../../../src/model/irreversible.ts';
import { acceptanceWarning } from '../../../src/report/words.ts';
import type { TaskReply } from '../../../src/schema/tasks.ts';
import { call, change } from '../api/client.ts';
import { resultOf } from '../api/task.ts';

export interface Offer {
  readonly label: string;
  /** What will happen. */
  readonly effect: string;
  /** What the user should know first. */
  readonly warning?: string;
  readonly typeToConfirm?: string;
  /** The work goes on after the reply. */
  readonly goesOn?: true;
}

export interface Link {
  readonly label: string;
  readonly href: string;
}

const unsaved = 'Data that the guest has not saved is lost.';
const offer = (label: string, effect: string, more?: Partial<Offer>): Offer => ({
  label,
  effect,
  ...more,
});
const goesOn = { goesOn: true } as const;
const backUp = (label: string, whom: string) =>
  offer(label, `It backs up ${whom} now, in the background.`, goesOn);

/** `:vm` stands for that argument of the action. */
const offers: Partial<Record<ActionRoute, Offer>> = {
  'POST /v1/vms/:vm/start': offer('Start :vm', 'This powers VM :vm on.'),
  'POST /v1/vms/:vm/resume': offer('Resume :vm', 'The guest of :vm continues where it stopped.'),
  'POST /v1/vms/:vm/stop': offer('Shut down :vm', 'The guest of :vm is asked to shut down.', {
    warning: 'HA does not restart it.',
  }),
  'POST /v1/vms/:vm/reboot': offer('Reboot :vm', 'VM :vm restarts.', {
    warning: 'The guest shuts down first.',
  }),
  'POST /v1/vms/:vm/reset': offer('Reset :vm', 'VM :vm restarts at once.', { warning: unsaved }),
  'POST /v1/vms/:vm/migrate': offer('Migrate :vm', 'VM :vm moves to another host while it runs.'),
  'POST /v1/vms/:vm/migrate/cancel': offer('Cancel the migration', 'VM :vm stays on its host.'),
  'PATCH /v1/vms/:vm': offer('Change :vm', 'VM :vm gets the settings in the command below.'),
  'POST /v1/vms/:vm/required': offer('Make :disk optional', 'VM :vm may then start without :disk.'),
  'POST /v1/vms/:vm/disks/:disk/policy': offer(
    'Set the policy',
    'Disk :disk of :vm gets the policy in the command below. Its data moves in the background.',
    goesOn,
  ),
  'POST /v1/vms/:vm/unpin': offer('Unpin :vm', 'The disks of :vm may then move to other hosts.'),
  'POST /v1/vms/:vm/backup-schedules/:schedule/run': backUp('Run schedule :schedule', 'VM :vm'),
  'POST /v1/vms/:vm/backup-schedules/:schedule/resume': offer(
    'Resume schedule :schedule',
    'It backs up VM :vm at its times again.',
  ),
  'POST /v1/backup-jobs/:job/run': backUp('Run job :job', 'all its VMs'),
  'POST /v1/vms/:vm/backup-jobs/:job/run': backUp('Run job :job for :vm', 'VM :vm'),
  'POST /v1/backup-jobs/:job/resume': offer(
    'Resume job :job',
    'It backs up its VMs at its times again.',
  ),
  'POST /v1/backup-repositories/:repository/check': offer(
    'Check :repository',
    'Every host tries the repository.',
  ),
  'POST /v1/tasks/:id/cancel': offer(
    'Cancel the task',
    'The task ends when it has cleaned up.',
    goesOn,
  ),
  'POST /v1/ha/arm': offer('Arm HA', 'HA restarts protected VMs again, also those that wait now.'),
  'PUT /v1/ha/second-path': offer(
    'Turn the second path on',
    'Storage traffic takes the HA network when its own path fails.',
  ),
  'PUT /v1/hosts/:host/maintenance': offer(
    'End the maintenance',
    ':host takes VMs again, and those that it gave away return.',
  ),
  'PUT /v1/sites/:site/maintenance': offer(
    'End the maintenance',
    'The hosts of site :site take VMs again, and those that they gave away return.',
  ),
  'POST /v1/hosts/:host/confirm-off': offer(
    'Confirm that :host is off',
    'The VMs of :host that have disks on NFS or a SAN can start on other hosts.',
    { warning: lossText('host confirm-off'), typeToConfirm: ':host' },
  ),
  'DELETE /v1/hosts/:host': offer('Remove :host', ':host leaves the cluster for good.', {
    warning: lossText('host remove'),
    typeToConfirm: ':host',
  }),
  'PUT /v1/hosts/:host/devices/:device/drain': offer(
    'Drain the device',
    'Device :device of :host is emptied while the VMs run.',
    {
      warning: 'Its replicas move to other devices, and it takes no new ones.',
      ...goesOn,
    },
  ),
  'POST /v1/hosts/:host/devices/:device/accept': offer(
    'Accept the device',
    'Device :device of :host stays in use.',
    { warning: acceptanceWarning },
  ),
  'POST /v1/cluster/balance/disks': offer(
    'Rebalance the disks',
    'Replicas move to emptier devices while the VMs run.',
    goesOn,
  ),
  'POST /v1/cluster/ca-key/share': offer(
    'Share the CA key',
    "More hosts get a copy of the key that signs the hosts' certificates.",
  ),
  'PATCH /v1/cluster/admission': offer(
    'Only warn',
    'A VM may then start although it takes the memory that is reserved for failovers.',
  ),
  'DELETE /v1/cluster/shutdown': offer(
    'Cancel the shutdown',
    'The shutdown of the cluster ends, and the guests start again.',
  ),
  'POST /v1/cluster/upgrade/finish': offer(
    'Finish the upgrade',
    'The features of the new release are turned on.',
    {
      warning: lossText('cluster upgrade finish'),
    },
  ),
};
/** For an action with `force`. */
const forcedOffers: Partial<Record<ActionRoute, Offer>> = {
  'POST /v1/vms/:vm/start': offer('Start :vm anyway', 'This powers VM :vm on.', {
    warning: 'If the other Ceph client writes to the image, the data on that disk is destroyed.',
    typeToConfirm: ':vm',
  }),
  'POST /v1/vms/:vm/stop': offer('Power off :vm', 'VM :vm is turned off at once.', {
    warning: unsaved,
  }),
};

/** An action leads to the first page that has its route, and whose arguments it gives. Each page's name comes first. */
const pages: Readonly<Record<string, readonly [string, ...ActionRoute[]]>> = {
  '/vms': ['VMs', 'GET /v1/vms'],
  '/vms/:vm': [
    'VM :vm',
    'GET /v1/vms/:vm',
    'GET /v1/vms/:vm/why',
    'POST /v1/vms/:vm/live-restore/accept',
  ],
  '/vms/:vm/console': ['the console of :vm', 'GET /v1/vms/:vm/logs'],
  '/vms/:vm/hardware': [
    'the hardware of :vm',
    'GET /v1/objects',
    'POST /v1/vms/:vm/disks/:disk/move',
    'DELETE /v1/vms/:vm/disks/:disk',
  ],
  '/vms/:vm/snapshots': [
    'the snapshots of :vm',
    'GET /v1/vms/:vm/snapshots',
    'DELETE /v1/vms/:vm/snapshots/:snapshot',
  ],
  '/snapshots': ['Snapshots', 'GET /v1/snapshots'],
  '/vms/:vm/backups': ['the backups of :vm', 'GET /v1/backup-schedules'],
  '/backups': [
    'Backups',
    'GET /v1/backups',
    'GET /v1/backup-schedules',
    'GET /v1/backup-jobs',
    'GET /v1/backup-repositories',
    'PATCH /v1/backup-repositories/:repository',
  ],
  '/failovers/migrations': ['Migrations', 'GET /v1/migrations'],
  '/events?vm=:vm': ['the events of :vm', 'GET /v1/history'],
  '/settings/encryption': ['Encryption', 'GET /v1/cluster/encryption'],
  '/firewall': ['Firewall', 'GET /v1/firewall-groups'],
  '/firewall/:group': ['firewall group :group', 'GET /v1/firewall-groups/:group'],
  '/private-networks': ['Private networks', 'GET /v1/private-networks'],
  '/private-networks/:network': ['private network :network', 'GET /v1/private-networks/:network'],
  '/shares': ['Shares', 'GET /v1/shares'],
  '/pools': ['Device pools', 'GET /v1/device-pools'],
  '/pools/:pool': ['device pool :pool', 'GET /v1/device-pools/:pool'],
  '/tasks': ['Tasks', 'GET /v1/tasks'],
  '/hosts/:host': [
    ':host',
    'GET /v1/hosts',
    'GET /v1/hosts/:host/why',
    'GET /v1/hosts/:host/maintenance',
    'GET /v1/hosts/:host/passthrough-devices',
    'PUT /v1/hosts/:host/fence-agent',
    'POST /v1/hosts/:host/fence-agent/test',
  ],
  '/hosts/:host?replace=:device': [
    'the drive replacement on :host',
    'PUT /v1/hosts/:host/devices/:device/drain',
  ],
  '/hosts/:hosts': [':hosts', 'GET /v1/cluster/ok-to-stop'],
  '/hosts': ['Hosts', 'GET /v1/hosts', 'POST /v1/hosts/tokens'],
  '/sites': ['Sites', 'PUT /v1/hosts/:host/site'],
  '/networks': ['Networks', 'GET /v1/network', 'POST /v1/network/change/cancel'],
  '/storage': ['Storage', 'GET /v1/objects', 'GET /v1/found-replicas'],
  '/storage?recover=:vm': ['the recovery of :vm', 'GET /v1/vms/:vm/survivors'],
  '/storage?recoverAll=yes': ['the recovery of these VMs', 'POST /v1/cluster/recover'],
  '/storage?search=:object': [':object', 'GET /v1/objects/:object'],
  '/storage?search=:vm/:disk': ['the replicas of :vm/:disk', 'POST /v1/vms/:vm/disks/:disk/accept'],
  '/storage/storages': [
    'Storages',
    'GET /v1/storages',
    'GET /v1/storages/:storage',
    'POST /v1/storages/:storage/default',
  ],
  '/': ['the overview', 'GET /v1/cluster'],
  '/updates': [
    'Updates',
    'POST /v1/cluster/update',
    'POST /v1/cluster/update/pause',
    'POST /v1/cluster/update/resume',
    'POST /v1/cluster/update/cancel',
    'GET /v1/hosts/:host/update-log',
  ],
  '/what-if': ['What if', 'POST /v1/cluster/what-if'],
  '/settings/balancing': ['Balancing', 'GET /v1/cluster/balance', 'GET /v1/cluster/balance/disks'],
  '/settings/ha': ['the HA settings', 'GET /v1/cluster/admission', 'GET /v1/ha'],
  '/settings/login': ['the CA', 'GET /v1/cluster/ca'],
  '/settings/policies': [
    'Policies',
    'GET /v1/policies',
    'POST /v1/policies/:policy/default',
    'DELETE /v1/policies/:policy',
  ],
  '/images': [
    'Images',
    'GET /v1/images',
    'GET /v1/images/:image',
    'POST /v1/images',
    'DELETE /v1/images/:image',
  ],
  '/recycle-bin': ['the recycle bin', 'GET /v1/recycle-bin'],
  '/users': ['Users', 'GET /v1/users', 'GET /v1/tokens'],
};

const argument = /:(\w+)/g;

/** A button, or a link to a page. Null if the UI has neither, or the user must choose an argument. */
export function suggestionFor({ route, params, query, body }: Action): Offer | Link | null {
  const values: Record<string, unknown> = { ...params, ...query, ...body };
  const isGiven = (form: string) =>
    [...form.matchAll(argument)].every(([, key = '']) => key in values);
  const filled = (form: string, encode = (text: string) => text) =>
    form.replace(argument, (_, key: string) => encode(String(values[key])));
  const found = (values['force'] ? forcedOffers[route] : undefined) ?? offers[route];
  if (found === undefined) {
    const [page, [name] = ['']] =
      Object.entries(pages).find(([it, routes]) => routes.includes(route) && isGiven(it)) ?? [];
    if (page === undefined) return null;
    return { label: `Open ${filled(name)}`, href: filled(page, encodeURIComponent) };
  }
  if (!isGiven(route)) return null;
  const { label, effect, typeToConfirm: word } = found;
  const texts = { label: filled(label), effect: filled(effect) };
  return { ...found, ...texts, ...(word && { typeToConfirm: filled(word) }) };
}

/** What is offered for the actions of one advice: each page once, and not the present one. */
export function suggestionsFor(actions: readonly Action[], url: string) {
  const seen = new Set([url]);
  return actions.flatMap((action) => {
    const suggestion = suggestionFor(action);
    if (suggestion === null) return [];
    if ('href' in suggestion) {
      if (seen.has(suggestion.href)) return [];
      seen.add(suggestion.href);
    }
    return { action, suggestion };
  });
}

/** Waits for a resume and for migrations, which may still fail after the reply. */
export async function perform(action: Action): Promise<void> {
  const reply = await change(requestFor(action));
  if (action.route === 'POST /v1/vms/:vm/resume') await resultOf(reply as TaskReply);
  if (action.route !== 'POST /v1/vms/:vm/migrate') return;
  for (const { id } of reply as { id: string }[])
    await resultOf(await call('GET /v1/tasks/:id', { id }));
}

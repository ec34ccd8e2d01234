// What the UI offers for an action of the API's advice: a button that sends its request, or a link to the page that has
// the answer or the form.

import { requestFor } from '../../../src/api/routes/call.ts';
import type { Action, ActionRoute } from '../../../src/model/facts/action.ts';
import type { TaskReply } from '../../../src/schema/tasks.ts';
import { call, ownChanges, replyTo } from '../api/client.ts';
import { resultOf } from '../api/task.ts';

export interface Offer {
  readonly label: string;
  /** What the user should know first. */
  readonly warning?: string;
  readonly typeToConfirm?: string;
}

const unsaved = 'Data that the guest has not saved is lost.';

/** `:vm` stands for that argument of the action. */
const offers: Partial<Record<ActionRoute, Offer>> = {
  'POST /v1/vms/:vm/start': { label: 'Start :vm' },
  'POST /v1/vms/:vm/resume': { label: 'Resume :vm' },
  'POST /v1/vms/:vm/stop': { label: 'Shut down :vm', warning: 'HA does not restart it.' },
  'POST /v1/vms/:vm/reboot': { label: 'Reboot :vm', warning: 'The guest shuts down first.' },
  'POST /v1/vms/:vm/reset': { label: 'Reset :vm', warning: unsaved },
  'POST /v1/vms/:vm/migrate': { label: 'Migrate :vm' },
  'POST /v1/vms/:vm/migrate/cancel': { label: 'Cancel the migration' },
  'PATCH /v1/vms/:vm': { label: 'Change :vm' },
  'POST /v1/vms/:vm/required': { label: 'Make :disk optional' },
  'POST /v1/vms/:vm/disks/:disk/policy': { label: 'Set the policy' },
  'POST /v1/vms/:vm/unpin': { label: 'Unpin :vm' },
  'POST /v1/vms/:vm/backup-schedules/:schedule/run': { label: 'Run it now' },
  'POST /v1/vms/:vm/backup-schedules/:schedule/resume': { label: 'Resume it' },
  'POST /v1/backup-jobs/:job/run': { label: 'Run it now' },
  'POST /v1/vms/:vm/backup-jobs/:job/run': { label: 'Run it now' },
  'POST /v1/backup-jobs/:job/resume': { label: 'Resume it' },
  'POST /v1/tasks/:id/cancel': { label: 'Cancel the task' },
  'POST /v1/ha/arm': { label: 'Arm HA' },
  'PUT /v1/ha/second-path': { label: 'Turn the second path on' },
  'PUT /v1/hosts/:host/maintenance': { label: 'End the maintenance' },
  'DELETE /v1/hosts/:host': {
    label: 'Remove :host',
    warning: 'This installation can never join again.',
    typeToConfirm: ':host',
  },
  'PUT /v1/hosts/:host/devices/:device/drain': {
    label: 'Drain the device',
    warning: 'Its replicas move to other devices, and it takes no new ones.',
  },
  'POST /v1/cluster/balance/disks': { label: 'Rebalance the disks' },
  'POST /v1/cluster/ca-key/share': { label: 'Share the CA key' },
  'PATCH /v1/cluster/admission': { label: 'Only warn' },
  'DELETE /v1/cluster/shutdown': { label: 'Cancel the shutdown' },
  'POST /v1/cluster/upgrade/finish': {
    label: 'Finish the upgrade',
    warning: 'No host can run an earlier release afterwards.',
  },
};
const forcedStop: Offer = { label: 'Power off :vm', warning: unsaved };

/** An action leads to the first page that has its route, and whose arguments it gives. */
const pages: Readonly<Record<string, readonly ActionRoute[]>> = {
  '/vms': ['GET /v1/vms'],
  '/vms/:vm': ['GET /v1/vms/:vm', 'GET /v1/vms/:vm/why'],
  '/vms/:vm/console': ['GET /v1/vms/:vm/logs'],
  '/vms/:vm/hardware': [
    'GET /v1/objects',
    'POST /v1/vms/:vm/disks/:disk/move',
    'DELETE /v1/vms/:vm/disks/:disk',
  ],
  '/vms/:vm/snapshots': ['GET /v1/vms/:vm/snapshots', 'DELETE /v1/vms/:vm/snapshots/:snapshot'],
  '/vms/:vm/backups': ['GET /v1/backup-schedules'],
  '/backups': [
    'GET /v1/backups',
    'GET /v1/backup-schedules',
    'GET /v1/backup-jobs',
    'GET /v1/backup-repositories',
    'PATCH /v1/backup-repositories/:repository',
    'POST /v1/backup-repositories/:repository/check',
  ],
  '/failovers/migrations': ['GET /v1/migrations'],
  '/events?vm=:vm': ['GET /v1/history'],
  '/tasks': ['GET /v1/tasks'],
  '/hosts/:host': ['GET /v1/hosts', 'GET /v1/hosts/:host/why', 'GET /v1/hosts/:host/maintenance'],
  '/hosts/:host?replace=:device': ['PUT /v1/hosts/:host/devices/:device/drain'],
  '/hosts/:hosts': ['GET /v1/cluster/ok-to-stop'],
  '/hosts': ['GET /v1/hosts', 'POST /v1/hosts/tokens'],
  '/storage': ['GET /v1/objects'],
  '/storage?search=:object': ['GET /v1/objects/:object'],
  '/storage/storages': [
    'GET /v1/storages',
    'GET /v1/storages/:storage',
    'POST /v1/storages/:storage/default',
  ],
  '/': ['GET /v1/cluster'],
  '/updates': [
    'POST /v1/cluster/update',
    'POST /v1/cluster/update/pause',
    'POST /v1/cluster/update/resume',
    'POST /v1/cluster/update/cancel',
    'GET /v1/hosts/:host/update-log',
  ],
  '/what-if': ['POST /v1/cluster/what-if'],
  '/settings/balancing': ['GET /v1/cluster/balance', 'GET /v1/cluster/balance/disks'],
  '/settings/ha': ['GET /v1/cluster/admission', 'GET /v1/ha'],
  '/settings/policies': [
    'GET /v1/policies',
    'POST /v1/policies/:policy/default',
    'DELETE /v1/policies/:policy',
  ],
  '/images': [
    'GET /v1/images',
    'GET /v1/images/:image',
    'POST /v1/images',
    'DELETE /v1/images/:image',
  ],
  '/users': ['GET /v1/users', 'GET /v1/tokens'],
};

const argument = /:(\w+)/g;

/** A button, or the path of a page. Null if the UI has neither, or the user must choose an argument. */
export function suggestionFor({ route, params, query, body }: Action): Offer | string | null {
  const values: Record<string, unknown> = { ...params, ...query, ...body };
  const isGiven = (form: string) =>
    [...form.matchAll(argument)].every(([, key = '']) => key in values);
  const filled = (form: string) =>
    form.replace(argument, (_, key: string) => encodeURIComponent(String(values[key])));
  const offer: Offer | undefined =
    route === 'POST /v1/vms/:vm/stop' && values['force'] ? forcedStop : offers[route];
  if (offer === undefined) {
    const page = Object.keys(pages).find((it) => pages[it]?.includes(route) && isGiven(it));
    return page === undefined ? null : filled(page);
  }
  const { label, typeToConfirm: word } = offer;
  return isGiven(route)
    ? { ...offer, label: filled(label), ...(word && { typeToConfirm: filled(word) }) }
    : null;
}

/** Waits for a resume and for migrations, which may still fail after the reply. */
export async function perform(action: Action): Promise<void> {
  const reply = await replyTo(requestFor(action)).finally(() => ownChanges.value++);
  if (action.route === 'POST /v1/vms/:vm/resume') await resultOf(reply as TaskReply);
  if (action.route !== 'POST /v1/vms/:vm/migrate') return;
  for (const { id } of reply as { id: string }[])
    await resultOf(await call('GET /v1/tasks/:id', { id }));
}

// The commands in the API's advice that the UI can run, or whose answer it has on a page. A pattern must match the
// whole command, so that a button never does something other than what stands beside it.

import type { InputOf } from '../../../src/api/routes/call.ts';
import { parseSize } from '../../../src/model/quantities.ts';
import type { Role } from '../../../src/model/settings/access.ts';
import { call, path } from '../api/client.ts';
import { resultOf } from '../api/task.ts';

export interface Action {
  readonly label: string;
  readonly needs: Role;
  /** What the user should know first. */
  readonly warning?: string;
  readonly typeToConfirm?: string;
  readonly run: () => Promise<unknown>;
}

/** An action, or the path of a page. */
type Suggestion = Action | string;

const action =
  (needs: Role) =>
  (label: string, run: Action['run'], warning?: string): Action => ({
    label,
    needs,
    run,
    ...(warning && { warning }),
  });
const [operator, admin] = [action('operator'), action('admin')];
const change = (vm: string, body: NonNullable<InputOf<'PATCH /v1/vms/:vm'>['body']>) =>
  operator(`Change ${vm}`, () => call('PATCH /v1/vms/:vm', { vm, body }));

const unsaved = 'Data that the guest has not saved is lost.';

/** Each `*` stands for a name, which is passed on. */
const patterns: Readonly<Record<string, (a: string, b: string, c: string) => Suggestion>> = {
  'vm start *': (vm) => operator(`Start ${vm}`, () => call('POST /v1/vms/:vm/start', { vm })),
  'vm resume *': (vm) =>
    operator(`Resume ${vm}`, () => call('POST /v1/vms/:vm/resume', { vm }).then(resultOf)),
  'vm stop *': (vm) =>
    operator(
      `Shut down ${vm}`,
      () => call('POST /v1/vms/:vm/stop', { vm }),
      'HA does not restart it.',
    ),
  'vm stop * --force': (vm) =>
    operator(
      `Power off ${vm}`,
      () => call('POST /v1/vms/:vm/stop', { vm, body: { force: true } }),
      unsaved,
    ),
  'vm reboot *': (vm) =>
    operator(
      `Reboot ${vm}`,
      () => call('POST /v1/vms/:vm/reboot', { vm }),
      'The guest shuts down first.',
    ),
  'vm reset *': (vm) =>
    operator(`Reset ${vm}`, () => call('POST /v1/vms/:vm/reset', { vm }), unsaved),
  'vm migrate *': (vm) =>
    operator(`Migrate ${vm}`, async () => {
      for (const { id } of await call('POST /v1/vms/:vm/migrate', { vm }))
        await resultOf(await call('GET /v1/tasks/:id', { id }));
    }),
  'vm migrate * --cancel': (vm) =>
    operator('Cancel the migration', () => call('POST /v1/vms/:vm/migrate/cancel', { vm })),
  'vm set * --protected yes': (vm) => change(vm, { protected: true }),
  'vm set * --protected no': (vm) => change(vm, { protected: false }),
  'vm set * --template no': (vm) => change(vm, { template: false }),
  'vm set * --separate-required no': (vm) => change(vm, { separateRequired: false }),
  'vm set * --unset affinity': (vm) => change(vm, { affinity: null }),
  'vm set * --unset together': (vm) => change(vm, { together: null }),
  'vm set * --boot disk': (vm) => change(vm, { boot: 'disk' }),
  'vm set * --boot counter': (vm) => change(vm, { boot: 'counter' }),
  'vm set * --cpu-model *': (vm, cpuModel) => change(vm, { cpuModel }),
  'vm set * --cpus *': (vm, cpus) => change(vm, { cpus: Number(cpus) }),
  'vm set * --memory *': (vm, size) => change(vm, { memoryBytes: parseSize(size) ?? 0 }),
  'vm set * --disk * --required no': (vm, disk) =>
    operator(`Make ${disk} optional`, () =>
      call('POST /v1/vms/:vm/required', { vm, body: { disk, required: false } }),
    ),
  'disk set-policy */* *': (vm, disk, policy) =>
    operator('Set the policy', () =>
      call('POST /v1/vms/:vm/disks/:disk/policy', { vm, disk, body: { policy } }),
    ),
  'disk unpin *': (vm) => operator(`Unpin ${vm}`, () => call('POST /v1/vms/:vm/unpin', { vm })),
  'backup schedule run * *': (vm, schedule) =>
    admin('Run it now', () =>
      call('POST /v1/vms/:vm/backup-schedules/:schedule/run', { vm, schedule }),
    ),
  'backup schedule resume * *': (vm, schedule) =>
    admin('Resume it', () =>
      call('POST /v1/vms/:vm/backup-schedules/:schedule/resume', { vm, schedule }),
    ),
  'backup job run *': (job) =>
    admin('Run it now', () => call('POST /v1/backup-jobs/:job/run', { job })),
  'backup job run * *': (job, vm) =>
    admin('Run it now', () => call('POST /v1/vms/:vm/backup-jobs/:job/run', { vm, job })),
  'backup job resume *': (job) =>
    admin('Resume it', () => call('POST /v1/backup-jobs/:job/resume', { job })),
  'task cancel *': (id) =>
    operator('Cancel the task', () => call('POST /v1/tasks/:id/cancel', { id })),
  'ha arm': () => admin('Arm HA', () => call('POST /v1/ha/arm')),
  'host maintenance off *': (host) =>
    admin('End the maintenance', () =>
      call('PUT /v1/hosts/:host/maintenance', { host, body: { on: false } }),
    ),
  'host remove *': (host) => ({
    ...admin(
      `Remove ${host}`,
      () => call('DELETE /v1/hosts/:host', { host }),
      'This installation can never join again.',
    ),
    typeToConfirm: host,
  }),
  'host share-ca-key': () => admin('Share the CA key', () => call('POST /v1/cluster/ca-key/share')),
  'cluster admission --action warn': () =>
    admin('Only warn', () => call('PATCH /v1/cluster/admission', { body: { action: 'warn' } })),
  'cluster shutdown --cancel': () =>
    admin('Cancel the shutdown', () => call('DELETE /v1/cluster/shutdown')),
  'cluster upgrade finish': () =>
    admin(
      'Finish the upgrade',
      () => call('POST /v1/cluster/upgrade/finish'),
      'No host can run an earlier release afterwards.',
    ),

  'vm list': () => '/vms',
  'vm (why|show) *': (vm) => path`/vms/${vm}`,
  'vm logs *': (vm) => path`/vms/${vm}/console`,
  'vm migrations': () => '/failovers/migrations',
  'disk (list *|remove */*|move */* --to STORAGE)': (vm) => path`/vms/${vm}/hardware`,
  'snapshot (list *|remove * *|remove * SNAPSHOT)': (vm) => path`/vms/${vm}/snapshots`,
  'backup schedule (list|set) *': (vm) => path`/vms/${vm}/backups`,
  'backup (list|schedule list|job list|job show *|repository list|repository set *)': () =>
    '/backups',
  'events --vm *': (vm) => path`/events?vm=${vm}`,
  'task list': () => '/tasks',
  'host (list|token)': () => '/hosts',
  'host (why|show|ok-to-stop|maintenance status) *': (host) => path`/hosts/${host}`,
  'object list( --problems)?': () => '/storage',
  'object show */*': (vm) => path`/storage?search=${vm}`,
  'storage (list|show *|default *)': () => '/storage/storages',
  'cluster status': () => '/',
  'cluster rehearse': () => '/rehearsal',
  'cluster update( (resume|cancel|pause|status|log *))?': () => '/updates',
  'cluster what-if': () => '/what-if',
  'cluster balance( --only disks)?': () => '/settings/balancing',
  '(cluster admission|ha status)': () => '/settings/ha',
  'policy (list|default NAME|remove *)': () => '/settings/policies',
  'image (list|add|add *|show *|remove *)': () => '/images',
  '(webhook|email) (list|remove *)': () => '/settings/notifications',
  '(user|token) list': () => '/users',
};

/** Not a flag, and not a placeholder such as `HOST`. */
const name = String.raw`(?![A-Z]+(?:$|[ /]))(\w[\w.:-]*)`;
const matchers = Object.entries(patterns).map(([pattern, suggest]) => ({
  expression: new RegExp(
    `^holdfast ${pattern.replaceAll('(', '(?:').replaceAll('*', () => name)}$`,
  ),
  suggest,
}));

/** Null if only the command line can do it. */
export function suggestionFor(command: string): Suggestion | null {
  for (const { expression, suggest } of matchers) {
    const match = expression.exec(command);
    if (match === null) continue;
    const [a = '', b = '', c = ''] = match.slice(1).filter(Boolean);
    return suggest(a, b, c);
  }
  return null;
}

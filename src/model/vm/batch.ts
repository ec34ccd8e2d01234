// A batch is one task that makes the same request for many VMs. These are its actions, and the VMs that each skips. The CLI and
// the web UI ask here before they begin a batch, and the task asks again at each VM's turn.

import { counted } from '../text/counted.ts';
import { isLocked } from './settings/removal-lock.ts';

export const maxBatchVms = 5000;

export const stepStates = [
  'queued',
  'running',
  'succeeded',
  'failed',
  'cancelled',
  'skipped',
] as const;
export type StepState = (typeof stepStates)[number];

/** `restore` takes VMs out of the recycle bin. */
export const batchActions = {
  start: { title: 'Start', route: 'POST /v1/vms/:vm/start' },
  stop: { title: 'Stop', route: 'POST /v1/vms/:vm/stop' },
  reboot: { title: 'Reboot', route: 'POST /v1/vms/:vm/reboot' },
  migrate: { title: 'Migrate', route: 'POST /v1/vms/:vm/migrate' },
  set: { title: 'Change', route: 'PATCH /v1/vms/:vm' },
  snapshot: { title: 'Snapshot', route: 'POST /v1/vms/:vm/snapshots' },
  backup: { title: 'Back up', route: 'POST /v1/vms/:vm/backups' },
  remove: { title: 'Remove', route: 'DELETE /v1/vms/:vm' },
  restore: { title: 'Restore', route: 'POST /v1/recycle-bin/:item/restore' },
} as const;
export type BatchAction = keyof typeof batchActions;

export const batchKind = (action: BatchAction): string => `batch.${action}`;

export const batchTitle = (action: BatchAction, vms: number): string =>
  `${batchActions[action].title} ${counted(vms, 'VM')}`;

interface BatchVm {
  readonly host: string | null;
  readonly power: string;
  readonly suspended?: unknown;
  readonly importing?: unknown;
  readonly protection: { readonly status: string };
  readonly spec: {
    readonly standby?: unknown;
    readonly template?: boolean;
    readonly removalLock?: boolean;
  };
}

const ifNeverRuns = ({ importing, spec }: BatchVm) =>
  (importing !== undefined && 'Half imported') ||
  (spec.standby ? 'A standby VM' : spec.template === true && 'A template');

/** Why the action has nothing to do for the VM; false if it has. A VM for which it would be refused is not skipped: a script must
 * learn of that failure. `to` is the target of a migration. */
export function skipReason(action: BatchAction, vm: BatchVm, to?: unknown): string | false {
  const isOff = vm.power === 'off';
  switch (action) {
    case 'start':
      return ifNeverRuns(vm) || (vm.power === 'running' && 'Already running');
    case 'stop':
      // A forced stop would discard the memory of a suspended VM.
      if (isOff && vm.suspended) return 'Suspended';
      return isOff && vm.protection.status === 'unprotected' && 'Already powered off';
    case 'reboot':
      return isOff && 'Not running';
    case 'migrate':
      return isOff ? 'Not running' : vm.host === to && `Already on ${vm.host}`;
    case 'snapshot':
      return ifNeverRuns(vm);
    default:
      return false;
  }
}

/** Why a removal will be refused, as far as the list of VMs shows that. */
export const removalObstacle = (vm: BatchVm): string | false =>
  isLocked(vm) ? 'Locked against removal' : vm.power !== 'off' && 'Not powered off';

/** Such as "3 of 5 succeeded, 1 failed, 1 skipped". */
export function stepsText(steps: readonly { readonly state: string }[]): string {
  const count = (state: StepState) => steps.filter((step) => step.state === state).length;
  const others = (['failed', 'cancelled', 'skipped'] as const)
    .filter((state) => count(state) > 0)
    .map((state) => `, ${count(state)} ${state}`);
  return `${count('succeeded')} of ${steps.length} succeeded${others.join('')}`;
}

// A rolling update of all hosts: the user's order, each host's progress, and their words. See
// docs/internals/protocols/update.md.

import { HoldfastError } from '../errors.ts';

export const rebootChoices = ['auto', 'always', 'never'] as const;
export type RebootChoice = (typeof rebootChoices)[number];

/** Only users write it. Times are milliseconds since 1970. */
export type UpdateOrder = {
  readonly id: string;
  readonly since: number;
  /** In the order of their turns. */
  readonly hosts: readonly string[];
  /** By host. One that is reinstalled under its name has no part in the update. */
  readonly installations: Readonly<Record<string, number | null>>;
  readonly state: 'running' | 'paused' | 'cancelled';
  /** Each `resume` raises it, and so ends the failures before it. */
  readonly attempt: number;
  readonly resumedAt: number;
  readonly reboot: RebootChoice;
  readonly allowDowntime: boolean;
  /** VMs with PCI or USB devices leave their hosts by a restart. `allowDowntime` implies it. */
  readonly allowRestart?: boolean;
};

export function allowsRestarts(order: {
  allowDowntime?: boolean;
  allowRestart?: boolean;
}): boolean {
  return order.allowDowntime === true || order.allowRestart === true;
}

/** In their order. A host is `pending` before its turn. */
export const updateSteps = [
  'pending',
  'waiting',
  'emptying',
  'installing',
  'rebooting',
  'recovering',
  'returning',
  'done',
] as const;
export type UpdateStep = (typeof updateSteps)[number];

/** Only the host itself writes it, before it acts on the step. */
export type UpdateProgress = {
  /** The id and the attempt of the order. */
  readonly update: string;
  readonly attempt: number;
  readonly step: UpdateStep;
  readonly since: number;
  /** The boot of the machine in which the step began. */
  readonly bootId: string;
  /** The update has put the host into maintenance, and so ends that. */
  readonly ownsMaintenance: boolean;
  /** Its script has begun, in this attempt or an earlier one. */
  readonly isTouched: boolean;
  readonly hasRebooted: boolean;
  /** Why the step has failed. */
  readonly problem: string | null;
};

export const updateStates = [
  'none',
  'running',
  'pausing',
  'paused',
  'failed',
  'cancelling',
  'cancelled',
  'done',
] as const;
export type UpdateState = (typeof updateStates)[number];

export const updateLimits = {
  /** How long a host waits for a fault of the cluster, or of its own, to end. A resync has no limit. */
  faultMs: 600_000,
  /** How long all remaining VMs may be unable to migrate. */
  blockedMs: 30_000,
  scriptMs: 2 * 3_600_000,
  /** How long the host whose turn it is may be away. */
  awayMs: 1_800_000,
} as const;

export const stepTexts: Readonly<Record<UpdateStep, string>> = {
  pending: 'pending',
  waiting: 'waiting until it may stop',
  emptying: 'migrating its VMs away',
  installing: 'running its update script',
  rebooting: 'rebooting',
  recovering: 'waiting until it is healthy and in sync',
  returning: 'bringing its VMs back',
  done: 'done',
};

/** Whether hosts are at work, and go on without the user. */
export function isUpdating(state: UpdateState): boolean {
  return state === 'running' || state === 'pausing' || state === 'cancelling';
}

export function updateRefusal(refusals: readonly string[]): HoldfastError {
  const text = `The update cannot begin: ${refusals.join('; ')}`;
  return new HoldfastError('conflict', text, { hint: '' });
}

/** The VMs with PCI or USB devices that start on a host whose turn is still to come. */
export function secondRestartTexts(
  hosts: readonly {
    readonly name: string;
    readonly restarts?: readonly { readonly name: string; readonly to: string | null }[];
  }[],
): string[] {
  return hosts.flatMap(({ restarts = [] }, turn) =>
    restarts.flatMap(({ name, to }) => {
      const next = hosts.findIndex((host) => host.name === to);
      if (next <= turn) return [];
      const more = next < hosts.length - 1 ? ', and may be in later turns too' : '';
      return `VM ${name} is restarted again in the turn of ${to}${more}.`;
    }),
  );
}

/** What a host runs that has since been replaced on its disk; empty if nothing. */
export function oldCodeTexts(host: {
  readonly rebootReason: string | null;
  readonly oldGuests: readonly string[];
}): string[] {
  return [
    ...(host.rebootReason === null ? [] : [`needs a reboot: ${host.rebootReason}`]),
    ...(host.oldGuests.length === 0 ? [] : [`guests on old code: ${host.oldGuests.join(', ')}`]),
  ];
}

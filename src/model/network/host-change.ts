// A change of the hosts' networks: the user's order, each host's progress, and their words. See
// docs/internals/protocols/host-networks.md.

import { HoldfastError } from '../errors.ts';
import type { Timings } from '../limits.ts';
import type { HostLayout } from './host-layout.ts';

/** An address that other hosts may try to reach, with the MTU of its interface; null if it is not there at that time. */
export type KnownAddress = {
  readonly host: string;
  readonly ip: string;
  readonly mtuBefore: number | null;
  readonly mtuAfter: number | null;
};

export type NetworkTurn = {
  readonly host: string;
  /** One that is reinstalled under its name has no turn. */
  readonly installation: number | null;
  readonly wanted: HostLayout;
  /** A checksum of what the plan has shown for this host. */
  readonly planned: number;
  readonly isEmptied: boolean;
};

/** Only users write it. */
export type NetworkOrder = {
  readonly id: string;
  /** In milliseconds since 1970. */
  readonly since: number;
  readonly turns: readonly NetworkTurn[];
  readonly addresses: readonly KnownAddress[];
  readonly isCancelled: boolean;
  readonly takeOver: boolean;
  readonly allowDowntime: boolean;
};

/** In their order. A host that is not emptied goes from `waiting` to `trying`, and from there to `done`. */
export const changeSteps = [
  'pending',
  'waiting',
  'emptying',
  'trying',
  'recovering',
  'returning',
  'done',
] as const;
export type ChangeStep = (typeof changeSteps)[number];

/** Only the host itself writes it, before it acts on the step. After a failure it still goes on to `done`. */
export type NetworkProgress = {
  readonly change: string;
  readonly step: ChangeStep;
  /** The change has put the host into maintenance, and so ends that. */
  readonly ownsMaintenance: boolean;
  readonly isKept: boolean;
  readonly problem: string | null;
  readonly warnings: readonly string[];
};

export const changeStates = [
  'none',
  'running',
  'cancelling',
  'cancelled',
  'failed',
  'done',
] as const;
export type ChangeState = (typeof changeStates)[number];

export const changeStepTexts: Readonly<Record<ChangeStep, string>> = {
  pending: 'pending',
  waiting: 'waiting until it may begin',
  emptying: 'migrating its VMs away',
  trying: 'trying the change',
  recovering: 'waiting until it is healthy and in sync',
  returning: 'bringing its VMs back',
  done: 'done',
};

/** Whether hosts are at work, and go on without the user. */
export function isChanging(state: ChangeState): boolean {
  return state === 'running' || state === 'cancelling';
}

/** After this time the machine undoes a trial. It outlasts the 30 s for which STP blocks a port, and leaves 10 s of a
 * minute for the rollback. A cluster with slow heartbeats also probes more slowly. */
export function trialLimitMs({
  heartbeatIntervalMs,
}: Pick<Timings, 'heartbeatIntervalMs'>): number {
  return Math.max(50_000, 40 * heartbeatIntervalMs);
}

export function changeRefusal(refusals: readonly { readonly text: string }[]): HoldfastError {
  const texts = refusals.map(({ text }) => text).join('; ');
  return new HoldfastError('conflict', `The network cannot be changed: ${texts}`, { hint: '' });
}

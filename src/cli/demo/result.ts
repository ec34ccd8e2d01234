// Computes the demo's result from what was seen before and after the failure. All functions are pure.

import type { Recovery } from '../../model/ha/recovery.ts';
import type { EventReply, RecoveryReply } from '../../schema/cluster/cluster.ts';
import type { Observation } from './observer.ts';

/** Limit for the time from the kill to the start of the guest's process on the other host, with default timings. */
export const startBoundMs = 6000;
/** Below this rate, too much can happen between two samples of the processes. */
export const leastRateHz = 50;

export interface VmResult {
  readonly name: string;
  readonly from: string;
  readonly to: string;
  readonly lastAcknowledged: number;
  /** Null for a VM that was not restarted. */
  readonly firstReadAfter: number | null;
  readonly lost: number;
  readonly recovery: Recovery | null;
}

export interface DemoResult {
  readonly ok: boolean;
  readonly hosts: number;
  readonly vms: readonly VmResult[];
  readonly maxInstancesAtOnce: number;
  readonly accelerator: string;
  /** From the failure until the service of the first VM answered again at the same address. */
  readonly serviceDownMs: number;
  /** Path of the context file, with --keep only. */
  readonly context?: string;
}

/** The number of acknowledged writes that the guest did not find again. Damage that it found counts as a loss, too. */
export function lostWrites(
  lastAcknowledged: number,
  firstReadAfter: number,
  damage: readonly string[],
): number {
  return Math.max(lastAcknowledged - firstReadAfter, damage.length > 0 ? 1 : 0, 0);
}

const eventOf: readonly (readonly [keyof Recovery, EventReply['type']])[] = [
  ['detectedAtMs', 'failover.detected'],
  ['lockFreeAtMs', 'failover.lockFree'],
  ['placedAtMs', 'failover.placed'],
  ['startedAtMs', 'failover.started'],
  ['guestReadyAtMs', 'failover.guestReady'],
];

/**
 * Converts the master's record to times since the kill. The master counts from the host's last heartbeat, which is up
 * to one interval before the kill. An event of the same step, whose wall time is known, ties both together (all hosts
 * of the demo share this machine's clock).
 */
export function sinceKill(
  record: RecoveryReply,
  events: readonly EventReply[],
  killedAt: number,
): Recovery {
  let shift = 0;
  for (const [key, type] of eventOf) {
    const time = record.recovery[key];
    const event = events.find((e) => e.type === type && e.vm === record.vm && e.at >= killedAt);
    if (time === null || event === undefined) continue;
    shift = event.at - time - killedAt;
    break;
  }
  const convert = (time: number | null): number | null =>
    time === null ? null : Math.max(0, Math.round(time + shift));
  const { recovery } = record;
  return {
    failedAtMs: 0,
    detectedAtMs: convert(recovery.detectedAtMs),
    lockFreeAtMs: convert(recovery.lockFreeAtMs),
    accessibleAtMs: convert(recovery.accessibleAtMs),
    placedAtMs: convert(recovery.placedAtMs),
    startedAtMs: convert(recovery.startedAtMs),
    guestReadyAtMs: convert(recovery.guestReadyAtMs),
  };
}

/** Everything that keeps the demo from being `ok`, each as a sentence. */
export function faults(
  vms: readonly VmResult[],
  victim: string,
  observation: Observation,
): string[] {
  const found: string[] = [];
  for (const vm of vms) {
    if (vm.from === victim && vm.to === victim) found.push(`${vm.name} did not move.`);
    if (vm.from !== victim && vm.to !== vm.from) {
      found.push(`${vm.name} was moved though its host had not failed.`);
    }
    if (vm.lost > 0) found.push(`${vm.name} lost ${vm.lost} acknowledged writes.`);
  }
  for (const [vm, count] of Object.entries(observation.maxInstances)) {
    if (count !== 1) found.push(`VM ${vm} had ${count} running instances at once.`);
  }
  const { rateHz } = observation;
  if (rateHz < leastRateHz) {
    found.push(
      `Processes were sampled only ${rateHz.toFixed(1)} times a second; a reliable result needs ${leastRateHz}.`,
    );
  }
  return found;
}

export function maxInstances(observation: Observation): number {
  return Math.max(0, ...Object.values(observation.maxInstances));
}

// What balancing aims at, the most urgent goal first. Levels are parts of a device's capacity.
// See docs/internals/protocols/space.md, "Balancing".

import type { DeviceLoad, Measure } from './balance-loads.ts';
import type { RelocationOrder } from './messages.ts';

/** How far below `fullAtPercent` a device counts as filling, and as critical. By default at 80% and 90%. */
const fillingBelowFull = 0.15;
const criticalBelowFull = 0.05;
/** A move off a filling device leaves the target device less full than the source was, by this share of its capacity. */
const fillingMargin = 0.03;
/** Devices that are not filling may differ by this much. */
export const toleratedGap = 0.2;
/** By provisioned space, a target stays below this part of the level that the source had. */
const provisionedRatio = 0.9;

export interface Goal {
  readonly why: RelocationOrder['why'];
  readonly measure: Measure;
  /** The highest level that a target may reach with a replica of the device; 0: the device is to keep its replicas. */
  readonly limit: (source: DeviceLoad) => number;
  /** The highest level that a target may have before. Absent: any. */
  readonly targetBelow?: (source: DeviceLoad) => number;
  /** If a source has no move, the later goals make room for one of its replicas. */
  readonly claimsRoom?: true;
}

export const fillingAt = ({ fullAt }: DeviceLoad): number => fullAt - fillingBelowFull;
export const criticalAt = ({ fullAt }: DeviceLoad): number => fullAt - criticalBelowFull;

/** The highest level of used space that a target may reach. Growth that is only expected must not make another device
 * critical, whose replicas would then move to the source. */
export function usedLimit({ measure }: Goal, source: DeviceLoad, target: DeviceLoad): number {
  if (measure !== 'expected') return Number.POSITIVE_INFINITY;
  return Math.max(criticalAt(target), source.level('used')) - fillingMargin;
}

function relief(measure: Measure, from: (device: DeviceLoad) => number): Goal {
  const limit = (source: DeviceLoad): number =>
    source.level(measure) >= from(source) ? source.level(measure) - fillingMargin : 0;
  return { why: 'filling', measure, limit };
}

/** A device that is nearly full now is relieved even if its targets are expected to fill up later. The last goal
 * empties the devices on which room was claimed. */
const critical: readonly Goal[] = [
  { ...relief('expected', criticalAt), claimsRoom: true },
  relief('used', criticalAt),
  relief('expected', criticalAt),
];

const systemDrive: Goal = {
  why: 'system-drive',
  measure: 'expected',
  limit: (source) => (source.isSystemDrive ? fillingAt(source) - fillingMargin : 0),
};

const even: Goal = {
  why: 'balance',
  measure: 'expected',
  limit: (source) => source.level('expected') - toleratedGap / 2,
  targetBelow: (source) => source.level('expected') - toleratedGap,
};

const provisioned: Goal = {
  why: 'balance',
  measure: 'provisioned',
  limit: (source) => source.level('provisioned') * provisionedRatio,
};

const automatic = [...critical.slice(0, -1), relief('expected', fillingAt), systemDrive, even];

export const goals = {
  /** While repair has work, or a host is away. */
  critical,
  automatic,
  /** A user also gets disks spread that hold little yet. */
  requested: [...automatic, provisioned],
} satisfies Record<string, readonly Goal[]>;

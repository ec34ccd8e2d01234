// The state of the cluster's repairs in words, for the command line and the web UI.

import { roundSize } from '../quantities.ts';
import type { RepairWaitReason } from '../redundancy.ts';
import { counted } from './counted.ts';
import { roughDuration } from './rough-duration.ts';

interface Outlook {
  readonly disks: number;
  readonly bytesLeft: number;
  readonly bytesPerSecond: number;
  readonly secondsLeft: number | null;
  readonly waits: readonly {
    readonly reason: RepairWaitReason;
    readonly disks: number;
    readonly secondsToRebuild: number | null;
  }[];
}

export const awaitedByRepair: Readonly<Record<RepairWaitReason, string>> = {
  inaccessible: 'hosts or devices that are out of reach',
  host: 'another host',
  space: 'free space',
  fault: 'a working device',
  lock: 'the lock of a VM whose host is down',
  delay: 'the repair delay',
  turn: 'its turn',
};

export function repairText(outlook: Outlook): string {
  const { disks } = outlook;
  if (disks === 0) return 'no disk lacks a replica';
  return `${counted(disks, 'disk')} ${disks === 1 ? 'lacks' : 'lack'} a replica; ${timeText(outlook)}`;
}

function timeText({ secondsLeft, bytesLeft, bytesPerSecond, waits }: Outlook): string {
  const [wait] = waits;
  const delay = waits.find(({ reason }) => reason === 'delay');
  if (wait !== undefined && delay?.secondsToRebuild != null && delay !== wait) {
    const begins = `rebuilding of ${delay.disks} begins in ${roughDuration(1000 * delay.secondsToRebuild)}`;
    return `${begins}, and repair of ${wait.disks} waits for ${awaitedByRepair[wait.reason] ?? wait.reason}`;
  }
  if (wait?.secondsToRebuild != null)
    return `rebuilding begins in ${roughDuration(1000 * wait.secondsToRebuild)}`;
  if (wait !== undefined)
    return `time unknown: repair waits for ${awaitedByRepair[wait.reason] ?? wait.reason}`;
  if (secondsLeft === null) return 'time unknown: a copy has just begun, or makes no progress';
  return `redundant in about ${roughDuration(1000 * secondsLeft)} (${roundSize(bytesLeft)} at ${roundSize(bytesPerSecond)}/s)`;
}

export function repairSharesText(shares: {
  readonly lastCopyPercent: number;
  readonly degradedPercent: number;
}): string {
  return `${shares.lastCopyPercent}% for a last copy, ${shares.degradedPercent}% for other repairs`;
}

// Drills: real failures on request. See docs/internals/protocols/drills.md.

import { HoldfastError } from '../errors.ts';
import type { RehearsedCase } from './rehearsal.ts';

export const drillKinds = ['vm', 'host'] as const;
export type DrillKind = (typeof drillKinds)[number];

export const drillLimits = {
  /** How long a host stays off its networks. */
  awayMs: { min: 5000, default: 20_000, max: 300_000 },
  /** How long the VMs may take to come back. */
  timeoutMs: { min: 1000, default: 300_000, max: 3_600_000 },
} as const;

/** The part of a drill's request that comes from the rehearsal. */
export function predictionOf({
  vms,
}: RehearsedCase): { name: string; runsAfterMs: number | null }[] {
  return vms
    .filter(({ outcome }) => outcome !== 'unaffected')
    .map(({ name, runsAfterMs }) => ({ name, runsAfterMs }));
}

export function rehearsedRefusals({ vms }: RehearsedCase): string[] {
  return vms.flatMap(({ name, weakness }) =>
    weakness === null ? [] : `VM ${name} does not come back in the rehearsal: ${weakness.text}`,
  );
}

const maxNamed = 5;

export function drillRefusal(reasons: readonly string[]): HoldfastError {
  const more = reasons.length > maxNamed ? `; and ${reasons.length - maxNamed} more` : '';
  const text = `The drill is refused: ${reasons.slice(0, maxNamed).join('; ')}${more}`;
  return new HoldfastError('conflict', text, { hint: 'No guest was killed.' });
}

export function subjectText({ kind, name }: { kind: DrillKind; name: string }): string {
  return `${kind === 'vm' ? 'VM' : 'host'} ${name}`;
}

/** How much later than in the rehearsal a VM was started. */
export function differenceText(
  vm: { runsAfterMs: number | null; predictedMs: number | null },
  duration: (ms: number) => string,
): string {
  if (vm.runsAfterMs === null || vm.predictedMs === null) return '-';
  const ms = vm.runsAfterMs - vm.predictedMs;
  return `${ms < 0 ? '-' : '+'}${duration(Math.abs(ms))}`;
}

/** Null unless the drill has passed without a VM. */
export function untestedText(report: {
  readonly outcome: string;
  readonly vms: readonly unknown[];
}): string | null {
  const isEmpty = report.outcome === 'passed' && report.vms.length === 0;
  return isEmpty ? 'No VM had to be restarted, so no failover was tested.' : null;
}

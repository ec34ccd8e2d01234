// Words about the hosts' networks that the CLI, the web UI and the provider share.

import { counted } from '../text/counted.ts';
import { bondText } from './bond-settings.ts';
import type { HostLink } from './host-report.ts';

export function linkText({ link, speedMbps }: Pick<HostLink, 'link' | 'speedMbps'>): string {
  if (link !== 'up' || speedMbps === null) return link;
  return speedMbps >= 1000 ? `${speedMbps / 1000} Gbit/s` : `${speedMbps} Mbit/s`;
}

/** Such as `active-backup, primary eno1, using eno2`. */
export function bondStateText(bond: NonNullable<HostLink['bond']>): string {
  return bond.activePort ? `${bondText(bond)}, using ${bond.activePort}` : bondText(bond);
}

/** One host's part of a plan. */
export function turnLines(turn: {
  readonly name: string;
  readonly changes: readonly string[];
  readonly warnings: readonly string[];
  readonly isEmptied: boolean;
  readonly vms: number;
}): string[] {
  const { name, changes, warnings, isEmptied, vms } = turn;
  const guests = isEmptied ? `is emptied first (${counted(vms, 'VM')})` : 'keeps its guests';
  const lines = [...changes, ...warnings.map((text) => `warning: ${text}`)];
  return [`${name} ${guests}:`, ...lines.map((line) => `  ${line}`)];
}

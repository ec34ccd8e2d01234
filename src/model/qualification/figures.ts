// How a qualification's report writes its figures, and the hosts that it knows only by number.

import { roundSize } from '../quantities.ts';

export const rateText = (bytesPerSecond: number): string => `${roundSize(bytesPerSecond)}/s`;

export function timeText(ms: number): string {
  if (ms >= 1000) return `${(ms / 1000).toFixed(1)} s`;
  return `${ms.toFixed(ms < 1 ? 2 : ms < 10 ? 1 : 0)} ms`;
}

/** "host 2", or "hosts 1, 2 and 4". */
export function hostsText(hosts: readonly number[]): string {
  const sorted = hosts.toSorted((a, b) => a - b);
  const last = sorted.pop();
  return sorted.length === 0 ? `host ${last}` : `hosts ${sorted.join(', ')} and ${last}`;
}

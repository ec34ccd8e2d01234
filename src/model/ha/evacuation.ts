// The time that emptying a host takes, in the words that the command line and the web UI share.

import { roundSize } from '../quantities.ts';

/** How long the shutdown of a host migrates its guests by default. */
export const shutdownMigrateMs = 300_000;

interface Estimate {
  readonly bytes: number;
  readonly bytesPerSecond: number;
  readonly isMeasured: boolean;
  readonly durationMs: number;
}

function roundTime(ms: number): string {
  return ms < 120_000 ? `${Math.ceil(ms / 1000)} s` : `${Math.ceil(ms / 60_000)} min`;
}

export function estimateText(host: string, estimate: Estimate): string {
  const { bytes, bytesPerSecond, isMeasured, durationMs } = estimate;
  const rate = `${isMeasured ? '' : 'an assumed '}${roundSize(bytesPerSecond)}/s`;
  return `Emptying ${host} takes about ${roundTime(durationMs)} (${roundSize(bytes)} of memory at ${rate}).`;
}

export function lateShutdownText(timeoutMs = shutdownMigrateMs): string {
  return `A shutdown migrates for only ${roundTime(timeoutMs)}, and then shuts the remaining guests down.`;
}

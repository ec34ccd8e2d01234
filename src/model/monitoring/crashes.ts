// Why a host's daemon has ended without a clean stop, as data and in words.

import { roughDuration } from '../text/rough-duration.ts';

export const crashCauses = ['error', 'out-of-memory', 'hung', 'signal'] as const;

/** The `details` of `host.crashed`. */
export type Crash = {
  readonly cause: (typeof crashCauses)[number];
  readonly pid: number;
  /** The error's first line, the signal's name, or which memory ran out; absent: unknown. */
  readonly message?: string;
  /** The function, file and line that threw the error. */
  readonly place?: string;
  /** How long a hung daemon had been silent. */
  readonly silentMs?: number;
};

/** The file in the run directory that tells a daemon of a crash. Whatever imitates a power loss removes it. */
export const runRecordName = '.last-run';

/** How long a crash or a stall stays in the status. */
export const faultShownForMs = 3_600_000;

/** How the daemon has ended, as the rest of a sentence that begins with "The daemon". */
export function crashText({ cause, message, place, silentMs }: Crash): string {
  const detail = message === undefined ? '' : `: ${message}`;
  if (cause === 'error')
    return `met an unexpected error${detail}${place === undefined ? '' : `, at ${place}`}`;
  if (cause === 'out-of-memory') return `ran out of memory${detail}`;
  if (cause === 'hung')
    return `hung, and was killed${silentMs === undefined ? '' : ` after ${roughDuration(silentMs)}`}`;
  return `was killed by ${message ?? 'a signal'}`;
}

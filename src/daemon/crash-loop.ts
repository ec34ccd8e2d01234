// Crash-loop back-off. Each start of a daemon renews its lease, so a daemon that keeps crashing would keep its VMs'
// locks although their guests have no disks most of the time. After several such starts it stays silent for two leases,
// so that HA can restart its protected VMs elsewhere. It also starts without its optional work, which may be the cause.

import { valueOr } from '../model/primitives/value-or.ts';
import { type Clock, pause } from '../ports/clock.ts';
import type { Log } from '../ports/log.ts';
import type { SmallFile } from '../ports/small-file.ts';
import type { KnownCrash } from './upkeep/run-record.ts';

const maxStarts = 5;
const withinMs = 60_000;
/** A job that crashes the daemon may run only every few minutes, which is too rare for the back-off. */
const ownFaults = { count: 3, withinMs: 600_000 };

/** Whether the daemon should start without its optional work. A kill by an unknown signal may be an operator's, so it
 * counts only at the pace that leads to the back-off. */
export function isCrashLoop(crashes: readonly KnownCrash[], nowMs: number): boolean {
  const within = (ms: number) => crashes.filter(({ atMs }) => nowMs - atMs < ms);
  const own = within(ownFaults.withinMs).filter(
    ({ crash }) => crash.cause !== 'signal' || crash.message !== undefined,
  );
  // Twice the time, because a crash is dated by the next start, which the back-off has delayed.
  return own.length >= ownFaults.count || within(2 * withinMs).length >= maxStarts;
}

/** Must be awaited before the daemon sends a heartbeat. Resolves with a function to call at a clean stop. `file` lists
 * the starts since the last clean stop. */
export async function backOffAfterCrashLoop(options: {
  readonly file: SmallFile;
  readonly clock: Clock;
  readonly log: Log;
  readonly leaseDurationMs: number;
  /** Called before the silence, in which no keeper must ask the other hosts to wait. */
  readonly onBackOff?: () => void;
}): Promise<() => Promise<void>> {
  const { file, clock, log } = options;
  // On a full device the starts are not kept, which must not prevent a daemon from starting.
  const keep = (starts: readonly number[]) =>
    file.write(JSON.stringify(starts)).catch(() => undefined);
  const nowMs = clock.now();
  const known = startsIn(await file.read().catch(() => null));
  // The clock restarts at boot, so some of these times may be from an earlier boot.
  const starts = known.filter((ms) => ms <= nowMs && nowMs - ms < withinMs);
  if (starts.length >= maxStarts) {
    const delayMs = 2 * options.leaseDurationMs;
    const seconds = delayMs / 1000;
    log.warn(
      `the daemon crashed ${starts.length} times within a minute; waiting ${seconds} s so that other hosts can restart its VMs`,
    );
    options.onBackOff?.();
    await pause(clock, delayMs);
  }
  await keep([...starts, clock.now()]);
  return () => keep([]);
}

/** Returns the starts in the file. A damaged or unreadable file must not prevent a daemon from starting either. */
function startsIn(text: string | null): readonly number[] {
  const found: unknown = valueOr(() => JSON.parse(text ?? '[]'), null);
  return Array.isArray(found) ? found.filter((one) => typeof one === 'number') : [];
}

// A daemon that ends again and again soon after its start must not keep its VMs. With each start it says that it lives,
// so their locks stay with it, although its guests have no disks most of the time. After some such starts it therefore
// says nothing for a while, so that other hosts may start the VMs that are protected.

import { type Clock, pause } from '../ports/clock.ts';
import type { Log } from '../ports/log.ts';
import type { SmallFile } from '../ports/small-file.ts';

const mostStarts = 5;
const withinMs = 60_000;

/** Must be awaited before anybody hears of this daemon. Resolves with a function to call when the daemon was told to
 * end and does so. `file` has the starts that were not followed by such an end. */
export async function restAfterShortLives(options: {
  readonly file: SmallFile;
  readonly clock: Clock;
  readonly log: Log;
  readonly leaseDurationMs: number;
}): Promise<() => Promise<void>> {
  const { file, clock, log } = options;
  // On a full device the starts are not kept, which must not prevent a daemon from starting.
  const keep = (starts: readonly number[]) =>
    file.write(JSON.stringify(starts)).catch(() => undefined);
  const nowMs = clock.now();
  const known = startsIn(await file.read().catch(() => null));
  // The clock starts again with the machine, so some of these times may be of an earlier run of it.
  const starts = known.filter((ms) => ms <= nowMs && nowMs - ms < withinMs);
  if (starts.length >= mostStarts) {
    const restMs = 2 * options.leaseDurationMs;
    const seconds = restMs / 1000;
    log.warn(
      `the daemon has ended ${starts.length} times within a minute: it waits ${seconds} s, so that others may start its VMs`,
    );
    await pause(clock, restMs);
  }
  await keep([...starts, clock.now()]);
  return () => keep([]);
}

/** Returns the starts in the file. A damaged or unreadable file must not prevent a daemon from starting either. */
function startsIn(text: string | null): readonly number[] {
  try {
    const found: unknown = JSON.parse(text ?? '[]');
    return Array.isArray(found) ? found.filter((one) => typeof one === 'number') : [];
  } catch {
    return [];
  }
}

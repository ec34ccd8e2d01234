// The scrub verifies all components of a device against their checksums once per interval, so that bit rot is found
// while another replica can still repair it. It reads small pieces at even intervals, and yields to guest requests.
// Holes are not read, but keep their share of the interval.

import type { ComponentId } from '../../model/ids.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import { HoleSkipper } from '../block/hole-skipper.ts';
import type { BorrowedComponent } from './open-components.ts';

const pieceBytes = 1024 * 1024;
/** While requests are in flight, a piece is delayed by `yieldMs`, at most `maxYields` times. */
const yieldMs = 50;
const maxYields = 20;
/** Where there is nothing to scrub yet, the scrub polls again after an interval divided by this. */
const emptyPart = 100;

export interface Scrub {
  stop(): void;
}

export function createScrub(options: {
  readonly clock: Clock;
  readonly intervalMs: number;
  /** Any number, another one after each start of the daemon. It says where to begin: if that was always the same place,
   * a host that is often restarted would never come to the last ones. */
  readonly start: number;
  readonly list: () => Promise<readonly ComponentId[]>;
  readonly use: (id: ComponentId) => Promise<BorrowedComponent>;
  readonly isBusy: () => boolean;
  readonly onBad: (component: BorrowedComponent['component'], offset: number) => void;
  readonly log: Log;
}): Scrub {
  const { clock, intervalMs, log } = options;
  let timer: Timer | null = null;
  let stopped = false;

  function pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      timer = clock.after(ms, resolve);
    });
  }

  async function yieldToRequests(): Promise<void> {
    for (let tries = 0; tries < maxYields && !stopped && options.isBusy(); tries += 1) {
      await pause(yieldMs);
    }
  }

  async function scrubOne(id: ComponentId, shareMs: number): Promise<void> {
    let used = await options.use(id);
    const { sizeBytes } = used.component.meta;
    const holes = new HoleSkipper((offset, length, done) =>
      used.component.emptyBytes(null, offset, length, (_error, bytes) => done(bytes)),
    );
    try {
      const pieces = Math.max(1, Math.ceil(sizeBytes / pieceBytes));
      for (let done = 0; done < pieces && !stopped; done += 1) {
        await pause(shareMs / pieces);
        await yieldToRequests();
        if (stopped) return;
        if (used.isClosed()) used = await options.use(id);
        const { component } = used;
        const offset = ((options.start + done) % pieces) * pieceBytes;
        const rest = Math.min(sizeBytes - offset, (pieces - done) * pieceBytes);
        const empty = await new Promise<number>((resolve) => holes.skip(offset, rest, resolve));
        if (stopped) return;
        if (empty >= pieceBytes) {
          const more = Math.floor(empty / pieceBytes) - 1;
          done += more;
          await pause((more * shareMs) / pieces);
          continue;
        }
        const bad = await component.verify(offset, Math.min(pieceBytes, sizeBytes - offset));
        for (const one of bad) options.onBad(component, one);
      }
    } finally {
      if (!stopped) await used.release();
    }
  }

  async function pass(): Promise<void> {
    const ids = await options.list();
    if (ids.length === 0) return pause(intervalMs / emptyPart);
    const first = options.start % ids.length;
    for (const id of [...ids.slice(first), ...ids.slice(0, first)]) {
      if (stopped) return;
      await scrubOne(id, intervalMs / ids.length).catch(async (error: unknown) => {
        // The component was removed meanwhile, or its device has failed, which is reported elsewhere.
        log.debug(`component ${id} could not be scrubbed: ${String(error)}`);
        await pause(intervalMs / ids.length);
      });
    }
  }

  async function run(): Promise<void> {
    await pause(intervalMs / emptyPart);
    while (!stopped) {
      await pass().catch(async (error: unknown) => {
        log.debug(`the components could not be listed: ${String(error)}`);
        await pause(intervalMs / emptyPart);
      });
    }
  }

  void run();
  return {
    stop() {
      stopped = true;
      timer?.cancel();
    },
  };
}

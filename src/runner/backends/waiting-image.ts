// Makes the requests of a relayed image wait for Ceph, as they do if QEMU opens the image itself. They fail only where the
// guest gains by that: the target of a move that Ceph holds up would otherwise hold up the guest's own disk.

import { HoldfastError, isError } from '../../model/errors.ts';
import { type Clock, pause } from '../../ports/clock.ts';
import type { OpenImage } from '../../ports/disk-provider.ts';

/** `disk`: the guest depends on the image. `copy`: it is the target of a move that is not committed. */
export type RelayUse = 'disk' | 'copy' | 'closed';

const checkMs = 5000;
const fullRetryMs = 1000;
/** A copy outlasts the half minute in which Ceph marks a silent OSD down. */
const copyTimeoutMs = 90_000;

/** `image` must have been opened with `waits`. */
export function waitingImage(image: OpenImage, clock: Clock, use: () => RelayUse): OpenImage {
  function answer<Result>(request: Promise<Result>): Promise<Result> {
    const sentAtMs = clock.now();
    return new Promise((resolve, reject) => {
      const check = (): void => {
        const [now, waitedMs] = [use(), clock.now() - sentAtMs];
        if (now === 'disk' || (now === 'copy' && waitedMs < copyTimeoutMs)) {
          timer = clock.after(checkMs, check);
          return;
        }
        const text = `Ceph did not answer within ${Math.round(waitedMs / 1000)} s`;
        reject(new HoldfastError('outcome-unknown', text));
      };
      let timer = clock.after(checkMs, check);
      request.finally(() => timer.cancel()).then(resolve, reject);
    });
  }

  /** A full pool refuses the requests of the daemon's clients. A refused request cannot arrive late, so it may be repeated. */
  async function run<Result>(send: () => Promise<Result>): Promise<Result> {
    for (;;) {
      try {
        return await answer(send());
      } catch (error) {
        if (!isError(error, 'disk-full') || use() !== 'disk') throw error;
      }
      await pause(clock, fullRetryMs);
    }
  }

  return {
    ...image,
    read: (offset, length) => run(() => image.read(offset, length)),
    write: (offset, data) => run(() => image.write(offset, data)),
    zero: (offset, length) => run(() => image.zero(offset, length)),
    flush: () => run(() => image.flush()),
  };
}

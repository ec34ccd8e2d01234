// Makes the requests of a relayed image wait for Ceph, as they do if QEMU opens the image itself. They fail only where the
// guest gains by that: the target of a move that Ceph holds up would otherwise hold up the guest's own disk.

import { HoldfastError } from '../../model/errors.ts';
import type { Clock } from '../../ports/clock.ts';
import type { OpenImage } from '../../ports/disk-provider.ts';
import type { PatientClient } from './patient-client.ts';

/** `disk`: the guest depends on the image. `copy`: it is the target of a move that is not committed. */
export type RelayUse = 'disk' | 'copy' | 'closed';

const checkMs = 5000;
/** A copy outlasts the half minute in which Ceph marks a silent OSD down. */
const copyTimeoutMs = 90_000;

/** `image` is the first that `client` has. Each must have been opened with `waits`. */
export function waitingImage(
  image: OpenImage,
  client: PatientClient,
  clock: Clock,
  use: () => RelayUse,
): OpenImage {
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

  return {
    ...image,
    read: (...range) => answer(client.run((now) => now.read(...range))),
    allocated: (...range) => answer(client.run((now) => now.allocated(...range))),
    write: (...request) => answer(client.run((now) => now.write(...request))),
    zero: (...range) => answer(client.run((now) => now.zero(...range))),
    flush: () => answer(client.run((now) => now.flush())),
  };
}

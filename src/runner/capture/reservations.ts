// Tells a capture's scratch area what other operations have reserved on this host's devices, so that it leaves them that space.
// See docs/internals/protocols/space.md.

import { sameJson } from '../../model/json.ts';
import type { ReservedBytes } from '../../ports/capture/scratch-files.ts';
import type { Preservation } from '../../storage/api/transfers.ts';
import type { RunnerContext } from '../context.ts';

const pollMs = 1000;

/** Resolves when the scratch area has the present figures. It gets later ones until the result is closed. */
export async function followReservations(
  { self, storage, clock }: RunnerContext,
  preservation: Preservation,
): Promise<{ close(): void }> {
  function reservedHere(): ReservedBytes {
    const devices = storage.hosts().find(({ host }) => host === self)?.devices ?? [];
    return Object.fromEntries(
      devices.flatMap(({ name, store }) =>
        store === null ? [] : [[name, storage.space.reservedOn(store)]],
      ),
    );
  }
  let told = reservedHere();
  await preservation.setReserved(told);
  function poll(): void {
    const reserved = reservedHere();
    // A scratch area that does not answer has failed, and reports that itself.
    if (!sameJson(reserved, told)) preservation.setReserved(reserved).catch(() => undefined);
    told = reserved;
    timer = clock.after(pollMs, poll);
  }
  let timer = clock.after(pollMs, poll);
  return { close: () => timer.cancel() };
}

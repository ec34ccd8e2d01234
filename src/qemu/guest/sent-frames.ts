// Counts the frames that a guest has sent. Its cards send only while its kernel runs, so that is a sign of life.

import { readFileSync } from 'node:fs';
import { isBridged, type Nic } from '../../model/vm/nic.ts';
import { cardId } from '../devices/nics.ts';
import { ifRefused, type QmpClient, type QmpObject } from '../qmp/qmp.ts';
import type { Tap } from '../run-files.ts';

/** The first transmit queue of a virtio card. */
const transmitQueue = 1;

/** A tap receives what its guest sends. Unlike /sys, this file shows the daemon's own network namespace. */
function sentThrough(taps: readonly Tap[]): number {
  const rows = readFileSync('/proc/thread-self/net/dev', 'utf8').matchAll(/(\S+): *\d+ +(\d+)/g);
  return [...rows]
    .filter(([, name]) => taps.some((tap) => tap.name === name))
    .reduce((sum, [, , packets]) => sum + Number(packets), 0);
}

/** See `Guest.sentFrames`. With user networking only the queue of a virtio card has a counter. */
export async function sentFrames(
  qmp: Pick<QmpClient, 'execute'>,
  taps: readonly Tap[],
  nics: readonly Nic[],
): Promise<number | null> {
  let count = sentThrough(taps);
  for (const { name } of nics.filter((nic) => !isBridged(nic))) {
    const path = `/machine/peripheral/${cardId(name)}/virtio-backend`;
    const queue = await qmp
      .execute('x-query-virtio-queue-status', { path, queue: transmitQueue })
      .catch(ifRefused);
    const used = (queue as QmpObject | undefined)?.['used-idx'];
    if (typeof used !== 'number') return null;
    count += used;
  }
  return count;
}

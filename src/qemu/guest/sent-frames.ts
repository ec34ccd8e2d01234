// Counts the frames that a guest has sent. Its cards send only while its kernel runs, so that is a sign of life.

import { readFileSync } from 'node:fs';
import { isError } from '../../model/errors.ts';
import { sum } from '../../model/primitives/totals.ts';
import { isBridged, type Nic } from '../../model/vm/nic.ts';
import { cardId } from '../devices/nics.ts';
import { ifRefused, type QmpClient, type QmpObject } from '../qmp/qmp.ts';
import type { Tap } from '../run-files.ts';

/** The first transmit queue of a virtio card. */
const transmitQueue = 1;
/** Well below the interval of the hang watch, which discards a late poll. */
const answerMs = 2000;

/** A tap receives what its guest sends. Unlike /sys, this file shows the daemon's own network namespace. */
function sentThrough(taps: readonly Tap[]): number {
  const rows = readFileSync('/proc/thread-self/net/dev', 'utf8').matchAll(/(\S+): *\d+ +(\d+)/g);
  return [...rows]
    .filter(([, name]) => taps.some((tap) => tap.name === name))
    .reduce((sum, [, , packets]) => sum + Number(packets), 0);
}

/** Null: the card has no counter. User networking runs in QEMU's main loop, so nothing is sent while that does not answer. */
async function sentByUserCard(
  qmp: Pick<QmpClient, 'execute'>,
  { name }: Nic,
): Promise<number | null> {
  const path = `/machine/peripheral/${cardId(name)}/virtio-backend`;
  const queue = await qmp
    .execute('x-query-virtio-queue-status', { path, queue: transmitQueue }, answerMs)
    .catch((error: unknown) => (isError(error, 'timeout') ? { 'used-idx': 0 } : ifRefused(error)));
  const used = (queue as QmpObject | undefined)?.['used-idx'];
  return typeof used === 'number' ? used : null;
}

/** See `Guest.sentFrames`. With user networking only the queue of a virtio card has a counter. `qmp` is null while it is disconnected. */
export async function sentFrames(
  qmp: Pick<QmpClient, 'execute'> | null,
  taps: readonly Tap[],
  nics: readonly Nic[],
): Promise<number | null> {
  const counts = await Promise.all(
    nics.filter((nic) => !isBridged(nic)).map(async (nic) => qmp && sentByUserCard(qmp, nic)),
  );
  return counts.every((count) => count !== null) ? sentThrough(taps) + sum(counts) : null;
}

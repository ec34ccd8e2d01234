// The last source of a merging recovery: replicas whose `.head` file is lost or whose data file is cut. Their bytes are read
// without checksums.

import { limits } from '../../model/limits.ts';
import type { Component } from '../../model/record.ts';
import { noPayload } from '../../peer/frame.ts';
import type { TypedPeer } from '../../peer/typed-peer.ts';
import { zeroRuns } from '../block/zero-runs.ts';
import { maxPieceBytes, type SalvagedPiece, type SalvageMessages } from './messages.ts';
import type { Survey, Survivor } from './survey.ts';

const probeTimeoutMs = 3000;

/** Marks such replicas in the stripes that have no whole one. Reading them is slow, because their holes are not skipped. */
export function withBareFiles(peer: TypedPeer<SalvageMessages>, layout: Survey): Promise<Survey> {
  const probed = async (one: Survivor): Promise<Survivor> => {
    if (one.facts !== null) return one;
    const reading = readBare(peer, one.component, 0, limits.blockBytes, probeTimeoutMs);
    return reading.then(
      (): Survivor => ({ ...one, isBare: true }),
      () => one,
    );
  };
  const isWhole = ({ state }: Survivor): boolean => state === 'current' || state === 'stale';
  return Promise.all(
    layout.map(async (all) => (all.some(isWhole) ? all : Promise.all(all.map(probed)))),
  );
}

export function readBare(
  peer: TypedPeer<SalvageMessages>,
  { id, host, sizeBytes, grown }: Component,
  offset: number,
  limit: number,
  timeoutMs: number,
): Promise<SalvagedPiece & { readonly bytes: Uint8Array }> {
  const end = Math.min(limit, offset + maxPieceBytes);
  const request = { component: id, offset, end, sizeBytes, isGrown: grown === true };
  return new Promise((resolve, reject) =>
    peer.request(
      host,
      'salvage.unchecked',
      request,
      noPayload,
      timeoutMs,
      (error, reply, bytes) => {
        if (error !== null) return reject(error);
        const data = zeroRuns(bytes, offset).filter(({ isZero }) => !isZero);
        const unverifiedBytes = data.reduce((sum, { length }) => sum + length, 0);
        resolve({ offset, bad: reply.bad, unverifiedBytes, bytes });
      },
    ),
  );
}

// A moving stripe and its successor are one replica when partial replicas are planned.

import { expect, it } from 'vitest';
import * as records from '../../../../test/support/records.ts';
import { componentId, hostId, storeId } from '../../../model/ids.ts';
import { timings } from '../../../model/limits.ts';
import type { Component, PartialReplica } from '../../../model/record.ts';
import { missingCopy, type PartialView, reasonToRemove, wantedBases } from './partial-plan.ts';

/** The letter names the host, and the digit the stripe. */
function part(name: string): Component {
  const host = hostId(name.slice(0, 1));
  return { id: componentId(name), host, store: storeId(name), sizeBytes: 2 ** 20 };
}

function disk(mirrors: string[], inSync: string) {
  const stripesOf = (mirror: string) => ({ stripes: mirror.split(' ').map(part) });
  return records.disk(1, {
    policy: { failuresToTolerate: mirrors.length - 2, stripes: 2 },
    blueprint: { stripeBytes: 2 ** 20, mirrors: mirrors.map(stripesOf) },
    inSync: inSync.split(' ').map(componentId),
  });
}

const without = (away: string): PartialView => ({
  timings,
  isStopping: () => false,
  awayMs: ({ host }) => (host === away ? 60_000 : null),
  isDead: () => false,
  placementHosts: () => [],
});
const mirrored = ['a0 a1', 'b0 b1', 'a0 a1new'];

it('keeps the partial replica on another host when the successor joins', () => {
  const record = disk(mirrored, 'a0 a1 a1new');
  const partial: PartialReplica = { ...part('c1'), stripe: 1, base: componentId('b1'), salt: '' };
  expect(reasonToRemove(without('b'), record, partial, false)).toBeNull();
  expect(wantedBases(without('b'), record, 1)).toEqual([part('b1')]);
});

it('offers the old component as a base while the host of a move is away', () => {
  expect(wantedBases(without('a'), disk(mirrored, 'b0 b1'), 1)).toContainEqual(part('a1'));
});

it('lets no operation wait for the successor of a single replica', () => {
  const writer = { isResyncing: true, isFailing: () => false };
  expect(missingCopy(without('b'), disk(['a0 a1', 'a0 a1new'], 'a0 a1'), writer)).toBeNull();
});

it('moves a partial replica away from the device to which the last replica has moved, if there is another', () => {
  const record = {
    ...disk(['a0 a1', 'b0 b1'], 'a0 a1'),
    policy: { failuresToTolerate: 1, stripes: 2 },
  };
  const beside = { ...part('a0'), id: componentId('partial') };
  const partial: PartialReplica = { ...beside, stripe: 0, base: componentId('b0'), salt: '' };
  const reasonWith = (...stores: string[]) => {
    const devices = stores.map((name) => ({
      store: storeId(name),
      class: 'fast',
      freeBytes: 2 ** 30,
    }));
    const host = {
      host: beside.host,
      kind: 'full',
      store: beside.store,
      freeBytes: 2 ** 30,
      devices,
    };
    return reasonToRemove({ ...without('b'), placementHosts: () => [host] }, record, partial, true);
  };
  expect([reasonWith('a0'), reasonWith('a0', 'a2')]).toEqual([
    null,
    expect.stringContaining('moved'),
  ]);
});

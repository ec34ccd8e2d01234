// The simulator's check of writes to an image counts a daemon's client from its first request.

import { expect, it } from 'vitest';
import { Images } from '../../../../src/simulator/checkers/storage/images.ts';
import { Cluster } from '../../../support/cluster.ts';

it('reports the first write of a client that was opened before the present user', () => {
  const { ceph } = new Cluster({ hosts: 3, ceph: true }).world;
  const said: string[] = [];
  const checker = new Images({ world: { ceph }, report: (invariant) => said.push(invariant) });
  const image = { name: 'one' };
  const [former, present] = ['host-1', 'host-2'].map((host) => ({ host, guest: null }));
  checker.imageUsed(image, present, 200);
  checker.imageUsed(image, former, 100);
  checker.imageWritten(image, present);
  expect(said).toEqual([]);
  checker.imageWritten(image, former);
  expect(said).toEqual(['no-stale-write']);
});

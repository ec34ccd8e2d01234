// A disk's export and its overlays, where the record and the open objects differ.

import { expect, it } from 'vitest';
import { overlaysOf } from '../../../../src/model/snapshots/chain.ts';
import { MiB, webWithSnapshots } from './web-with-snapshots.ts';

it('gives a disk with overlays no qcow2 layer, whatever level its host has heard of', async () => {
  const web = await webWithSnapshots(true, { disks: [{ sizeBytes: MiB }] });
  await web.create('a');
  Object.assign(web.cluster.workload, { forcesQcow2: true });
  await web.create('b');
  expect(overlaysOf(web.owner.manager.vm('web').spec, 'disk0')).toHaveLength(2);
});

// Clones of a VM with blocks that no replica can read, and what the status says about those blocks.

import { expect, it } from 'vitest';
import { hostId } from '../../../src/model/ids.ts';
import { Cluster } from '../../support/cluster.ts';
import { served } from './served-cluster.ts';

it('names the block, and then copies all the rest', async () => {
  const { cluster, manager, runVm, run } = await served(new Cluster({ hosts: 1 }));
  await runVm('web', 'host-1', { policy: 'single', hosts: [hostId('host-1')] });
  await cluster.run(4000);
  await manager.stopVm('web', { force: true });
  const [{ offset }] = cluster.machine('host-1').disk.corrupt(1);

  const { err } = await run('vm clone web copy');
  expect(err).toContain(`at byte ${offset} of web/disk0 is unreadable`);
  expect(err).toContain('--skip-unreadable');
  expect((await run('cluster status')).out.replace(/\s+/g, ' ')).toContain(
    `4096 bytes at ${offset} of disk0`,
  );

  const { out } = await run('vm clone web copy --skip-unreadable --output json');
  expect(JSON.parse(out).lacks.ranges).toEqual([
    { disk: 'disk0', offsetBytes: offset, lengthBytes: 4096 },
  ]);
  expect((await run('vm show copy')).out).toContain('This clone lacks 4 KiB');
});

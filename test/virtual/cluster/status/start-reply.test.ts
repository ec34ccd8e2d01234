// The reply to a start describes the guest that now runs, although its host's VM list may arrive later.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster } from '../../../support/cluster.ts';

it('says that a VM started on another host runs there', async () => {
  const cluster = await Cluster.started({ hosts: 3 });
  await cluster.makeWeb({ disks: [{ sizeBytes: 2 ** 22 }] });
  const { manager } = cluster.machine('host-1');
  const start = manager.startVm('web', { on: hostId('host-2') });
  const seen = await cluster.wait(
    start.then((reply) => ({ reply, listed: manager.vm('web').power, on: cluster.running('web') })),
  );
  expect(seen.listed).not.toBe('running'); // the race was reached
  expect(seen).toMatchObject({ on: ['host-2'], reply: { power: 'running', host: 'host-2' } });
});

// A daemon stalls in the middle of a user's command. When it resumes, the command's premises no longer hold, and the
// user has retried on another host.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster } from '../../../support/cluster.ts';
import { firstOf, slowWrites } from '../../../support/effort.ts';

const disks = [{ sizeBytes: 4 * 2 ** 20 }];

it.each(firstOf(1, [100, 0, 1000]))(
  'a VM that was started anew is not stopped by who stood still while stopping it (%d ms after)',
  async (ms) => {
    const cluster = await Cluster.started({ hosts: 5, writeIntervalMs: slowWrites(1000) });
    await cluster.runWeb({ disks });
    const two = cluster.machine('host-2');
    const four = cluster.machine('host-4');
    cluster.machine('host-1').crash();
    await cluster.run(500);
    four.manager.stopVm('web', { force: true }).catch(() => undefined);
    await cluster.run(ms);
    four.virtual.freezeDaemon();
    await cluster.run(10_000);
    await cluster.wait(two.manager.stopVm('web', { force: true }));
    await cluster.wait(two.manager.startVm('web', { on: hostId('host-2') }));
    await cluster.run(20_000);
    four.virtual.thawDaemon();
    await cluster.run(60_000);
    expect(cluster.running('web')).toEqual(['host-2']);
  },
);

// The question to the other hosts is under way for as long as a message takes there and back.
it.each(firstOf(1, [0.1, 0.3]))(
  'a host that is back is not removed by who stood still while removing it (%d ms after)',
  async (ms) => {
    const cluster = await Cluster.started({ hosts: 4, writeIntervalMs: slowWrites(1000) });
    await cluster.makeWeb({ disks, protected: false });
    const three = cluster.machine('host-3');
    const four = cluster.machine('host-4');
    three.crash();
    await cluster.run(20_000);
    const removal = four.manager.removeHost('host-3').then(() => 'removed', String);
    await cluster.run(ms);
    four.virtual.freezeDaemon();
    await three.boot();
    await cluster.run(10_000);
    const { manager } = cluster.machine('host-1');
    await cluster.wait(manager.startVm('web', { on: three.name }));
    await cluster.run(10_000);
    four.virtual.thawDaemon();
    await cluster.wait(removal);
    await cluster.run(60_000);
    expect(cluster.running('web')).toEqual(['host-3']);
  },
);

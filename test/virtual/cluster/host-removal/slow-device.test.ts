// Two hosts that hold the replicas of one disk are removed through different hosts, and a device takes seconds to
// record it.

import { expect, it } from 'vitest';
import { Cluster } from '../../../support/cluster.ts';

it.each([0, 2000, 3500])(
  'two hosts that are removed one soon after the other (%i ms) do not take the last copies along, where a device is slow',
  async (ms) => {
    const cluster = await Cluster.started({ hosts: 5 });
    await cluster.makeWeb({ disks: [{ sizeBytes: 4 * 2 ** 20 }] });
    for (const name of ['host-1', 'host-2']) cluster.machine(name).crash();
    await cluster.run(10_000);
    cluster.machine('host-4').virtual.config.memberWriteMs = 5000;
    const remove = (asked: string, host: string) =>
      cluster
        .machine(asked)
        .manager.removeHost(host)
        .then(() => 'removed', String);
    const first = remove('host-4', 'host-1');
    await cluster.run(ms);
    const said = await cluster.wait(Promise.all([first, remove('host-5', 'host-2')]));
    expect(said).not.toEqual(['removed', 'removed']);
  },
);

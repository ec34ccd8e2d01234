// A disk is lost for good while it is served, with writes that can not be made durable any more. Who served it is gone.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { NbdClient } from '../../../../src/simulator/world/guest/nbd-client.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

it('its VM is not kept from running without it', async () => {
  const cluster = await Cluster.started({ hosts: 4, timings: { repairDelayMs: 60_000 } });
  const policy = { failuresToTolerate: 0, stripes: 1 };
  await cluster.makeWeb({
    disks: [{ sizeBytes: 4 * MiB }, { sizeBytes: 4 * MiB, required: false, policy }],
    objectHosts: { disk1: [hostId('host-4')] },
  });
  const one = cluster.machine('host-1');
  const service = await cluster.wait(
    one.manager.serveDisk('web', {
      disk: 'disk1',
      socket: '/s/web.sock',
      readOnly: false,
      onEnded: () => {},
    }),
  );
  const program = { receive: (callback: () => void) => callback() };
  const writer = new NbdClient(cluster.world.time, one.virtual.streams, '/s/web.sock', program);
  expect(
    await cluster.wait(
      new Promise<number>((r) => writer.write(0, new Uint8Array(4096).fill(7), false, r)),
    ),
  ).toBe(0);
  cluster.machine('host-4').crash(); // for good
  await cluster.run(1000);
  const finished = service.finish().then(
    () => null,
    (error: unknown) => error,
  );
  await cluster.run(20_000);
  await cluster.wait(service.close());
  expect(await finished).toMatchObject({ code: 'stopped' });
  await cluster.run(5000);
  await cluster.wait(one.manager.startVm('web', {}));
});

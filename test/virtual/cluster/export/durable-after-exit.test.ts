// What a client of `disk serve` wrote is durable when the command has ended well, as with qemu-nbd: who copies an
// image in with a program that does not flush removes the image then.

import { expect, it } from 'vitest';
import { NbdClient } from '../../../../src/simulator/world/guest/nbd-client.ts';
import { Cluster, fastPolicy, MiB } from '../../../support/cluster.ts';

const devices = [{ name: 'hdd', class: 'fast', diskBytes: 1000 * MiB }] as const;

it.each([0, 4000])(
  'keeps what was written when the service has closed well; a sync takes %i ms',
  async (syncMs) => {
    const cluster = await Cluster.started({ hosts: 3, devices });
    const one = cluster.machine('host-1');
    await cluster.makeWeb({ name: 'web', disks: [{ sizeBytes: 4 * MiB }], policy: fastPolicy });
    await cluster.run(1000);
    const serve = () =>
      cluster.wait(
        one.manager.serveDisk('web', {
          disk: 'disk0',
          socket: '/s/web.sock',
          readOnly: false,
          onEnded: () => {},
        }),
      );
    const program = { receive: (callback: () => void) => callback() };
    const connect = () =>
      new NbdClient(cluster.world.time, one.virtual.streams, '/s/web.sock', program);
    const first = await serve();
    const writer = connect();
    for (let at = 0; at < 64; at += 1) {
      const wrote = new Promise<number>((resolve) =>
        writer.write(at * 4096, new Uint8Array(4096).fill(7), false, resolve),
      );
      expect(await cluster.wait(wrote)).toBe(0);
    }
    writer.close();
    await cluster.run(100);
    for (const { virtual } of cluster.machines)
      virtual.device('hdd').disk.syncsAtMs = cluster.now() + syncMs;
    await cluster.wait(first.finish());
    for (const machine of cluster.machines) machine.crash();
    await cluster.run(5000);
    for (const machine of cluster.machines) await machine.boot();
    await cluster.run(20_000);
    await serve();
    const reader = connect();
    let lost = 0;
    for (let at = 0; at < 64; at += 1) {
      const data = await cluster.wait(
        new Promise<Uint8Array>((resolve) => reader.read(at * 4096, 4096, resolve)),
      );
      if (data[0] !== 7) lost += 1;
    }
    expect(lost).toBe(0);
  },
);

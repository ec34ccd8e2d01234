// `vm convert` on a simulated cluster. The converter spoils the disks while it works, and the guests check every block that
// they read. So each `start` here proves that no half-converted disk has reached a guest.

import { expect, it } from 'vitest';
import { HoldfastError } from '../../../../src/model/errors.ts';
import { hardDisks } from '../../../../src/model/vm/vm.ts';
import { MiB, webWithSnapshots } from './web-with-snapshots.ts';

const unconverted = ['sata', 'scsi', 'e1000e'];

async function imported() {
  const web = await webWithSnapshots(true, {
    disks: [
      { sizeBytes: MiB, bus: 'sata', serial: 'A1' },
      { sizeBytes: MiB, bus: 'scsi' },
    ],
    nics: [{ user: true, model: 'e1000e', mtu: 1400 }],
  });
  const { cluster, owner, other } = web;
  const convert = () => owner.manager.guestConversions.start('web', null);
  await expect(cluster.wait(convert())).rejects.toThrow('while it runs');
  await web.stop();
  const spec = () => other().vm('web').spec;
  return {
    ...web,
    convert,
    spec,
    devices: () => [
      ...hardDisks(spec().disks).map(({ bus }) => bus ?? 'virtio'),
      spec().nics?.[0]?.model,
    ],
    /** Resolves when the disks are spoilt. */
    async halfConvert() {
      owner.virtual.converter.durationMs = 600_000;
      const task = await cluster.wait(convert());
      await cluster.run(1000);
      expect(JSON.stringify(await cluster.wait(other().tasks.get(task.id)))).toContain(
        'Converting',
      );
      return task;
    },
  };
}

it('switches only the devices whose drivers the guest has got, and can be reverted', async () => {
  const web = await imported();
  const { nics } = web.spec();
  for (const [virtioDisks, virtioCards, devices] of [
    [false, false, unconverted],
    [true, false, ['virtio', 'virtio', 'e1000e']],
    [true, true, ['virtio', 'virtio', 'virtio']],
  ] as const) {
    web.owner.virtual.converter.outcome = { virtioDisks, virtioCards, notes: [] };
    await web.done(web.convert());
    expect(web.devices()).toEqual(devices);
  }
  expect(web.spec().nics).toEqual([{ ...nics?.[0], model: 'virtio' }]);
  expect(web.spec().disks[0]).toMatchObject({ serial: 'A1' });
  expect(web.listed().at(-1)).toBe('before-convert-3 ready');
  await web.start();
  await web.revert('before-convert');
  expect(web.devices()).toEqual(unconverted);
});

it('leaves nothing after a failure, a cancellation or a full device', async () => {
  const web = await imported();
  const { cluster, owner, other } = web;
  const before = { ...web.spec(), version: expect.any(Number) };
  owner.virtual.converter.outcome = new HoldfastError('guest-failed', 'no bootloader detected');
  expect(await web.outcome(web.convert())).toBe('Cannot convert VM web: no bootloader detected');
  expect(web.spec()).toEqual(before);

  const task = await web.halfConvert();
  await cluster.run(7000); // the sweeps of all hosts leave it alone
  for (const { name, manager } of [owner, cluster.machine('host-2')]) {
    await expect(cluster.wait(manager.startVm('web', { on: name }))).rejects.toThrow(
      /convert|lock/,
    );
    await expect(cluster.wait(manager.guestConversions.start('web', null))).rejects.toThrow(
      'convert',
    );
  }
  await cluster.wait(other().tasks.cancel(task.id));
  expect(await web.outcome(Promise.resolve(task))).toContain('cancelled');
  expect(web.spec()).toEqual(before);

  const last = await web.halfConvert();
  await web.leaveRoom(-MiB);
  expect(await web.outcome(Promise.resolve(last))).toMatch(/full|space/);
  await web.leaveRoom(500 * MiB);
  await web.start();
  expect(web.devices()).toEqual(unconverted);
});

it.each(['crash', 'killDaemon'] as const)('is undone by another host after %s', async (fault) => {
  const web = await imported();
  const { cluster, owner, other } = web;
  await web.halfConvert();
  owner[fault]();
  expect(web.listed()).toEqual(['before-convert reverting']);
  // Once the sweep comes first, and once a start that is tried all the time.
  if (fault === 'crash')
    await cluster.until(() => web.listed()[0] === 'before-convert ready', 30_000);
  for (let tries = 0; tries < 100 && cluster.running('web').length === 0; tries += 1)
    await cluster
      .wait(other().startVm('web', { on: cluster.machine('host-3').name }))
      .catch(() => cluster.run(200));
  await web.writes();
  expect([web.listed(), web.devices()]).toEqual([['before-convert ready'], unconverted]);
});

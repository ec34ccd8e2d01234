// Incremental backups of an RBD image whose VM is stopped in between. The simulator compares each backup with the disk.

import { expect, it } from 'vitest';
import { ChangingWeb, events } from '../backup/changing-web.ts';
import { storage } from './web-on-ceph.ts';

async function backedUp() {
  const web = await ChangingWeb.running(1, storage);
  const { ceph, copies } = web.cluster.world;
  const image = [...ceph.images.values()][0]!;
  const reasons = async () => {
    const { fullReads = [] } = await web.backUp('near');
    expect(copies.wrongBackups).toEqual([]);
    return fullReads.map(({ disk, reason }) => `${disk} ${reason}`);
  };
  await reasons();
  await web.writes();
  return { web, ceph, image, reasons };
}

it('reads only the changes after a stop, a start, a reboot and a migration', async () => {
  const { web, reasons } = await backedUp();
  const sequences = [
    ['stop'],
    [],
    ['start'],
    ['reboot'],
    ['migration'],
    ["guest's own power-off"],
    ['start', 'stop'],
  ] as const;
  for (const sequence of sequences) {
    for (const name of sequence) await events[name].run(web);
    expect(await reasons(), sequence.join()).toEqual([]);
  }
});

it.each(['off', 'started again'])(
  'reads all of an image that another program has locked while the VM was off: %s',
  async (state) => {
    const { web, image, reasons } = await backedUp();
    await web.stop();
    image.lockings += 1;
    if (state !== 'off') await web.start();
    expect(await reasons()).toEqual(['disk0 outside-store']);
    expect(await reasons()).toEqual([]);
  },
);

it('reads all of an image for as long as another program holds its lock', async () => {
  const { web, ceph, image, reasons } = await backedUp();
  await web.stop();
  image.lockOwner = ceph.openForeign(image.name);
  expect(await reasons()).toEqual(['disk0 outside-store']);
  expect(await reasons()).toEqual(['disk0 outside-store']);
});

it('reads all of an image without an object map after a stop', async () => {
  const { web, image, reasons } = await backedUp();
  await web.stop();
  image.hasExclusiveLock = false;
  await web.start();
  expect(await reasons()).toEqual(['disk0 outside-store']);
});

it('stops a VM although Ceph does not answer for the stamp, and then reads all', async () => {
  const { web, ceph, reasons } = await backedUp();
  ceph.delaysMs.set('stamp', 60_000);
  await web.stop();
  expect(web.vm.power).toBe('off');
  ceph.delaysMs.clear();
  expect(await reasons()).toEqual(['disk0 outside-store']);
});

// Disks that are added, grown and removed between snapshots.

import { expect, it } from 'vitest';
import { MiB, webWithSnapshots } from './web-with-snapshots.ts';

it.each([true, false])(
  'gives each snapshot its own disks back (running: %s)',
  async (isRunning) => {
    const web = await webWithSnapshots(true);
    const { manager } = web.owner;
    const use = () => (isRunning ? web.writes() : web.start().then(web.stop));
    if (!isRunning) await web.stop();
    await web.create('a');
    await web.done(manager.addDisk('web', { sizeBytes: MiB }, null));
    await web.done(manager.resizeDisk('web', 'disk0', { addBytes: MiB }, null));
    await use();
    await web.create('b');
    await use();
    await web.create('c');
    await web.removeDisk('disk1');
    await web.cluster.run(3000);
    await web.done(manager.resizeDisk('web', 'disk0', { addBytes: MiB }, null));
    await web.remove('b');
    expect(web.disks()).toEqual({ disk0: 3, disk2: 1 });
    await web.revert('c');
    await use();
    expect(web.disks()).toEqual({ disk0: 2, disk1: 1, disk2: 1 });
    await web.revert('a');
    await use();
    expect(web.disks()).toEqual({ disk0: 1, disk1: 1 });

    await web.removeDisk('disk1');
    await web.done(manager.resizeDisk('web', 'disk0', { addBytes: MiB }, null));
    await web.remove('a', true);
    await use();
    expect(manager.object('web/disk0').sizeBytes).toBe(2 * MiB);
    await web.cluster.until(() => web.components() === 2, 20_000);
    expect(manager.events().filter(({ type }) => type === 'vm.diskAttached')).toEqual([]);
  },
);

// Live migration with real QEMU: the target builds the same machine, and an abort works in each of QEMU's states.
// test/machine/process-guest/migration.test.ts has the driver's own logic.

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { newHardware } from '../../../src/model/vm/hardware.ts';
import { runFiles } from '../../../src/qemu/run-files.ts';
import { patience } from '../../support/guest-conformance.ts';
import { beginMigration, migrate, twoHosts } from '../../support/guest-migration.ts';
import {
  clock,
  disk,
  events,
  farMs,
  launchOf,
  lines,
  needGuestImage,
  numbers,
  typed,
  untilItCounts,
} from '../../support/guests.ts';
import { askQemu, qemuDriver } from './hardware-support.ts';
import { tempFolder, until } from './support.ts';

beforeAll(needGuestImage);

const served = async (name) => ({ name, socket: (await disk(tempFolder())).socket });

describe('a QEMU guest', { timeout: patience }, () => {
  test('keeps the machine that it has, whatever its definition says by now', async () => {
    const [one, two] = await twoHosts(qemuDriver);
    const names = ['disk0', 'disk1', 'disk2', 'disk3'];
    const [disk1, disk2, disk3, cdrom] = await Promise.all(
      [...names.slice(1), 'cdrom'].map(served),
    );
    // The source allocates clusters after the target has opened the image.
    const disk0 = { name: 'disk0', path: join(tempFolder(), 'image'), format: 'qcow2' };
    execFileSync('qemu-img', ['create', '-f', 'qcow2', disk0.path, '64M']);
    const launch = launchOf(null, {
      disks: [disk0],
      absentDisks: ['disk1', 'disk2', 'disk3', 'cdrom'],
      diskOrder: names,
      cdrom: { disk: 'cdrom', ejected: false },
      hardware: newHardware('pc-q35-7.2', 'qemu64', { disks: names, nics: ['nic0'] }),
      nics: [{ name: 'nic0', mac: '52:54:00:12:34:56', model: 'virtio', restrict: true }],
      cloudInit: {},
      generation: 1,
    });
    const guest = await one.driver.start(launch);
    const seen = events(guest);
    await untilItCounts(seen);
    for (const late of [disk1, disk3, cdrom]) await guest.attachDisk(late);
    await until(() => lines(seen).some((line) => /^disks .*disk3/.test(line)));

    const generationId = async ({ runDir }: { runDir: string }) =>
      (await askQemu(runFiles(runDir, launch.vm), 'query-vm-generation-id')).guid;
    const firstId = await generationId(one);
    const changed = launchOf(null, { cpus: 2, disks: [disk0, disk1, disk2, disk3, cdrom] });
    const there = await migrate(guest, one, two, changed);
    await untilItCounts(there.seen);
    expect(numbers(there.seen)[0]).toBeGreaterThan(numbers(seen).at(-1));
    expect(there.guest.disks).toEqual(['disk0', 'disk1', 'disk3', 'cdrom']);
    expect(readFileSync(runFiles(two.runDir, launch.vm).serialLog, 'utf8')).toContain('wrote');
    expect((await there.guest.usage()).cpuMs).toBeGreaterThan(0);

    expect(await generationId(two)).toBe(firstId);

    // The guest lets go of a disk that this host has not asked for.
    await askQemu(runFiles(two.runDir, launch.vm), 'device_del', { id: 'virtio-disk3' });
    expect(await until(() => typed(there.seen, 'deviceLeft'))).toMatchObject({ name: 'disk3' });
    await until(async () => (await there.guest.hotplug.presence('disk3')) === 'absent');
    await there.guest.hotplug.plug({ name: 'disk3', sizeBytes: 2 ** 20 }, disk3.socket);

    await there.guest.attachDisk(disk2);
    await there.guest.setCdromEjected(true);
    // Saved memory is loaded in the same way after a revert.
    const back = await migrate(there.guest, two, one, { ...changed, generation: 2 });
    expect(await generationId(one)).not.toBe(firstId);
    await untilItCounts(back.seen);
    for (const { seen: arrived } of [there, back]) {
      expect(lines(arrived).filter((line) => /^(read|error|verify)/.test(line))).toEqual([]);
      expect(typed(arrived, 'mute')).toBeUndefined();
    }
    await back.guest.powerDown();
    expect(await until(() => typed(back.seen, 'exited'))).toMatchObject({ clean: true });
    expect(String(execFileSync('qemu-img', ['check', disk0.path]))).toContain('No errors');
  });

  test('runs on at its source after an abort, and after a restart of the daemon', async () => {
    const [one, two] = await twoHosts(qemuDriver);
    // Without recorded hardware, and with nothing to boot: only the firmware runs.
    const launch = launchOf(null, { boot: 'disk', absentDisks: ['disk0'] });
    let guest = await one.driver.start(launch);
    await guest.attachDisk(await served('disk0'));
    const begin = async (limits = {}) =>
      beginMigration(guest, one, two, { ...launch, disks: [await served('disk0')] }, limits);
    const status = async () =>
      (await askQemu(runFiles(one.runDir, launch.vm), 'query-status')).status;

    const slow = await begin({ bandwidthBytesPerSecond: 100_000 });
    await until(async () => (await slow.outgoing.progress()).sentBytes > 0);
    expect((await slow.outgoing.progress()).totalBytes).toBeGreaterThan(launch.memoryBytes);
    await slow.outgoing.abort();
    await expect(slow.incoming.received()).rejects.toMatchObject({ code: 'guest-failed' });
    // The broken channels may be noticed before the target's QEMU has exited.
    await slow.arrived.kill();

    // At this rate the transfer would outlast the test.
    const lifted = await begin({ bandwidthBytesPerSecond: 1000 });
    await until(async () => (await lifted.outgoing.progress()).sentBytes > 0);
    await lifted.outgoing.liftBandwidthLimit();
    await lifted.outgoing.converged();
    await lifted.outgoing.abort();
    await lifted.arrived.kill();

    for (const stopped of ['finish-migrate', 'postmigrate']) {
      for (const isRestarted of [false, true]) {
        const { arrived, outgoing, transfer } = await begin();
        await (stopped === 'postmigrate' ? transfer() : outgoing.converged());
        expect(await status()).toBe(stopped);
        if (isRestarted) {
          await guest.detach();
          [guest] = await one.restart();
          expect(guest.state).toBe('paused');
          await guest.resume(clock.now() + farMs);
        } else await outgoing.abort();
        expect(await status()).toBe('running');
        await arrived.kill();
      }
    }
  });
});

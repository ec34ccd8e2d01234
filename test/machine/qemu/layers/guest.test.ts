// Layers under a real QEMU guest, and in the jailed qemu-storage-daemon.

import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { emptyLayerImage, layerObjectBytes } from '../../../../src/model/qcow2/layer-image.ts';
import { newHardware } from '../../../../src/model/vm/hardware.ts';
import { patience } from '../../../support/guest-conformance.ts';
import { migrate, twoHosts } from '../../../support/guest-migration.ts';
import {
  clock,
  events,
  farMs,
  launchOf,
  lines,
  needGuestImage,
  numbers,
  untilItCounts,
} from '../../../support/guests.ts';
import { isListening } from '../../../support/listening.ts';
import { qemuDriver } from '../hardware-support.ts';
import { run, tempFolder, until } from '../support.ts';

const sizeBytes = 64 * 2 ** 20;

beforeAll(needGuestImage);

/** A raw base and empty layers, each served from a file of fixed size. */
function chainOf(layers: number, disk = 'disk0') {
  const folder = tempFolder();
  const objects = Array.from({ length: layers + 1 }, async (_, index) => {
    const name = index === 0 ? disk : `${disk}-s${index}`;
    const [path, socket] = [join(folder, name), join(folder, `${name}.sock`)];
    writeFileSync(path, index === 0 ? '' : emptyLayerImage(sizeBytes));
    truncateSync(path, index === 0 ? sizeBytes : layerObjectBytes(sizeBytes));
    run('nbdkit', ['--foreground', '--unix', socket, 'file', path]);
    await until(() => isListening(socket));
    return { name, socket, path };
  });
  return Promise.all(objects);
}

async function mergeUntilHeld(layers, layer: string): Promise<void> {
  await layers.startMerge('disk0', layer);
  await until(async () => (await layers.mergeProgress()).isReady);
  await layers.holdMerge();
}

describe('layers', { timeout: patience }, () => {
  test('are added, migrated and merged while the guest counts, across daemons', async () => {
    const [one, two] = await twoHosts(qemuDriver);
    const [base, first, second, third, unused] = await chainOf(4);
    const launch = (...disk0) => launchOf(base.socket, { layers: { disk0 } });
    let guest = await one.driver.start(launch(first));
    let seen = events(guest);
    await untilItCounts(seen);
    for (const layer of [second, third, unused]) {
      await guest.layers.prepare({ disk0: layer });
      await guest.layers.hold();
      if (layer !== unused) await guest.layers.switchOver();
      await guest.layers.release();
      await untilItCounts(seen);
    }
    expect(await guest.layers.chains()).toEqual({ disk0: ['disk0-s1', 'disk0-s2', 'disk0-s3'] });

    await expect(migrate(guest, one, two, launch(first))).rejects.toThrow('snapshots have just');
    ({ guest, seen } = await migrate(guest, one, two, launch(first, second, third)));
    await untilItCounts(seen);

    const merges = [
      [third, 'kept'],
      [second, 'merged'],
      [first, 'merged'],
      [third, 'merged'],
    ] as const;
    for (const [{ name }, outcome] of merges) {
      await mergeUntilHeld(guest.layers, name);
      expect(lines(seen).filter((line) => /^(error|verify)/.test(line))).toEqual([]);
      await guest.detach();
      [guest] = await two.restart();
      seen = events(guest);
      expect(guest.layers.unsettled).toEqual({ kind: 'merge', disk: 'disk0', layer: name });
      await until(() => guest.layers.chains().catch(() => null));
      await guest.layers.settleMerge(outcome);
      await untilItCounts(seen);
    }
    expect(await guest.layers.chains()).toEqual({});
    await guest.kill();
    for (const { path: filename } of [first, second, third]) {
      const image = { driver: 'qcow2', backing: null, file: { driver: 'file', filename } };
      execFileSync('qemu-img', ['check', `json:${JSON.stringify(image)}`]);
    }

    guest = await one.driver.start(launchOf(base.socket));
    const again = events(guest);
    // SeaBIOS hangs for ever if it is reset in its first milliseconds.
    await untilItCounts(again);
    // A reset during a hold must not leave the processors stopped.
    await guest.layers.hold();
    await guest.reset();
    await until(() => again.some(({ type }) => type === 'reset'));
    await guest.layers.release();
    await untilItCounts(again);
    expect(numbers(again)[0]).toBeGreaterThan(numbers(seen).at(-1));
    expect(lines(again).filter((line) => /^(error|verify.*bad)/.test(line))).toEqual([]);
  });

  test('of a disk that the guest was suspended without are plugged in after the resume', async () => {
    const driver = await qemuDriver({ host: 'host-1', runDir: tempFolder() });
    const [[disk0], [disk1, layer]] = await Promise.all([chainOf(0), chainOf(1, 'disk1')]);
    const memory = { name: 'memory', socket: join(tempFolder(), 'memory.sock') };
    run('nbdkit', ['--foreground', '--unix', memory.socket, 'memory', '1G']);
    await until(() => isListening(memory.socket));
    const diskOrder = ['disk0', 'disk1'];
    const hardware = newHardware('pc-q35-7.2', 'qemu64', { disks: diskOrder, nics: [] });
    const launch = launchOf(disk0.socket, { diskOrder, hardware });
    const saved = await driver.start({ ...launch, absentDisks: ['disk1'] });
    await untilItCounts(events(saved));
    const saving = await saved.saveMemory(memory);
    await saving.converged();
    await saving.finish();
    await saved.kill();

    const whole = { ...launch, disks: [disk0, disk1], layers: { disk1: [layer] } };
    const guest = await driver.startFromSavedMemory(whole, memory);
    const seen = events(guest);
    await guest.incoming.received();
    await guest.incoming.activate(whole.epoch, clock.now() + farMs);
    await untilItCounts(seen);
    expect(guest.disks).toEqual(['disk0']);
    await guest.hotplug.plug({ name: 'disk1', sizeBytes }, disk1.socket, [layer]);
    expect(await guest.layers.chains()).toEqual({ disk1: ['disk1-s1'] });
    await guest.kill();
  });

  test('are served as one disk, and merged, without a guest', async () => {
    const { layerFormat } = await qemuDriver({ host: 'host-1', runDir: tempFolder() });
    const chain = await chainOf(2);
    const socket = join(tempFolder(), 'served.sock');
    async function io(depth: number, readOnly: boolean, ...commands: string[]) {
      const request = { chain: chain.slice(0, depth), readOnly, socket, exportName: 'disk0' };
      const served = await layerFormat.serve(request);
      const options = ['-fraw', ...(readOnly ? ['-r'] : []), ...commands.map((it) => `-c${it}`)];
      const { status } = spawnSync('qemu-io', [...options, `nbd+unix:///?socket=${socket}`]);
      await served.flush();
      await served.close();
      return status;
    }
    const merge = (depth: number) =>
      layerFormat.merge({
        chain: chain.slice(0, depth),
        sizeBytes,
        onProgress() {},
        isCancelled: () => false,
      });
    const newest = ['read -P1 0 4k', 'read -P2 4k 4k', 'read -P0 8k 4k', 'read -P1 12k 1012k'];

    expect(await io(2, false, 'write -P1 0 1M')).toBe(0);
    expect(await io(3, false, 'write -P2 4k 4k', 'write -z 8k 4k')).toBe(0);
    expect(await io(2, true, 'read -P1 0 1M')).toBe(0);
    expect(await io(1, true, ...newest)).toBe(1);
    expect(await io(3, true, ...newest)).toBe(0);
    await layerFormat.grow(chain, sizeBytes + 2 ** 20);
    expect(await io(3, false, 'write -P3 64M 1M')).toBe(0);
    newest.push('read -P3 64M 1M');
    truncateSync(chain[0].path, sizeBytes + 2 ** 20);
    await merge(3);
    await merge(2);
    expect(await io(1, true, ...newest)).toBe(0);
    expect(existsSync(socket)).toBe(false);
  });
});

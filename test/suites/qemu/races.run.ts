// Many merges, moves, and moves that are cancelled or fail, under a guest that writes without a pause. Most of QEMU's defects here are races, which one
// operation rarely meets. ROUNDS comes from the environment.

import { existsSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, onTestFailed, test } from 'vitest';
import { emptyLayerImage, layerObjectBytes } from '../../../src/model/qcow2/layer-image.ts';
import { runFiles } from '../../../src/qemu/run-files.ts';
import { qemuDriver } from '../../machine/qemu/hardware-support.ts';
import { run, tempFolder, until } from '../../machine/qemu/support.ts';
import {
  bootImages,
  clock,
  events,
  farMs,
  launchOf,
  lines,
  needGuestImage,
  untilItCounts,
} from '../../support/guests.ts';

const rounds = Number(process.env['ROUNDS'] ?? 20);
const sizeBytes = 16 * 2 ** 20;

beforeAll(needGuestImage);

test(`the guest survives ${rounds} merges and moves`, async () => {
  const [folder, runDir] = [tempFolder(), tempFolder()];
  async function served(name: string, isLayer = false) {
    const [path, socket] = [join(folder, name), join(folder, `${name}.sock`)];
    writeFileSync(path, isLayer ? emptyLayerImage(sizeBytes) : '');
    truncateSync(path, isLayer ? layerObjectBytes(sizeBytes) : sizeBytes);
    // The delay keeps a write of the guest in flight most of the time.
    const faults = [`wdelay=${isLayer ? 0 : 10}ms`, 'error-rate=1', `error-file=${path}.fails`];
    run('nbdkit', [
      '--foreground',
      `--pidfile=${path}.pid`,
      '--unix',
      socket,
      '--filter=error',
      '--filter=delay',
      'file',
      path,
      ...faults,
    ]);
    await until(() => existsSync(`${path}.pid`));
    return { name, socket };
  }
  const append = bootImages.counter.append.replace(/interval_ms=\d+/, 'interval_ms=1');
  // The C library then overwrites freed memory, and checks its lists when they are used.
  const qemuPath = join(folder, 'qemu');
  const tunables = 'glibc.malloc.tcache_count=0:glibc.malloc.perturb=165';
  writeFileSync(qemuPath, `#!/bin/sh\nGLIBC_TUNABLES=${tunables} exec qemu-system-x86_64 "$@"\n`, {
    mode: 0o755,
  });
  const driver = await qemuDriver({
    runDir,
    qemuPath,
    jail: { isEnabled: false },
    bootImages: { counter: { ...bootImages.counter, append } },
  });
  let disk = await served('disk0');
  const guest = await driver.start(launchOf(disk.socket));
  const { layers, blockCopy } = guest;
  onTestFailed(() => console.error(readFileSync(runFiles(runDir, guest.vm).guestLog, 'utf8')));
  const seen = events(guest);
  async function addLayer(name: string): Promise<string> {
    await layers.prepare({ disk0: await served(name, true) });
    await layers.hold();
    await layers.switchOver();
    await layers.release();
    return name;
  }

  await untilItCounts(seen);
  for (let round = 0; round < rounds; round++) {
    guest.extend(clock.now() + farMs);
    await layers.startMerge('disk0', await addLayer(`disk0-s${2 * round}`));
    await until(async () => (await layers.mergeProgress()).isReady);
    await layers.holdMerge();
    await layers.settleMerge('merged');

    await blockCopy.start('disk0', `${round}x`, await served(`lost-${round}`));
    await until(async () => (await blockCopy.progress()).isReady);
    if (round % 2 === 1) {
      writeFileSync(join(folder, `lost-${round}.fails`), '');
      await expect(until(() => blockCopy.progress().then(() => false))).rejects.toThrow(
        'Input/output error',
      );
    }
    await blockCopy.settle('source');

    // On a layer, the source of the move is a qcow2 image.
    await addLayer(`disk0-s${2 * round + 1}`);
    disk = await served(`target-${round}`);
    await blockCopy.start('disk0', String(round), disk);
    await until(async () => (await blockCopy.progress()).isReady);
    await blockCopy.hold();
    await blockCopy.settle('target');
    const before = seen.length;
    await until(() => seen.length > before + 1 || guest.state === 'exited');
    expect(guest.state, `round ${round}`).toBe('running');
  }
  await guest.kill();

  const again = events(await driver.start(launchOf(disk.socket)));
  await untilItCounts(again);
  expect(lines(again)).toContainEqual(expect.stringMatching(/^verify ok/));
  expect(lines(seen).filter((line) => line.startsWith('error'))).toEqual([]);
});

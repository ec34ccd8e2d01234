// A guest that writes to a file without a pause is stopped and continued many times: see the defect `stop-interrupt`.
// QEMU runs on one core, where its main thread often overtakes the I/O thread.

import { existsSync, readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { hasDefect } from '../../../src/model/qemu/defects.ts';
import { newHardware } from '../../../src/model/vm/hardware.ts';
import { filterNodeOf } from '../../../src/qemu/block-copy/completion-filter.ts';
import { fileNodeName } from '../../../src/qemu/devices/layer-nodes.ts';
import { runFiles } from '../../../src/qemu/run-files.ts';
import { askQemu, qemuDriver } from '../../machine/qemu/hardware-support.ts';
import { run, tempFolder, until } from '../../machine/qemu/support.ts';
import {
  bootImages,
  clock,
  events,
  farMs,
  launchOf,
  lines,
  needGuestImage,
  numbers,
  untilItCounts,
} from '../../support/guests.ts';

const hardware = newHardware('pc-q35-7.2', 'qemu64', { disks: ['disk0'], nics: [] });
const sizeBytes = 256 * 2 ** 20;

beforeAll(needGuestImage);

function file() {
  const path = join(tempFolder(), 'disk');
  writeFileSync(path, '');
  truncateSync(path, sizeBytes);
  return { name: 'disk0', path, format: 'raw' };
}

async function served() {
  const { name, path } = file();
  const socket = `${path}.sock`;
  run('nbdkit', ['--foreground', `--pidfile=${path}.pid`, '--unix', socket, 'file', path]);
  await until(() => existsSync(`${path}.pid`));
  return { name, socket };
}

async function writingTo(disk) {
  const [qemuPath, runDir] = [join(tempFolder(), 'qemu'), tempFolder()];
  const [, core] = /Cpus_allowed_list:\s*(\d+)/.exec(readFileSync('/proc/self/status', 'utf8'));
  writeFileSync(qemuPath, `#!/bin/sh\nexec taskset -c ${core} qemu-system-x86_64 "$@"\n`, {
    mode: 0o755,
  });
  const append = bootImages.counter.append.replace(/interval_ms=\d+/, 'interval_ms=0');
  const driver = await qemuDriver({
    runDir,
    qemuPath,
    jail: { isEnabled: false },
    bootImages: { counter: { ...bootImages.counter, append } },
  });
  const guest = await driver.start(launchOf(null, { disks: [disk], hardware }));
  const seen = events(guest);
  await untilItCounts(seen);
  const ask = (command, options?) => askQemu(runFiles(runDir, guest.vm), command, options);
  async function goesOn() {
    guest.extend(clock.now() + farMs);
    const before = numbers(seen).at(-1);
    await expect
      .poll(() => numbers(seen).at(-1), { interval: 5, timeout: 30_000 })
      .toBeGreaterThan(before + 1);
  }
  async function survivesStops(count: number) {
    for (let round = 0; round < count; round++) {
      await ask('stop');
      await ask('cont');
      await goesOn();
    }
  }
  return { guest, seen, ask, goesOn, survivesStops };
}

test('a guest with a disk at a path writes on after each stop', async () => {
  const { seen, survivesStops } = await writingTo(file());
  await survivesStops(100);
  expect(lines(seen).filter((line) => line.startsWith('error'))).toEqual([]);
});

test('a move goes on after an attempt that has only added the filter, and can be cancelled with the filter in use', async () => {
  const { guest, ask, goesOn } = await writingTo(await served());
  const { blockCopy } = guest;
  const nodes = () => ask('query-named-block-nodes', { flat: true });
  for (const side of ['source', 'target'] as const) {
    await blockCopy.start('disk0', side, file());
    await until(async () => (await blockCopy.progress()).isReady);
    const image = (await nodes()).find(({ drv }) => drv === 'file')['node-name'];
    const names = (await nodes()).map((node) => node['node-name']);
    const filter = filterNodeOf(names.find((name) => fileNodeName(name) === image));
    const { major, minor, micro } = (await ask('query-version')).qemu;
    const isAffected = hasDefect(`${major}.${minor}.${micro}`, 'stop-interrupt');
    if (isAffected) await ask('blockdev-add', { driver: 'blkreplay', 'node-name': filter, image });
    await blockCopy.hold();
    await blockCopy.settle(side);
    await goesOn();
    if (side === 'source') expect((await nodes()).map(({ drv }) => drv)).not.toContain('file');
    else {
      const children = (await ask('query-blockstats')).map(({ parent }) => parent?.['node-name']);
      expect(children).toContain(isAffected ? filter : image);
    }
  }
});

test('a guest also writes on if its disk moves to files, which stay thin and are closed afterwards', async () => {
  const { guest, seen, ask, goesOn, survivesStops } = await writingTo(await served());
  const { blockCopy } = guest;
  async function move(id: string, target, side: 'source' | 'target') {
    await blockCopy.start('disk0', id, target);
    await until(async () => (await blockCopy.progress()).isReady);
    if (side === 'target') await blockCopy.hold();
    await blockCopy.settle(side);
    await goesOn();
  }

  let last = file();
  for (let round = 0; round < Number(process.env['ROUNDS'] ?? 10); round++) {
    if (round % 2 === 1) await move(`${round}n`, await served(), 'target');
    await move(`${round}x`, file(), 'source');
    last = file();
    await move(`${round}`, last, 'target');
    // Later, the guest's own writes fill the disk.
    if (round === 0) expect(statSync(last.path).blocks * 512).toBeLessThan(sizeBytes / 2);
    await survivesStops(10);
  }
  const nodes = await ask('query-named-block-nodes', { flat: true });
  expect(nodes.filter(({ drv }) => drv === 'file')).toHaveLength(1);
  await guest.diskSizes.grow('disk0', 2 * sizeBytes, false);
  expect(statSync(last.path).size).toBe(2 * sizeBytes);
  await goesOn();
  await guest.hotplug.unplug('disk0');
  await until(async () => (await guest.hotplug.presence('disk0')) === 'absent');
  expect(await ask('query-named-block-nodes')).toEqual([]);
  await guest.kill();

  const again = await writingTo(last);
  expect(lines(again.seen)).toContainEqual(expect.stringMatching(/^verify ok/));
  expect(numbers(again.seen)[0]).toBeGreaterThan(numbers(seen).at(-1));
});

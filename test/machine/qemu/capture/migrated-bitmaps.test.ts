// What a real QEMU knows of the changes since a backup, after it has migrated. Only the firmware runs, and the test
// writes through the guest's device.

import { truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createStreams } from '../../../../src/platform/net/streams.ts';
import { runFiles } from '../../../../src/qemu/run-files.ts';
import { sink } from '../../../../src/runner/capture/preserved-disk.ts';
import { createLocalNbd } from '../../../../src/storage/export/local-nbd.ts';
import { patience } from '../../../support/guest-conformance.ts';
import { beginMigration, migrate, twoHosts } from '../../../support/guest-migration.ts';
import { clock, farMs, launchOf, log } from '../../../support/guests.ts';
import { askQemu, qemuDriver } from '../hardware-support.ts';
import { tempFolder } from '../support.ts';

const MiB = 2 ** 20;
const nbd = createLocalNbd(createStreams(), log);

/** The offsets in MiB at which changes begin; null if they are unknown. */
async function changesOf(guest, sizeBytes: number, keepAs?: string): Promise<number[] | null> {
  const { layers, copyBeforeWrite: filter } = guest;
  const ranges: { offset: number; end: number }[] = [];
  const to = { name: 'sink', socket: join(tempFolder(), 'sink'), sizeBytes };
  const device = sink(sizeBytes, async (offset, length) => {
    ranges.push({ offset, end: offset + length });
  });
  const server = await nbd.serve({ socket: to.socket, exportName: to.name }, device);
  try {
    await filter.prepare({ disk0: to });
    await layers.hold();
    await filter.insert();
    const isKnown = await filter.sendChanges('disk0', 'repo', to).then(
      () => true,
      () => false,
    );
    if (keepAs !== undefined) await filter.keep('repo', keepAs);
    await filter.remove();
    await layers.release();
    const firsts = ranges.filter(({ offset }) => !ranges.some(({ end }) => end === offset));
    return isKnown ? firsts.map(({ offset }) => offset / MiB).sort((a, b) => a - b) : null;
  } finally {
    await server.close();
  }
}

async function backedUp(sizeBytes: number) {
  const [one, two] = await twoHosts(qemuDriver);
  const path = join(tempFolder(), 'image');
  writeFileSync(path, '');
  truncateSync(path, sizeBytes);
  const launch = launchOf(null, { boot: 'disk', disks: [{ name: 'disk0', path, format: 'raw' }] });
  const guest = await one.driver.start(launch);
  expect(await changesOf(guest, sizeBytes, 'first')).toBeNull();
  async function write({ runDir }: { runDir: string }, atMiB: number): Promise<void> {
    const device = '/machine/peripheral/virtio-disk0/virtio-backend';
    const command = { 'command-line': `qemu-io -d ${device} "write -q ${atMiB}M 4k"` };
    expect(await askQemu(runFiles(runDir, launch.vm), 'human-monitor-command', command)).toBe('');
  }
  return { one, two, launch, guest, path, write };
}

test('the changes outlive failed and successful migrations', { timeout: patience }, async () => {
  // At the usual granularity, the migration of this disk would not converge.
  const sizeBytes = 4 * 2 ** 40;
  const { one, two, launch, guest, write } = await backedUp(sizeBytes);
  await write(one, 128);
  const failed = await beginMigration(guest, one, two, launch);
  await failed.transfer();
  await failed.outgoing.abort();
  await failed.arrived.kill();
  await write(one, 256);
  expect(await changesOf(guest, sizeBytes)).toEqual([128, 256]);

  const { arrived, incoming, outgoing, transfer } = await beginMigration(guest, one, two, launch);
  await outgoing.converged();
  await write(one, 384);
  await transfer();
  await guest.kill();
  await incoming.activate(guest.epoch + 1, clock.now() + farMs);
  await write(two, 512);
  const back = (await migrate(arrived, two, one, launch)).guest;
  expect(back.copyBeforeWrite.keptFor('repo')).toBe('first');
  expect(await changesOf(back, sizeBytes, 'second')).toEqual([128, 256, 384, 512]);
  await write(one, 1);
  expect(await changesOf(back, sizeBytes)).toEqual([1]);
});

test('they are dropped for a grown file, and for an older peer', {
  timeout: patience,
}, async () => {
  const { one, two, launch, guest, path } = await backedUp(5 * MiB);
  truncateSync(path, 16 * MiB);
  const there = (await migrate(guest, one, two, launch)).guest;
  expect(await changesOf(there, 16 * MiB, 'second')).toBeNull();

  // Release 0.3.0 neither writes nor reads this field.
  const describe = there.machineState.bind(there);
  there.machineState = async () => ({ ...(await describe()), keptViews: undefined });
  const back = (await migrate(there, two, one, launch)).guest;
  expect(back.copyBeforeWrite.keptFor('repo')).toBeNull();
  expect(await changesOf(back, 16 * MiB)).toBeNull();
});

// Captures of a real QEMU guest, whose disk is in an I/O thread. Whatever becomes of the scratch area, the consumer or the
// daemon's servers, the guest's writes go on.

import { truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test, vi } from 'vitest';
import { HoldfastError } from '../../../../src/model/errors.ts';
import { createScratchFiles } from '../../../../src/platform/capture/scratch-files.ts';
import { createStreams } from '../../../../src/platform/net/streams.ts';
import { captureBitmap } from '../../../../src/ports/capture/dirty-bitmaps.ts';
import type { ScratchFile, ScratchFiles } from '../../../../src/ports/capture/scratch-files.ts';
import { runFiles } from '../../../../src/qemu/run-files.ts';
import { GuestInstant } from '../../../../src/runner/capture/guest-instant.ts';
import type { CaptureScope } from '../../../../src/runner/capture/scope.ts';
import { createTransfers, type TransferPorts } from '../../../../src/runner/capture/transfers.ts';
import { BitmapReader } from '../../../../src/runner/changes/bitmap-reader.ts';
import { ClusterSet } from '../../../../src/runner/changes/cluster-set.ts';
import type { OpenSource } from '../../../../src/storage/api/transfers.ts';
import { createLocalNbd } from '../../../../src/storage/export/local-nbd.ts';
import { patience } from '../../../support/guest-conformance.ts';
import {
  clock,
  events,
  launchOf,
  lines,
  log,
  needGuestImage,
  untilItCounts,
} from '../../../support/guests.ts';
import { isListening } from '../../../support/listening.ts';
import { askQemu, qemuDriver } from '../hardware-support.ts';
import { cleanUp, removeFolders, run, tempFolder, until } from '../support.ts';

const sizeBytes = 4 * 2 ** 20;
const nbd = createLocalNbd(createStreams(), log);
let sockets = 0;

afterAll(async () => {
  await cleanUp();
  removeFolders();
});

async function whileHeld(guest, work: () => Promise<void>): Promise<void> {
  await guest.layers.hold();
  await work().finally(() => guest.layers.release());
}

/** Null: the guest does not have the bitmap. */
async function changesOf(guest, folder: string) {
  const changes = { since: '', disk: 'disk0', sizeBytes, clusters: new ClusterSet(sizeBytes) };
  const reader = new BitmapReader({ nbd }, guest.bitmaps, () => join(folder, `c${sockets++}`));
  return (await reader.addTo([changes], 'kept')) ? changes : null;
}

async function openCapture(
  guest,
  folder: string,
  scratchFiles: ScratchFiles,
  failure?: Error,
  bad?: number,
) {
  const owned: { close(): unknown }[] = [];
  const failures: HoldfastError[] = [];
  const transfers = createTransfers({ clock, nbd, scratchFiles } as TransferPorts);
  const scope = {
    context: { self: 'h1', clock, nbd, transfers, storage: { hosts: () => [] } },
    held: { objects: { spec: {} } },
    newSocket: () => join(folder, `v${sockets++}`),
    own: (resource) => owned[owned.push(resource) - 1],
    fail: (error) => failures.push(error),
  } as unknown as CaptureScope;
  onTestFinished(async () => void (await Promise.all(owned.map((one) => one.close()))));
  const address = { socket: join(folder, 'disk0.sock'), exportName: 'disk0' };
  const served = { ...address, socket: scope.newSocket() };
  const live = await nbd.connect(address);
  const instant = new GuestInstant(scope, guest, guest.copyBeforeWrite);
  let atInstant = Buffer.alloc(0);
  const report = await instant.take(
    ['disk0'],
    (work) => whileHeld(guest, work),
    async () => {
      if (failure !== undefined) throw failure;
      atInstant = Buffer.from(await live.read(0, sizeBytes));
    },
    async () => {
      const source = (await instant.open('disk0', { kind: 'export', address })) as OpenSource;
      const ranges = bad === undefined ? [] : [{ offset: bad, length: 4096 }];
      const damaged = await source.keepDamaged(ranges);
      await source.serve({ address: served });
      return new Map([['disk0', damaged]]);
    },
  );
  const closeServers = async () => {
    for (const one of owned.splice(0).reverse()) await one.close();
  };
  return {
    instant,
    report,
    failures,
    atInstant,
    closeServers,
    isAsAtInstant: async (reader) => atInstant.equals(await reader.read(0, sizeBytes)),
    live,
    reader: await nbd.connect(served),
    async close(by = guest) {
      live.close();
      await closeServers();
      await whileHeld(by, () => by.copyBeforeWrite.remove());
    },
  };
}

test('a capture keeps its instant, or breaks and leaves the guest alone', {
  timeout: patience,
}, async () => {
  needGuestImage();
  const folder = tempFolder();
  const [path, socket] = [join(folder, 'disk0'), join(folder, 'disk0.sock')];
  writeFileSync(path, Buffer.alloc(sizeBytes / 2).fill('old data', 2 ** 20));
  truncateSync(path, sizeBytes);
  run('nbdkit', ['--foreground', '--unix', socket, 'file', path]);
  await until(() => isListening(socket));
  const runDir = tempFolder();
  const openDriver = () => qemuDriver({ runDir });
  let guest = await (await openDriver()).start(launchOf(socket));
  let seen = events(guest);
  const countOn = async () => {
    const before = lines(seen).length;
    await until(() => lines(seen).slice(before).filter(isWrite).length >= 3);
  };
  await untilItCounts(seen);
  const scratch = createScratchFiles({
    dataDir: folder,
    runDir: folder,
    devices: [],
    nearFullAtPercent: 100,
    fullAtPercent: 100,
  });

  // A consumer that is slow: it reads nothing until the guest has written.
  const first = await openCapture(guest, folder, scratch);
  expect(first.report.consistencyNote).toBe('the guest runs no guest agent');
  expect(await changesOf(guest, folder)).toBeNull();
  await countOn();
  expect(await first.isAsAtInstant(first.live)).toBe(false);
  expect(await first.isAsAtInstant(first.reader)).toBe(true);
  await first.instant.assertPreserved();
  await guest.bitmaps.add('kept', ['disk0'], captureBitmap);
  await first.close();

  // The guest keeps its counter in the first cluster. If that has a bad block, QEMU must not try to copy it.
  const copied: number[] = [];
  const writingWith = (
    write: (file: ScratchFile, at: number, bytes: Uint8Array) => Promise<void>,
  ): ScratchFiles => ({
    setReserved: scratch.setReserved,
    create(...request) {
      const file = scratch.create(...request);
      return {
        write: (at, bytes) => write(file, at, bytes),
        read: (...range) => file.read(...range),
        discard: (at) => file.discard(at),
        close: () => file.close(),
      };
    },
  });
  const listing = writingWith((file, at, bytes) => file.write(copied[copied.push(at) - 1], bytes));
  const damaged = await openCapture(guest, folder, listing, undefined, 8192);
  await countOn();
  expect(copied).not.toContain(0);
  expect(await damaged.isAsAtInstant(damaged.reader)).toBe(true);
  await damaged.instant.assertPreserved();
  await damaged.close();

  const write = () => Promise.reject(new HoldfastError('disk-full', 'it is full'));
  const full = await openCapture(guest, folder, writingWith(write));
  await countOn();
  expect(full.failures[0]).toMatchObject({ code: 'disk-full' });
  await expect(full.instant.assertPreserved()).rejects.toThrow('could not be preserved');
  await full.close();

  // The firmware's state cannot be read: the hold still lasts until the filter is in place.
  const release = guest.layers.release.bind(guest.layers);
  const root = async () =>
    (await askQemu(runFiles(runDir, guest.vm), 'query-blockstats'))[0]['node-name'];
  const inserting = vi.spyOn(guest.copyBeforeWrite, 'insert');
  vi.spyOn(guest.layers, 'release').mockImplementationOnce(() => {
    expect(inserting).toHaveResolved();
    return release();
  });
  await expect(openCapture(guest, folder, scratch, new Error('no state'))).rejects.toThrow(
    'no state',
  );
  expect(await root()).toBe('disk0-cbw');
  await whileHeld(guest, () => guest.copyBeforeWrite.remove());
  expect(await root()).toBe('disk0');

  // The daemon dies, and the next one removes the filter.
  const orphaned = await openCapture(guest, folder, scratch);
  await orphaned.closeServers();
  await countOn();
  await expect(orphaned.instant.assertPreserved()).rejects.toThrow('could not be preserved');
  expect(lines(seen).filter((line) => line.startsWith('error'))).toEqual([]);
  await guest.detach();
  [guest] = await (await openDriver()).recover();
  seen = events(guest);
  expect(guest.copyBeforeWrite?.isUnsettled).toBe(true);
  await until(() => guest.layers?.chains().catch(() => null));
  await orphaned.close(guest);

  // The bitmap has outlived all that.
  const last = await openCapture(guest, folder, scratch);
  const changes = await changesOf(guest, folder);
  const offsets = Array.from({ length: sizeBytes / 4096 }, (_, page) => page * 4096);
  const clean = offsets.filter((at) => changes?.clusters.runAt(at, 4096).isSet === false);
  const differs = (at: number) =>
    first.atInstant.compare(last.atInstant, at, at + 4096, at, at + 4096) !== 0;
  expect(clean.length).toBeGreaterThan(0);
  expect(clean.filter(differs)).toEqual([]);
  expect(offsets.some(differs)).toBe(true);
  await last.close();
  await countOn();
  expect(lines(seen).filter((line) => line.startsWith('error'))).toEqual([]);

  // The guest powers itself off while no daemon runs, and QEMU keeps the bitmap for the next one.
  await guest.bitmaps.lingerAtPowerOff();
  await guest.detach();
  const ask = (command: string) => askQemu(runFiles(runDir, guest.vm), command);
  await ask('system_powerdown');
  await until(async () => (await ask('query-status')).status === 'shutdown');
  [guest] = await (await openDriver()).recover();
  seen = events(guest);
  await until(() => seen.some(({ type }) => type === 'poweredOff'));
  // A target would start its processors again, and nobody would hear of the power-off.
  const migration = guest.migrate({ target: 'h2', endpoint: { takesPending: true } });
  await expect(migration).rejects.toThrow('has powered itself off');
  expect((await changesOf(guest, folder))?.clusters.has(0)).toBe(true);
  guest.bitmaps.endLingering();
  await until(() => seen.some(({ type }) => type === 'exited'));
  expect(seen.at(-1)).toMatchObject({ type: 'exited', clean: true });
  await guest.kill();
});

function isWrite(line: string): boolean {
  return line.startsWith('wrote');
}

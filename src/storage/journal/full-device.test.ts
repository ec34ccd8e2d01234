import { expect, it } from 'vitest';
import { SeededRandom } from '../../../test/support/seeded-random.ts';
import { SilentLog } from '../../../test/support/silent-log.ts';
import { TestDisk, VirtualClock } from '../../../test/support/virtual-ports.ts';
import { hostId } from '../../model/ids.ts';
import { type JournalBounds } from './journal.ts';
import { openJournal } from './open-journal.ts';

// A sixteenth of the default sizes (8 MiB and 4 MiB).
const bounds = { compactionBytes: 512 * 1024, spareBytes: 256 * 1024 };

/** A journal that keeps a single entry, and has its own space. */
async function opened(bounds: Partial<JournalBounds> = {}) {
  const clock = new VirtualClock();
  const disk = new TestDisk(clock);
  const journal = await clock.wait(
    openJournal({
      disk: disk.attach(),
      folder: 'registers',
      host: hostId('host-1'),
      random: new SeededRandom('1'),
      log: new SilentLog(),
      clock: clock.process(),
      bounds,
    }),
  );
  const entry = new Uint8Array(400).fill(0x20);
  journal.begin(
    () => {},
    () => [entry],
  );
  await clock.run(601_000);
  const spare = [...disk.files.keys()].filter((name) => name.includes('/spare'));
  return { clock, disk, journal, entry, spare };
}

it.each([0, 900])(
  'on a device that stays full it goes on as long as what it keeps has room (%s entries before)',
  async (before) => {
    const { clock, disk, journal, entry } = await opened(bounds);
    let refused = 0;
    let taken = 0;
    const put = async () => {
      journal.append(entry, (error) => (error === null ? (taken += 1) : (refused += 1)));
      await clock.run(1);
    };
    for (let count = 0; count < before; count += 1) await put();
    disk.capacityBytes = disk.usedBytes;
    for (let count = 0; count < 3000; count += 1) await put();
    expect([taken, refused]).toEqual([before + 3000, 0]);
  },
);

it('uses what is left of its own space where somebody has removed a part of it', async () => {
  const { clock, disk, journal, entry, spare } = await opened();
  expect(spare.length).toBe(16);
  // Guests fill the device, and take what is gained by the removal, too.
  disk.files.delete(spare[0] as string);
  disk.capacityBytes = disk.usedBytes;
  const errors: string[] = [];
  for (let count = 0; count < 20; count += 1) {
    journal.append(entry, (error) => errors.push(error?.code ?? 'taken'));
    await clock.run(1);
  }
  expect(new Set(errors)).toEqual(new Set(['taken']));
});

it('leaves no old journals behind where somebody has removed a part of its own space', async () => {
  const { clock, disk, journal, entry, spare } = await opened({ compactionBytes: 64 * 1024 });
  disk.files.delete(spare[0] as string);
  for (let count = 0; count < 2000; count += 1) {
    journal.append(entry, () => {});
    await clock.run(1);
  }
  await clock.run(100);
  const journals = [...disk.files.keys()].filter((name) => name.includes('/journal.'));
  expect(journals).toHaveLength(1);
});

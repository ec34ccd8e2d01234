// Writes the disks of a backup to NBD exports. No byte is written before its chunk has been checked.

import { chunkBytes } from '../../model/backup/backup.ts';
import { assertWhole, lossesOf, rangesOn } from '../../model/backup/losses.ts';
import { HoldfastError } from '../../model/errors.ts';
import { advise, option } from '../../model/facts/action.ts';
import type { NbdClient } from '../../ports/nbd/client.ts';
import { baseAllocation } from '../../ports/nbd/wire.ts';
import type { Calls } from '../calls.ts';
import { ChunkReader, markDamage } from './chunk-reader.ts';
import { type Entry, MapReader, segmentBytes } from './disk-map.ts';
import { Damage, Unreadable } from './files.ts';
import type { Job } from './job.ts';
import { assertBackupExists, type StoredBackup } from './manifest.ts';
import { connectDisk } from './nbd-disk.ts';
import { RunWindow, runsOf } from './runs.ts';
import { Salvage } from './salvage/salvage.ts';
import { differences, type SegmentChange } from './standby/difference.ts';
import { chunkOf } from './threads/run-buffer.ts';

export async function restore(
  backup: StoredBackup,
  { targets, salvage: maySalvage, mayLack }: Calls['restore']['args'],
  job: Job,
): Promise<Calls['restore']['result']> {
  const { repository, id } = backup;
  const lacked = targets.flatMap(({ name }) => rangesOn(backup.manifest.lacks, name));
  if (!maySalvage && !mayLack) assertWhole(`Backup ${id}`, lossesOf(lacked));
  const chunks = new ChunkReader(repository);
  const salvage = maySalvage === true ? new Salvage(backup, job) : null;
  const totalBytes = targets.reduce((sum, target) => sum + target.sizeBytes, 0);
  let doneBytes = 0;
  for (const target of targets) {
    const map = MapReader.of(backup, target.name);
    if (map === null) throw new HoldfastError('backup-damaged', `${id} has no ${target.name}`);
    let client: NbdClient | undefined;
    try {
      const { base } = target;
      const context = base === undefined ? undefined : baseAllocation.name;
      client = await connectDisk({ ...target, sizeBytes: map.disk.sizeBytes }, job.signal, context);
      const changes =
        base === undefined
          ? (salvage?.segmentsOf(map.disk) ?? map.segments())
          : differences(repository, map, base, client);
      await copySegments(map, changes, chunks, salvage, client, (offset) => {
        job.progress(doneBytes + offset, totalBytes);
        return job.step();
      });
      doneBytes += target.sizeBytes;
    } catch (error) {
      if (!(error instanceof Damage) || error instanceof Unreadable) throw error;
      await assertBackupExists(repository, id);
      await markDamage(repository, id, error);
      const text = `${target.name} of backup ${id} is damaged. ${error.message}`;
      const hint = advise`Use another backup, or restore or export this one with ${option('salvage', '--salvage')} to get all that is intact.`;
      throw new HoldfastError('backup-damaged', text, { hint });
    } finally {
      client?.close();
    }
  }
  if (!salvage?.losses) return lossesOf(lacked);
  await assertBackupExists(repository, id);
  const { bytes, ranges } = salvage.losses;
  return { bytes: bytes + (lossesOf(lacked)?.bytes ?? 0), ranges: [...lacked, ...ranges] };
}

/** `reached`: all before this offset has been written. At the end all is flushed. */
export async function copySegments(
  map: MapReader,
  changes: AsyncIterable<SegmentChange>,
  chunks: ChunkReader,
  salvage: Pick<Salvage, 'lose'> | null,
  client: NbdClient,
  reached: (offset: number) => Promise<void>,
): Promise<void> {
  const window = new RunWindow(chunks.threads);
  async function reread(entry: Entry, part: Buffer, offsetBytes: number): Promise<void> {
    await chunks.read(entry, part).catch((error: unknown) => {
      if (salvage === null) throw error;
      part.fill(0);
      return salvage.lose({ disk: map.disk.name, offsetBytes, lengthBytes: part.length }, error);
    });
  }
  for await (const { index, entries, cleared } of changes) {
    if (cleared !== undefined) await reached(index * segmentBytes);
    for (const run of runsOf(cleared ?? [])) {
      const offset = index * segmentBytes + run.first * chunkBytes;
      const { length } = await window.take(
        Math.min(run.chunks * chunkBytes, map.disk.sizeBytes - offset),
      );
      window.add(client.writeZeros(offset, length), () => reached(offset));
    }
    chunks.expect(entries);
    for (const run of runsOf(entries.map((entry) => entry !== null))) {
      const offset = index * segmentBytes + run.first * chunkBytes;
      const buffer = await window.take(
        Math.min(run.chunks * chunkBytes, map.disk.sizeBytes - offset),
      );
      const wanted = entries.slice(run.first, run.first + run.chunks) as Entry[];
      const { intact, hasFailed } = await chunks.beginRun(wanted, buffer);
      const written = intact.then(async (all) => {
        if (!all.includes(false)) await client.write(offset, buffer);
        return all;
      });
      window.add(written, async (all) => {
        for (const [at, entry] of wanted.entries())
          if (!all[at]) await reread(entry, chunkOf(buffer, at), offset + at * chunkBytes);
        if (all.includes(false)) await client.write(offset, buffer);
        await reached(offset);
      });
      if (hasFailed) await window.drain();
    }
    // Losses are reported in ascending order, and the next may be one of the map.
    if (salvage !== null) await window.drain();
  }
  await window.drain();
  await client.flush();
}

// Writes the disks of a backup to NBD exports. No byte is written before its chunk has been checked.

import { chunkBytes } from '../../../model/backup/backup.ts';
import { HoldfastError } from '../../../model/errors.ts';
import type { NbdDisk } from '../../../ports/backup-repositories.ts';
import type { NbdClient } from '../../../ports/nbd/client.ts';
import { ChunkReader, markDamage } from './chunk-reader.ts';
import { type Entry, MapReader, segmentBytes } from './disk-map.ts';
import { Damage, Unreadable } from './files.ts';
import type { Job } from './job.ts';
import { assertBackupExists, StoredBackup } from './manifest.ts';
import { connectDisk } from './nbd-disk.ts';
import type { Repository } from './repository.ts';
import { RunWindow, runsOf } from './runs.ts';

export async function restore(
  repository: Repository,
  id: string,
  targets: readonly NbdDisk[],
  job: Job,
): Promise<null> {
  const backup = await StoredBackup.open(repository, id);
  const chunks = new ChunkReader(repository);
  const totalBytes = targets.reduce((sum, target) => sum + target.sizeBytes, 0);
  let doneBytes = 0;
  for (const target of targets) {
    const map = MapReader.of(backup, target.name);
    if (map === null) throw new HoldfastError('backup-damaged', `${id} has no ${target.name}`);
    let client: NbdClient | undefined;
    try {
      client = await connectDisk({ ...target, sizeBytes: map.disk.sizeBytes }, job.signal);
      await copy(map, chunks, client, (offset) => {
        job.progress(doneBytes + offset, totalBytes);
        return job.step();
      });
      doneBytes += target.sizeBytes;
    } catch (error) {
      if (!(error instanceof Damage) || error instanceof Unreadable) throw error;
      await assertBackupExists(repository, id);
      await markDamage(repository, id, error);
      const text = `${target.name} of backup ${id} is damaged. ${error.message}`;
      throw new HoldfastError('backup-damaged', text);
    } finally {
      client?.close();
    }
  }
  return null;
}

async function copy(
  map: MapReader,
  chunks: ChunkReader,
  client: NbdClient,
  reached: (offset: number) => Promise<void>,
): Promise<void> {
  const window = new RunWindow();
  for (let segment = await map.next(); segment !== null; segment = await map.next()) {
    const { index, entries } = segment;
    chunks.expect(entries);
    for (const run of runsOf(entries.map((entry) => entry !== null))) {
      const offset = index * segmentBytes + run.first * chunkBytes;
      const buffer = await window.take(
        Math.min(run.chunks * chunkBytes, map.disk.sizeBytes - offset),
      );
      for (let chunk = 0; chunk < run.chunks; chunk++) {
        const part = buffer.subarray(chunk * chunkBytes, (chunk + 1) * chunkBytes);
        await chunks.read(entries[run.first + chunk] as Entry, part);
      }
      window.add(client.write(offset, buffer), () => reached(offset));
    }
  }
  await window.drain();
  await client.flush();
}

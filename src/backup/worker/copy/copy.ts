// Copies a backup by backing it up again. Its disks are read from the other repository, and the difference between its maps
// and those of a backup that both repositories have is the dirty bitmap. So only what is missing is read and written, each
// such chunk is checked, and the keys may differ.

import { type BackupHeader, chunkBytes, type WrittenBackup } from '../../../model/backup/backup.ts';
import { originOf } from '../../../model/backup/copy.ts';
import { HoldfastError } from '../../../model/errors.ts';
import type { VmSpec } from '../../../model/vm/vm.ts';
import { baseAllocation, dirtyFlag } from '../../../ports/nbd/wire.ts';
import type { Calls } from '../../calls.ts';
import { holding } from '../../holding.ts';
import { markDamage } from '../chunk-reader.ts';
import { explained } from '../diagnosis/errors.ts';
import type { Connect } from '../disk-backup.ts';
import { chunksIn, MapReader, segmentBytes } from '../disk-map.ts';
import { DiskReader } from '../disk-reader.ts';
import { Damage, nullIfLost, Unreadable, unlessDamaged } from '../files.ts';
import { holdsIn } from '../holds.ts';
import type { Job } from '../job.ts';
import { assertBackupExists, StoredBackup } from '../manifest.ts';
import { Repository } from '../repository.ts';
import { writeBackup } from '../writer.ts';

export async function copyBackup(
  target: Repository,
  args: Calls['copy']['args'],
  job: Job,
): Promise<WrittenBackup> {
  const { from, backup: id } = args;
  const source = await Repository.open(from, job).catch((error: unknown) => {
    throw explained(error, from.path);
  });
  /** The writer must not take a failure of the source for one of its own repository. */
  async function fail(error: unknown): Promise<never> {
    if (error instanceof Damage && !(error instanceof Unreadable)) {
      await assertBackupExists(source, id);
      await markDamage(source, id, error);
    }
    throw explained(error, from.path);
  }
  async function copy(): Promise<WrittenBackup> {
    const backup = await StoredBackup.open(source, id).catch(fail);
    const parent = await openIfIntact(source, args.parent?.backup ?? null).catch(fail);
    const { manifest } = backup;
    const disks = manifest.disks.map(({ name, sizeBytes }) => ({
      name,
      sizeBytes,
      socketPath: '',
      exportName: name,
      ...(args.parent && { changes: { bitmap: 'copy', parent: args.parent.copy } }),
    }));
    const definition = manifest.definition as unknown as VmSpec;
    const header = { ...manifest, id: args.copy }; // with what the original lacks
    const confirm = () => assertNoCopy(target, header);
    return writeBackup(
      target,
      { header, definition, disks, isFrequent: args.isFrequent === true },
      { ...job, confirm },
      disksOf(backup, parent, fail),
    );
  }
  return holding(holdsIn(source, job), [id], copy).finally(() => source.close());
}

/** Another job may have been faster. If two end at the same moment, both copies stay. */
async function assertNoCopy(target: Repository, header: BackupHeader): Promise<void> {
  const time = header.id.slice(0, header.id.lastIndexOf('-'));
  const ofThatTime = (await target.store.backupFolders()).filter((one) => one.startsWith(time));
  for (const id of await target.store.backups(ofThatTime)) {
    const other = await (await openIfIntact(target, id))?.summary();
    if (other === undefined || other.damaged || originOf(other) !== originOf(header)) continue;
    throw new HoldfastError('name-in-use', `${target.root} has that backup already, as ${id}`);
  }
}

async function openIfIntact(
  repository: Repository,
  id: string | null,
): Promise<StoredBackup | null> {
  return id === null ? null : StoredBackup.open(repository, id).catch(nullIfLost);
}

function disksOf(
  backup: StoredBackup,
  parent: StoredBackup | null,
  fail: (error: unknown) => Promise<never>,
): Connect {
  return async ({ name, sizeBytes }, _signal, context) => {
    const index = backup.manifest.disks.findIndex((disk) => disk.name === name);
    const reader = new DiskReader(backup, index);
    const map = new MapReader(backup, index);
    const parentMap = parent && MapReader.of(parent, name);
    async function flagsIn(segment: number): Promise<number[]> {
      const entries = await map.entriesOf(segment);
      const ids = Array.from({ length: chunksIn(sizeBytes, segment) }, (_, at) => entries[at]?.id);
      if (context === baseAllocation.name) return ids.map((id) => (id ? 0 : baseAllocation.zero));
      const former = parentMap && (await unlessDamaged(() => parentMap.entriesOf(segment)));
      return ids.map((id, at) => (former !== null && former[at]?.id === id ? 0 : dirtyFlag));
    }
    return {
      hasContext: true,
      readInto: (offset, buffer) => reader.readRun(offset, buffer).catch(fail),
      async blockStatus(offset) {
        const all = await flagsIn(Math.floor(offset / segmentBytes)).catch(fail);
        return all
          .slice((offset % segmentBytes) / chunkBytes)
          .map((flags) => ({ length: chunkBytes, flags }));
      },
      async zeroBytes(offset, length) {
        const next = await map.nextWithData(Math.floor(offset / segmentBytes)).catch(fail);
        return Math.max(0, Math.min(length, next * segmentBytes - offset));
      },
      cleanBytes: async () => 0, // `zeroBytes` costs no more
      close() {},
    };
  };
}

// Opens a component's files, checks them, and builds the parts that read and write them.

import { limits } from '../../model/limits.ts';
import { InFlight } from '../../model/primitives/in-flight.ts';
import type { DiskFile, LocalDisk } from '../../ports/disk.ts';
import { syncFile } from '../../ports/disk-calls.ts';
import { EntryMaker } from '../block/entries.ts';
import { BadBlockList } from './bad-block-list.ts';
import { BlockChecksums } from './block-checksums.ts';
import { BlockReads, type ReadTimeout } from './block-reads.ts';
import { CheckedBlocks } from './checked-blocks.ts';
import type { PageCache } from './checksum-cache.ts';
import { type ComponentFiles, closeFiles, loadIntent, openFiles, settleHeader } from './files.ts';
import { ComponentHeader } from './header.ts';
import type { WriteIntent } from './intent/write-intent.ts';
import { examine } from './proof/examine.ts';
import { RingFile } from './ring/ring-file.ts';
import { noStamp, openRing, readRing, versionsWith } from './ring/ring-format.ts';
import { ComponentSyncs } from './syncs.ts';
import { LoggedTable } from './table/logged-table.ts';
import { PlainTable } from './table/plain-table.ts';
import { type OnDamagedPage, StoredPages } from './table/stored-pages.ts';
import type { ChecksumTable } from './table/table.ts';

export interface AssemblyOptions {
  readonly disk: LocalDisk;
  readonly name: string;
  /** Writes that were not synced before this open may be lost, although the machine has not rebooted. */
  readonly hasLost: boolean;
  readonly cache: PageCache;
  readonly timeout: ReadTimeout | null;
  readonly onDamagedPage: OnDamagedPage;
  readonly onFailedSync: () => void;
}

export interface Assembly {
  readonly header: ComponentHeader;
  readonly data: DiskFile;
  readonly intent: WriteIntent;
  readonly reads: BlockReads;
  readonly table: ChecksumTable;
  /** The same table, if the component has format 2. */
  readonly logged: LoggedTable | null;
  readonly sums: BlockChecksums;
  readonly badList: BadBlockList;
  readonly syncs: ComponentSyncs;
  readonly blocks: CheckedBlocks;
  /** The ring that an earlier opening has left. */
  readonly ringFile: RingFile | null;
  /** Writes and syncs. */
  readonly inFlight: InFlight;
}

/** Rejects with a DiskError, or with `damaged`. */
export async function assemble(options: AssemblyOptions): Promise<Assembly> {
  const files = await openFiles(options.disk, options.name);
  let ring: DiskFile | null = null;
  try {
    ring = await openRing(options.disk, options.name);
    return await assembleFrom(files, ring, options);
  } catch (error) {
    await Promise.all([closeFiles(files), ring?.close()]);
    throw error;
  }
}

/** Syncs a ring that an earlier opening has left. A failure is remembered, because the next sync would succeed without the lost records. */
async function syncLeftRing(disk: LocalDisk, name: string, ring: DiskFile): Promise<void> {
  try {
    await syncFile(ring);
  } catch (error) {
    disk.suspects.add(name);
    throw error;
  }
}

async function assembleFrom(
  files: ComponentFiles,
  ring: DiskFile | null,
  options: AssemblyOptions,
): Promise<Assembly> {
  const { disk, name, timeout } = options;
  const { data, meta } = files;
  const hasLost = options.hasLost || disk.suspects.has(name);
  await settleHeader(files);
  // After a failed sync, cached data would still be read, and be gone with the next loss of power. A device that failed and
  // came back could not even record that a sync had failed.
  if (hasLost || meta.incarnation !== disk.incarnation)
    await Promise.all([data.dropCached(), ring?.dropCached()]);
  const { bitmap, log, damage } = await examine(disk, files);
  if (damage !== null) throw damage;
  // The start in the anchor counts only when it is durable.
  if (ring !== null) await syncLeftRing(disk, name, ring);
  const stored = await readRing(disk, ring, meta);
  if (stored.damage !== null) throw stored.damage;
  const defer = timeout?.clock.defer.bind(timeout.clock);
  const intent = await loadIntent(files, bitmap, defer, disk.crc32);
  const header = new ComponentHeader(disk, files.header, meta, files.sequence);
  // Record the loss durably, or the next daemon to open the component would not know of it.
  if (hasLost) {
    await header.change({ incarnation: '' });
    disk.suspects.delete(name);
  }
  const { sizeBytes } = meta;
  const reads = new BlockReads(disk, data, limits.blockBytes, timeout);
  const maker = new EntryMaker(disk);
  const logged: LoggedTable | null =
    log &&
    new LoggedTable(
      {
        data,
        header,
        pages: new StoredPages({ data, reads, maker, sizeBytes }),
        crc32: disk.crc32,
        marksSequence: () => intent.sequence,
        sync: (done) => syncs.syncData(done),
        onDamage: options.onDamagedPage,
      },
      log,
    );
  if (logged !== null) intent.vouch = () => logged.vouch();
  const table = logged ?? new PlainTable(data, reads, sizeBytes);
  const inFlight = new InFlight();
  const badList = new BadBlockList(header, inFlight);
  const sums = new BlockChecksums(table, sizeBytes, maker, intent, options.cache, badList.blocks);
  sums.unsettle(intent.unsynced());
  const failed = options.onFailedSync;
  const syncs = new ComponentSyncs({ disk, header, data, intent, sums, inFlight, timeout, failed });
  const blocks = new CheckedBlocks(meta, data, reads, sums, syncs);
  for (const block of stored.blocks.keys())
    intent.note(block * limits.blockBytes, limits.blockBytes);
  const stamp = { ...noStamp, ...(log && versionsWith(stored.stamps, log)) };
  const ringFile = ring && RingFile.found({ disk, header, syncs }, ring, stored, stamp);
  return {
    header,
    data,
    intent,
    reads,
    table,
    logged,
    sums,
    badList,
    syncs,
    blocks,
    ringFile,
    inFlight,
  };
}

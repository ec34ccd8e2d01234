// Reads and writes the two small files of a backup: its manifest, and the list of the packs that it uses.

import type { Backup, BackupList } from '../../model/backup/backup.ts';
import { projectIn } from '../../model/backup/backup.ts';
import type { Handover } from '../../model/backup/handover.ts';
import { inOrder } from '../../model/backup/lineage.ts';
import { abridged, type Losses, type LostRange } from '../../model/backup/losses.ts';
import { absentDisksIn } from '../../model/backup/missing-disks.ts';
import { lineageFieldsIn } from '../../model/backup/stored-lineage.ts';
import { consistencies } from '../../model/capture/capture.ts';
import { HoldfastError, isError } from '../../model/errors.ts';
import type { JsonValue } from '../../model/json.ts';
import { limits } from '../../model/limits.ts';
import { valueOr } from '../../model/primitives/value-or.ts';
import { Damage, unlessDamaged } from './files.ts';
import type { Job } from './job.ts';
import type { Repository } from './repository.ts';
import { backupName, forEachAtOnce, type PacksOf, packName } from './store/store.ts';

/** A disk of 62 TiB that does not compress has 4 million packs in a bucket. A string of V8 holds less than 512 MiB. */
const maxBytes = { manifest: 4 * 2 ** 20, packs: 500 * 2 ** 20 };
const maxDisks = 256;
const maxNoteBytes = 4096;

/** A frame of a map: its number, where it starts in the file, and its segment. */
export type Landmark = readonly [frame: number, start: number, segment: number];

export interface StoredDisk {
  readonly name: string;
  readonly sizeBytes: number;
  /** The number of frames in its map. */
  readonly frames: number;
  /** In ascending order. A reader begins at one, instead of reading all frames before it. Absent before release 0.6.0. */
  readonly landmarks?: readonly Landmark[];
}

/** When a backup has read a slice of its predecessor back, and where the next slice begins. */
export interface ReadBackMark {
  readonly at: number;
  readonly disk: string;
  readonly offsetBytes: number;
}

export interface Manifest extends Omit<Backup, 'damaged' | 'disks'> {
  readonly disks: readonly StoredDisk[];
  /** The size of the chunks that were new. */
  readonly changedBytes: number;
  readonly definition: JsonValue;
  /** Absent before release 0.9.0. */
  readonly readBack?: ReadBackMark;
}

export interface PackUse {
  readonly id: string;
  readonly sizeBytes: number;
  usedBytes: number;
}

const isCount = (value: unknown): boolean => Number.isSafeInteger(value) && (value as number) >= 0;
const isText = (value: unknown): boolean =>
  typeof value === 'string' && /^[^\p{C}]{1,128}$/u.test(value);

const areLandmarks = ({ landmarks = [], frames }: StoredDisk): boolean =>
  Array.isArray(landmarks) &&
  landmarks.every(
    (one) => Array.isArray(one) && one.length === 3 && one.every(isCount) && one[0] < frames,
  );

const isLostRange = (range: LostRange | null): boolean =>
  range !== null && isText(range.disk) && [range.offsetBytes, range.lengthBytes].every(isCount);

const areLosses = (losses: Losses | null): boolean =>
  losses !== null &&
  isCount(losses.bytes) &&
  Array.isArray(losses.ranges) &&
  losses.ranges.every(isLostRange);

function isManifest(one: Manifest): boolean {
  const isDisk = (disk: StoredDisk | null): boolean =>
    disk !== null &&
    isText(disk.name) &&
    [disk.sizeBytes, disk.frames].every(isCount) &&
    areLandmarks(disk) &&
    disk.sizeBytes <= limits.maxDiskBytes;
  return (
    [one.vm, one.vmName, one.cluster].every(isText) &&
    [one.createdAt, one.readBytes, one.storedBytes, one.changedBytes].every(isCount) &&
    one.createdAt < Date.UTC(10_000, 0) &&
    consistencies.includes(one.consistency) &&
    (one.schedule === null || isText(one.schedule)) &&
    typeof one.incremental === 'boolean' &&
    Array.isArray(one.disks) &&
    one.disks.length <= maxDisks &&
    one.disks.every(isDisk) &&
    (one.lacks === undefined || areLosses(one.lacks)) &&
    (one.readBack === undefined || [one.readBack?.at, one.readBack?.offsetBytes].every(isCount)) &&
    one.definition !== undefined
  );
}

const isPackList = (list: readonly (PackUse | null)[]): boolean =>
  Array.isArray(list) &&
  list.every(
    (pack) =>
      typeof pack?.id === 'string' &&
      packName.test(pack.id) &&
      [pack.sizeBytes, pack.usedBytes].every(isCount),
  );

/** Throws `Damage`. */
export function readSealed(
  { store, codec }: Repository,
  file: string,
  place: string,
  limitBytes: number,
): Promise<Buffer> {
  return store.readIntact(file, async (source) => {
    const data = codec.unseal(place, await source.readWhole(file, limitBytes), limitBytes);
    if (data === null) throw new Damage(file, 'is corrupt');
    return data;
  });
}

async function readJson<Value>(
  repository: Repository,
  [directory, id, name]: readonly ['backups' | 'removed', string, keyof typeof maxBytes],
  isValid: (value: Value) => boolean,
): Promise<Value> {
  const file = `${directory}/${id}/${name}`;
  const data = await readSealed(repository, file, `${id}/${name}`, maxBytes[name]);
  const value = valueOr((): Value | null => JSON.parse(data.toString()), null);
  if (value === null || !isValid(value)) throw new Damage(file, 'is corrupt');
  return value;
}

export function sealJson(
  repository: Repository,
  id: string,
  name: keyof typeof maxBytes,
  value: Manifest | readonly PackUse[],
): Buffer {
  return repository.codec.seal(`${id}/${name}`, Buffer.from(JSON.stringify(value)));
}

export function readPackList(
  repository: Repository,
  id: string,
  directory: 'backups' | 'removed' = 'backups',
): Promise<PackUse[]> {
  return readJson<PackUse[]>(repository, [directory, id, 'packs'], isPackList);
}

export function packsOf(repository: Repository): PacksOf {
  return async (id, directory) => {
    const list = await unlessDamaged(() => readPackList(repository, id, directory));
    return list?.map((use) => use.id) ?? null;
  };
}

export async function assertBackupExists(repository: Repository, id: string): Promise<void> {
  if (backupName.test(id) && (await repository.store.hasBackup(id))) return;
  throw new HoldfastError('unknown-backup', `There is no backup ${id} in ${repository.root}`);
}

/** A finished backup. */
export class StoredBackup {
  readonly repository: Repository;
  readonly id: string;
  readonly manifest: Manifest;

  /** Throws `unknown-backup` or `Damage`. */
  static async open(repository: Repository, id: string): Promise<StoredBackup> {
    if (!backupName.test(id)) await assertBackupExists(repository, id);
    try {
      const manifest = await readJson(repository, ['backups', id, 'manifest'], isManifest);
      return new StoredBackup(repository, id, manifest);
    } catch (error) {
      if (error instanceof Damage) await assertBackupExists(repository, id);
      throw error;
    }
  }

  private constructor(repository: Repository, id: string, manifest: Manifest) {
    this.repository = repository;
    this.id = id;
    this.manifest = manifest;
  }

  async summary(): Promise<Backup> {
    const has = (name: string) => this.repository.store.hasNote(`backups/${this.id}/${name}`);
    const [isDamaged, pinned, hasNote] = await Promise.all([
      has('damaged'),
      has('pinned'),
      has('note'),
    ]);
    const note = hasNote && (await this.#note());
    const summary = summaryOf({ ...this.manifest, id: this.id }, isDamaged);
    return { ...summary, ...(pinned && { pinned }), ...(note && { note }) };
  }

  /** A damaged note counts as none. Only the current version of the file is read: the others are former notes. */
  async #note(): Promise<string | undefined> {
    const { store, codec } = this.repository;
    const place = `${this.id}/note`;
    const sealed = await store
      .readWhole(`backups/${place}`, maxNoteBytes)
      .catch((error: unknown) => {
        if (!(error instanceof Damage)) throw error;
      });
    return sealed ? codec.unseal(place, sealed, maxNoteBytes)?.toString() : undefined;
  }
}

export function summaryOf(manifest: Manifest, damaged: boolean): Backup {
  const { id, vm, vmName, cluster, createdAt, consistency, schedule } = manifest;
  const { readBytes, storedBytes, incremental } = manifest;
  const disks = manifest.disks.map(({ name, sizeBytes }) => ({ name, sizeBytes }));
  return {
    id,
    vm,
    vmName,
    cluster,
    createdAt,
    consistency,
    schedule,
    disks,
    readBytes,
    storedBytes,
    incremental,
    damaged,
    ...(manifest.lacks && { lacks: abridged(manifest.lacks) }),
    ...absentDisksIn(manifest.definition, disks),
    ...projectIn(manifest.definition),
    ...lineageFieldsIn(manifest, manifest.definition),
  };
}

/** `log` is read after the backups, so that it covers all of them. With `among`, only those backups are listed. */
export async function listBackups(
  repository: Repository,
  job: Job,
  log = async (): Promise<readonly Handover[]> => [],
  among?: readonly string[],
): Promise<BackupList> {
  const backups: Backup[] = [];
  const unreadable: { id: string; text: string }[] = [];
  await forEachAtOnce(await repository.store.backups(among), job, async (id) => {
    try {
      const stored = await StoredBackup.open(repository, id);
      backups.push(await stored.summary());
    } catch (error) {
      if (error instanceof Damage) unreadable.push({ id, text: error.message });
      else if (!isError(error, 'unknown-backup')) throw error;
    }
  });
  unreadable.sort((a, b) => a.id.localeCompare(b.id));
  return { repository: repository.info, backups: inOrder(backups, await log()), unreadable };
}

// The store of a repository in an S3 bucket. A backup's files are written once, so it reads the oldest version of each:
// whoever deletes or overwrites a locked object only puts something on top of that. If that fails its seal, it tries the
// others, because AWS dates a multipart upload by its start.

import { randomBytes } from 'node:crypto';
import {
  type LockedBackup,
  newBackupId,
  type PruneResult,
  type RepositoryAccess,
} from '../../../model/backup/backup.ts';
import { mapInPool } from '../../../model/primitives/pool.ts';
import { Damage, Missing, unlessDamaged } from '../files.ts';
import type { Job } from '../job.ts';
import {
  backupName,
  catalogFile,
  checkpointName,
  configFile,
  forEachAtOnce,
  type HeldFiles,
  handoverName,
  maxConfigBytes,
  type PacksOf,
  type Source,
  type Store,
  type StoreDraft,
  type Urgency,
  unusable,
} from '../store/store.ts';
import type { Throttle } from '../store/throttle.ts';
import { Bucket, type StoredObject, type VersionName } from './bucket.ts';
import { BucketDraft, dropCheckpoints } from './bucket-draft.ts';
import { heldManifests, placeHold, releaseHold } from './bucket-holds.ts';
import { BucketPrune, withdraw } from './bucket-prune.ts';
import { S3Client } from './client.ts';
import { lifecycleWarnings } from './lifecycle.ts';

const writtenOnce = /^(packs|handovers)\/|\/(manifest|packs|map-\d+)$/;
const maxKnownVersions = 16_384;
/** For more backups, one listing of all takes fewer requests than one of each. */
const maxListedAlone = 500;

export class BucketStore implements Store {
  readonly isRemote = true;
  readonly #at: RepositoryAccess;
  readonly #bucket: Bucket;
  readonly #originals = new Map<string, Promise<VersionName | undefined>>();
  /** The last listing of `backups/`, which spares a request for each backup. */
  #listed: Map<string, StoredObject> | null = null;
  /** The backups that this listing covers; null: all. */
  #listedIds: ReadonlySet<string> | null = null;
  #config: VersionName = { file: configFile, id: null };

  static async open(
    at: RepositoryAccess,
    job: Job,
    throttle: Throttle,
    urgency: Urgency,
  ): Promise<BucketStore> {
    if (at.s3 === undefined) {
      const hint = 'Give them with `holdfast backup repository add`, and use its name.';
      throw unusable(`${at.path} needs an endpoint and credentials`, hint);
    }
    const [name = '', ...folders] = at.path.slice('s3://'.length).split('/').filter(Boolean);
    const client = new S3Client(at.s3, name, job, throttle);
    client.beginAs(urgency);
    return new BucketStore(at, await Bucket.open(client, [...folders, ''].join('/')));
  }

  private constructor(at: RepositoryAccess, bucket: Bucket) {
    this.#at = at;
    this.#bucket = bucket;
  }

  async readConfig(identify?: (config: Buffer) => string | null): Promise<Buffer | null> {
    const versions = (await this.#bucket.find(configFile))?.versions ?? [];
    let chosen: Buffer | null = null;
    let genuine: string | null = null;
    for (const version of versions) {
      const config = await this.#bucket.get(version, 0, maxConfigBytes);
      if (config === null) continue;
      if (identify === undefined) return config;
      // If none opens, the oldest explains why.
      chosen ??= config;
      const identity = versions.length === 1 ? '' : identify(config);
      genuine ??= identity;
      if (identity !== null && identity === genuine) [chosen, this.#config] = [config, version];
    }
    return chosen;
  }

  async create(config: Buffer): Promise<void> {
    await this.#assertLockable();
    const objects = [...(await this.#bucket.list('', 2)).values()];
    // Consoles make a folder as an object with the prefix for its name.
    if (objects.some(({ file, versions }) => file !== '' && versions.length > 0)) {
      if ((await this.readConfig()) !== null) return;
      throw unusable(`${this.#at.path} is neither empty nor a repository`, 'Choose a new prefix.');
    }
    await this.#bucket.putIfAbsent(configFile, config);
  }

  async replaceConfig(config: Buffer): Promise<void> {
    const bucket = this.#bucket;
    const untilMs = bucket.isVersioned ? (await bucket.lockOf(this.#config)).untilMs : 0;
    // A server refuses a lock that has ended by the time it arrives.
    const nowMs = bucket.client.nowMs();
    const lockUntilMs = untilMs > nowMs ? Math.max(untilMs, nowMs + 60_000) : null;
    this.#config = await bucket.put(configFile, config, lockUntilMs);
    await this.#dropFormerConfigs();
  }

  async read(file: string, position: number, length: number, scratch?: Buffer): Promise<Buffer> {
    return this.#sourceOf(await this.#versionOf(file)).read(file, position, length, scratch);
  }

  async readWhole(file: string, maxBytes: number): Promise<Buffer> {
    return this.#sourceOf(await this.#versionOf(file)).readWhole(file, maxBytes);
  }

  async readIntact<Result>(
    file: string,
    check: (source: Source) => Promise<Result>,
  ): Promise<Result> {
    try {
      return await check(this);
    } catch (error) {
      if (!(error instanceof Damage)) throw error;
      for (const version of await this.#candidatesFor(file)) {
        const passed = await unlessDamaged(async () => ({
          result: await check(this.#sourceOf(version)),
        }));
        if (passed === null) continue;
        this.#originals.set(file, Promise.resolve(version));
        return passed.result;
      }
      throw error;
    }
  }

  async backups(among?: readonly string[]): Promise<string[]> {
    const folders =
      among && among.length <= maxListedAlone ? among.map((id) => `backups/${id}/`) : ['backups/'];
    const listings = await mapInPool(folders, 16, (folder) => this.#bucket.list(folder));
    const wanted = among === undefined ? null : new Set(among);
    this.#listed = new Map(listings.flatMap((listing) => [...listing]));
    this.#listedIds = wanted;
    return [...this.#listed.values()]
      .filter(({ versions }) => versions.length > 0)
      .flatMap(({ file }) => /^backups\/(.+)\/manifest$/.exec(file)?.[1] ?? [])
      .filter((id) => backupName.test(id) && wanted?.has(id) !== false)
      .sort();
  }

  async backupFolders(): Promise<string[]> {
    return (await this.#bucket.folders('backups/')).filter((id) => backupName.test(id));
  }

  async replaceCatalog(catalog: Buffer): Promise<void> {
    const bucket = this.#bucket.briefly();
    const former = bucket.isVersioned ? await bucket.find(catalogFile) : undefined;
    await bucket.put(catalogFile, catalog);
    if (former !== undefined) await bucket.destroy(former);
  }

  async hasBackup(id: string): Promise<boolean> {
    return (await this.#bucket.find(`backups/${id}/manifest`))?.versions[0] !== undefined;
  }

  async locked(job: Job): Promise<LockedBackup[]> {
    const bucket = this.#bucket;
    const locked: LockedBackup[] = [];
    await forEachAtOnce(bucket.isVersioned ? await this.backups() : [], job, async (id) => {
      let until = 0;
      for (const version of this.#listed?.get(`backups/${id}/manifest`)?.versions ?? [])
        until = Math.max(until, (await bucket.lockOf(version)).untilMs);
      if (until > bucket.client.nowMs()) locked.push({ id, until });
    });
    return locked;
  }

  async hasNote(file: string): Promise<boolean> {
    const [folder, id = ''] = file.split('/');
    const listed = folder === 'backups' && this.#listedIds?.has(id) !== false ? this.#listed : null;
    return Boolean((listed ?? (await this.#bucket.list(file))).get(file)?.current);
  }

  async setNote(file: string, isSet: boolean): Promise<void> {
    if ((await this.hasNote(file)) === isSet) return;
    const bucket = this.#bucket;
    this.#listed = null;
    const change = isSet
      ? bucket.put(file, Buffer.alloc(0))
      : bucket.remove(await bucket.find(file));
    await change.catch(() => undefined);
  }

  async writeAttachment(id: string, name: string, data: Buffer): Promise<void> {
    this.#listed = null;
    await this.#bucket.put(`backups/${id}/${name}`, data);
  }

  async filesOf(id: string): Promise<string[]> {
    const folder = `backups/${id}/`;
    return [...(await this.#bucket.list(folder)).values()].flatMap(({ file, current }) =>
      current ? file.slice(folder.length) : [],
    );
  }

  async handovers(): Promise<string[]> {
    return [...(await this.#bucket.list('handovers/')).values()]
      .filter(({ versions }) => versions.length > 0)
      .map(({ file }) => file.slice('handovers/'.length))
      .filter((name) => handoverName.test(name));
  }

  async writeOnce(file: string, data: Buffer): Promise<void> {
    const bucket = this.#bucket;
    const first = async () => (await bucket.find(file))?.versions[0];
    // Not every server honours the condition.
    if ((await first()) === undefined) await bucket.putIfAbsent(file, data);
    const days = this.#at.s3?.lockDays;
    const version = days && (await first());
    if (version) await bucket.lock(version, bucket.client.nowMs() + days * 86_400_000);
  }

  async probe(): Promise<string[]> {
    await this.#assertLockable();
    // There a prune removes it, should this be interrupted.
    const file = `incoming/${newBackupId(Date.now(), randomBytes(4).toString('hex'))}/probe`;
    await this.#bucket.put(file, Buffer.from('probe'));
    try {
      await this.read(file, 0, 1);
    } finally {
      await this.#bucket.remove(await this.#bucket.find(file));
    }
    return lifecycleWarnings(this.#bucket);
  }

  async damagedPacks(): Promise<string[]> {
    return [...(await this.#bucket.list('damaged/')).keys()].map((file) =>
      file.slice('damaged/'.length),
    );
  }

  async begin(id: string): Promise<StoreDraft> {
    await this.#assertLockable();
    const days = this.#at.s3?.lockDays;
    return new BucketDraft(this.#bucket, id, days ? { days, config: this.#config } : null);
  }

  async checkpoints(): ReturnType<Store['checkpoints']> {
    return [...(await this.#bucket.list('incoming/')).values()].flatMap(({ file, current }) => {
      const [, backup = '', name = ''] = file.split('/');
      return current && backupName.test(backup) && checkpointName.test(name)
        ? { backup, name }
        : [];
    });
  }

  dropCheckpoints(id: string, job: Job): Promise<void> {
    return dropCheckpoints(this.#bucket.briefly(), id, job);
  }

  hold(id: string, reader: string, load: () => Promise<HeldFiles | null>): Promise<void> {
    return placeHold(this.#bucket.briefly(), { id, reader }, load);
  }

  release(id: string, reader: string): Promise<void> {
    return releaseHold(this.#bucket.briefly(), id, reader);
  }

  withdraw(backups: readonly string[], job: Job): Promise<LockedBackup[]> {
    return withdraw(this.#bucket, backups, job);
  }

  async prune(backups: readonly string[], packsOf: PacksOf, job: Job): Promise<PruneResult> {
    await this.#dropFormerConfigs();
    return new BucketPrune(this.#bucket, this, packsOf, job).run(backups);
  }

  close(): void {
    this.#bucket.client.close();
  }

  async #assertLockable(): Promise<void> {
    if (this.#at.s3?.lockDays) await this.#bucket.assertLockable();
  }

  /** A former key opens the repository for as long as its version of the file exists. */
  async #dropFormerConfigs(): Promise<void> {
    if (!this.#bucket.isVersioned) return;
    const versions = (await this.#bucket.find(configFile))?.versions ?? [];
    const inUse = versions.findIndex(({ id }) => id === (this.#config.id ?? 'null'));
    for (const version of versions.slice(0, Math.max(0, inUse)))
      await this.#bucket.deleteVersion(version);
  }

  #sourceOf(version: VersionName | undefined): Source {
    const read: Source['read'] = async (file, ...range) => {
      const data = version && (await this.#bucket.get(version, ...range));
      if (!data) throw new Missing(file);
      return data;
    };
    return {
      read,
      async readWhole(file, maxBytes) {
        const data = await read(file, 0, maxBytes + 1);
        if (data.length > maxBytes) throw new Damage(file, 'is too large');
        return data;
      },
    };
  }

  /** All its versions. Once a prune has deleted a manifest, these are the copies that readers hold. */
  async #candidatesFor(file: string): Promise<VersionName[]> {
    const versions = (await this.#bucket.find(file))?.versions ?? [];
    const id = /^backups\/(.+)\/manifest$/.exec(file)?.[1];
    return versions.length > 0 || id === undefined ? versions : heldManifests(this.#bucket, id);
  }

  async #versionOf(file: string): Promise<VersionName | undefined> {
    if (!this.#bucket.isVersioned || !writtenOnce.test(file)) return { file, id: null };
    let original = this.#originals.get(file) ?? this.#listed?.get(file)?.versions[0];
    if (original === undefined) {
      if (this.#originals.size >= maxKnownVersions) this.#originals.clear();
      original = this.#bucket.find(file).then((object) => object?.versions[0]);
      original.catch(() => this.#originals.delete(file));
      this.#originals.set(file, original);
    }
    return original;
  }
}

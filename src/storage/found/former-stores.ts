// The index of the former stores on this host's devices, with their found replicas and their records.

import { asHoldfastError } from '../../model/errors.ts';
import { type ComponentId, type StoreId, storeId } from '../../model/ids.ts';
import { Mutex } from '../../model/primitives/mutex.ts';
import type { Clock } from '../../ports/clock.ts';
import type { LocalDisk } from '../../ports/disk.ts';
import type { Log } from '../../ports/log.ts';
import { removeComponentFiles } from '../component/files.ts';
import { dataPath, headerPath } from '../component/layout.ts';
import { type GenerationFile, readGeneration } from '../devices/generation.ts';
import type { Device, DevicePool } from '../devices/pool.ts';
import { componentsOn } from '../devices/pooled-device.ts';
import type { StoreReport } from '../devices/report.ts';
import type { DirectoryEntry } from '../directory/directory.ts';
import { withReader } from '../salvage/component-reader.ts';
import type { ComponentFacts } from '../salvage/messages.ts';
import { folderOf, formerStoreOn, foundFolder, outdatedFile } from './folders.ts';
import { formerRecords } from './former-records.ts';

export interface FormerStore {
  readonly id: StoreId;
  readonly device: Device;
  /** Its folder. */
  readonly disk: LocalDisk;
  readonly generation: GenerationFile;
  readonly records: readonly DirectoryEntry[];
  readonly replicas: Map<ComponentId, Find>;
  /** The store has been used since this copy was made. */
  isOutdated: boolean;
}

export interface Find {
  readonly id: ComponentId;
  readonly store: FormerStore;
  readonly usedBytes: number;
  /** Null: its files cannot be read. */
  readonly facts: ComponentFacts | null;
  obstacle: string | null;
}

export const versionOf = ({ facts }: Find): number =>
  facts === null ? -1 : (facts.versions?.version ?? 0);

export class FormerStores {
  /** Held by whatever moves or deletes found files. */
  readonly turns = new Mutex();
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #pool: DevicePool;
  readonly #byDevice = new Map<Device, FormerStore[]>();

  constructor(pool: DevicePool, clock: Clock, log: Log) {
    this.#pool = pool;
    this.#clock = clock;
    this.#log = log;
    pool.onChange((device) => this.#byDevice.delete(device));
  }

  all(): FormerStore[] {
    return [...this.#byDevice.values()].flat();
  }

  /** The newest copies first. */
  replicas(): Find[] {
    return this.all()
      .flatMap(({ replicas }) => [...replicas.values()])
      .sort((a, b) => versionOf(b) - versionOf(a));
  }

  /** The folder with the newest copy of a component. */
  holding(id: ComponentId): LocalDisk | null {
    const copies = this.all().flatMap(({ replicas }) => replicas.get(id) ?? []);
    return copies.sort((a, b) => versionOf(b) - versionOf(a))[0]?.store.disk ?? null;
  }

  report(): Pick<StoreReport, 'foundReplicas'> {
    const all = this.all();
    if (all.length === 0) return {};
    return { foundReplicas: all.reduce((count, { replicas }) => count + replicas.size, 0) };
  }

  /** The working devices that `scan` has not read yet. */
  unread(): Device[] {
    return this.#pool.devices.filter((one) => one.problem === null && !this.#byDevice.has(one));
  }

  async scan(device: Device): Promise<void> {
    const { disk } = device;
    const { files } = await disk.allocation(foundFolder);
    const paths = [...files.keys()].sort().map((name) => name.split('/'));
    const ids = new Set(paths.flatMap(([, id, file]) => (id && file ? id : [])));
    const stores: FormerStore[] = [];
    for (const id of ids) stores.push(await this.#read(device, storeId(id), files));
    if (device.disk === disk) this.#byDevice.set(device, stores);
  }

  async #read(
    device: Device,
    id: StoreId,
    files: ReadonlyMap<string, number>,
  ): Promise<FormerStore> {
    const disk = formerStoreOn(device.disk, id);
    const bytesOf = (name: string): number => files.get(folderOf(id) + name) ?? 0;
    const unreadable = (error: unknown): null => {
      this.#log.warn(`${folderOf(id)} on ${device.name}: ${asHoldfastError(error).message}`);
      return null;
    };
    const generation = await readGeneration(disk, id, 0);
    const store: FormerStore = {
      ...{ id, device, disk, generation },
      records: (await formerRecords(disk, this.#clock).catch(unreadable)) ?? [],
      replicas: new Map(),
      isOutdated: generation.refusal !== null || files.has(folderOf(id) + outdatedFile),
    };
    for (const one of await componentsOn(disk)) {
      const facts = await withReader(disk, one, (reader) => reader.facts()).catch(unreadable);
      const usedBytes = bytesOf(dataPath(one)) + bytesOf(headerPath(one));
      store.replicas.set(one, { id: one, store, usedBytes, facts, obstacle: null });
    }
    return store;
  }

  /** The evidence may be gone by the next start, so the verdict is kept on the device. */
  async markOutdated(store: FormerStore): Promise<void> {
    store.isOutdated = true;
    await (await store.disk.open(outdatedFile, { create: true })).close();
  }

  /** Deletes these replicas, and with `withVotes` all that is left of the stores that have no other. */
  async discard(components: readonly ComponentId[], withVotes: boolean): Promise<void> {
    for (const { id, device, disk, replicas } of this.all()) {
      for (const one of components.filter((component) => replicas.has(component))) {
        await removeComponentFiles(disk, one);
        replicas.delete(one);
      }
      if (!withVotes || replicas.size > 0) continue;
      for (const name of await device.disk.list(`${foundFolder}/${id}`))
        await device.disk.remove(name);
      this.#byDevice.set(device, this.#byDevice.get(device)?.filter((one) => one.id !== id) ?? []);
    }
  }
}

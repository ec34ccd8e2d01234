// Measures what the recycle bin takes of this host's devices, which they report as free, and purges items as soon as a
// device needs that space. See docs/internals/protocols/recycle-bin.md, "Space".

import { layoutComponents } from '../../model/disk-copies.ts';
import { isError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import { type ComponentId, type StoreId } from '../../model/ids.ts';
import { sum } from '../../model/primitives/totals.ts';
import { isQuorum } from '../../model/record.ts';
import { moveStateOf } from '../../model/storage/disk-items.ts';
import { givingWay } from '../../model/storage/recycle-bin.ts';
import { specOf } from '../../model/vm/vm.ts';
import { pause } from '../../ports/clock.ts';
import type { Job } from '../../ports/jobs.ts';
import type { RecycleBinStore } from '../api/recycle-bin.ts';
import { objectOf } from '../block/orphans.ts';
import { dataPath } from '../component/layout.ts';
import { type BinFiles, componentOfData } from '../devices/bin-files.ts';
import type { Device, HostDevices } from '../devices/pool.ts';
import { currentSpace } from '../devices/pooled-device.ts';
import { type DeviceReport, devicesOf } from '../devices/report.ts';
import type { DirectoryParts } from '../directory/parts.ts';
import { availableBytesOn } from '../placement/offers.ts';
import type { BinHolds } from './holds.ts';
import { type BinItems, type Item } from './items.ts';

const pollMs = 500;
/** Repair changes the files of items, and hosts that come and go decide which items can be purged. */
const measureMs = 10_000;
/** An item whose purge has failed is left alone for this long, and its space does not count as free. */
const retryMs = 10_000;
/** A file system may report the space of a deleted file only this much later. */
const freeingMs = 5000;
/** The rest of a purge, such as the deletion of RBD images, does not keep other items from giving way. */
const purgeWaitMs = 1000;
const waitStepMs = 100;
const maxWaitMs = 60_000;

interface BinSpaceOptions
  extends Pick<
    DirectoryParts,
    'self' | 'clock' | 'jobs' | 'log' | 'probe' | 'directory' | 'isReachable' | 'usage'
  > {
  readonly devices: HostDevices;
  readonly binFiles: BinFiles;
  readonly binItems: BinItems;
  readonly binHolds: BinHolds;
  readonly bin: RecycleBinStore;
  readonly fullAtPercent: number;
}

export class BinSpace {
  readonly #options: BinSpaceOptions;
  readonly #job: Job;
  readonly #measuredAtMs = new Map<StoreId, number>();
  readonly #failedAtMs = new Map<VmId, number>();
  /** When the file of each purged replica was last seen. */
  readonly #seenAtMs = new Map<ComponentId, number>();
  /** A device that hangs does not hold up the others. */
  readonly #busy = new Set<StoreId>();
  /** The VMs whose items are being copied. */
  #held: ReadonlySet<VmId> = new Set();
  /** Thick replicas that wait for their space. */
  readonly #demands = new Set<{ readonly store: StoreId; readonly bytes: number }>();

  constructor(options: BinSpaceOptions) {
    const { jobs, binItems, binFiles } = options;
    this.#options = options;
    this.#job = jobs.add('bin-space', {
      intervalMs: pollMs,
      isWanted: () => !binItems.isEmpty || !binFiles.isEmpty(),
      run: (job) => this.#round(job),
    });
  }

  start(): void {
    this.#options.binItems.onChange(() => {
      this.#measuredAtMs.clear();
      this.#job.wake(waitStepMs);
    });
    this.#job.start('now');
  }

  /** Resolves when the device really has the space, or the bin has no more to give. */
  async makeRoom(store: StoreId, bytes: number, onProgress: () => void): Promise<void> {
    const { clock, devices, binFiles } = this.#options;
    const device = devices.named(store);
    if (device === null) return;
    const demand = { store, bytes };
    this.#demands.add(demand);
    const isShort = () => binFiles.bytesOn(store) > 0 && this.#lackingBytes(store, device) > 0;
    for (let ms = 0; ms < maxWaitMs && !this.#job.isStopped && isShort(); ms += waitStepMs) {
      onProgress();
      await pause(clock, waitStepMs);
    }
    this.#demands.delete(demand);
  }

  #round(job: Job): void {
    const { clock, devices, binFiles } = this.#options;
    for (const [vm, atMs] of this.#failedAtMs)
      if (clock.now() - atMs > retryMs) this.#failedAtMs.delete(vm);
    this.#held = this.#options.binHolds.all();
    const working = devicesOf(devices.report()).filter(({ problem }) => problem === null);
    binFiles.keepOnly(working.map(({ id }) => id));
    for (const report of working) {
      const store = report.id;
      const device = store && devices.named(store);
      if (!store || !device || this.#busy.has(store)) continue;
      this.#busy.add(store);
      void job.attempt(store, () =>
        this.#relieve(store, device, report).finally(() => this.#busy.delete(store)),
      );
    }
  }

  /** What the device lacks of the guests' part, without the bin's help. */
  #lackingBytes(store: StoreId, { disk }: Device): number {
    const { fullAtPercent } = this.#options;
    const demanded = [...this.#demands].map((one) => (one.store === store ? one.bytes : 0));
    return sum(demanded) - availableBytesOn({ ...currentSpace(disk), fullAtPercent });
  }

  async #relieve(store: StoreId, device: Device, report: DeviceReport): Promise<void> {
    const { clock, usage, binFiles, fullAtPercent } = this.#options;
    const isLeaving = (id: ComponentId): boolean => this.#isLeaving(id);
    const known = [...binFiles.on(store).keys()];
    if (usage.of(store).binnedComponents === 0 && known.length === 0) return;
    const isShort = known.length > 0 && this.#lackingBytes(store, device) > 0;
    const isOld = clock.now() - (this.#measuredAtMs.get(store) ?? -Infinity) >= measureMs;
    const isHeld = (id: ComponentId) => this.#held.size > 0 && this.#purgeableOwner(id) === null;
    if (isShort || isOld || known.some(isLeaving) || known.some(isHeld))
      await this.#measure(store, device);
    const files = [...binFiles.on(store)];
    const leavingBytes = sum(files.map(([id, bytes]) => (isLeaving(id) ? bytes : 0)));
    const reason = `the device ${device.name} of ${this.#options.self} needs its space`;
    await this.#giveWay(files, this.#lackingBytes(store, device) - leavingBytes, reason);
    if (isShort) await this.#deleteGarbage(files.map(([id]) => id).filter(isLeaving));
    if (report.isCapped !== true) return;
    // A configured capacity limits the sizes of the replicas, whatever they hold.
    const { placedBytes, binnedBytes } = usage.of(store);
    const freeBytes = report.totalBytes - placedBytes - binnedBytes;
    const lackingBytes = -availableBytesOn({ ...report, freeBytes, fullAtPercent });
    if (lackingBytes <= 0) return;
    const sizes = files.map(([id]) => [id, this.#sizeOf(id)] as const);
    await this.#giveWay(sizes, lackingBytes, reason);
  }

  /** Whether its object is deleted, or is garbage and about to be. */
  #isLeaving(id: ComponentId): boolean {
    const { directory } = this.#options;
    const disk = directory.disk(objectOf(id));
    const vm = disk && directory.namespace(disk.vm);
    if (!vm) return directory.isDeleted(objectOf(id));
    if (this.#failedAtMs.has(vm.vm)) return false;
    return moveStateOf(vm).spares.some((it) => it.role === 'garbage' && it.object?.id === disk.id);
  }

  /** A change of its VM purges an item without deleting anything, and its space goes on counting as free. */
  async #deleteGarbage(leaving: readonly ComponentId[]): Promise<void> {
    const { clock, log, directory, bin } = this.#options;
    for (const vm of new Set(leaving.flatMap((id) => directory.disk(objectOf(id))?.vm ?? []))) {
      await bin.deletePurged(vm).catch((error: unknown) => {
        log.debug(`a purged disk cannot be deleted now: ${String(error)}`, { vm });
        this.#failedAtMs.set(vm, clock.now());
      });
    }
  }

  #sizeOf(id: ComponentId): number {
    const disk = this.#options.directory.disk(objectOf(id));
    return (disk && layoutComponents(disk).find((one) => one.id === id)?.sizeBytes) ?? 0;
  }

  /** The files of a purged item count until the device has their space again. Otherwise the reported space would dip, which
   * stops copies, and further items would be purged for the same bytes. */
  async #measure(store: StoreId, device: Device): Promise<void> {
    const { clock, binFiles } = this.#options;
    this.#measuredAtMs.set(store, clock.now());
    const { files } = await device.disk.allocation('components', (file) => {
      const id = componentOfData(file);
      return id !== null && (binFiles.on(store).has(id) || this.#purgeableOwner(id) !== null);
    });
    const before = binFiles.on(store);
    const sizes = new Map<ComponentId, number>();
    for (const [file, bytes] of files) {
      const id = componentOfData(file);
      if (id !== null && this.#purgeableOwner(id) !== null) sizes.set(id, bytes);
    }
    const isShort = this.#lackingBytes(store, device) > 0;
    for (const [id, bytes] of before) {
      if (!this.#isLeaving(id)) continue;
      if (files.has(dataPath(id))) this.#seenAtMs.delete(id);
      const sinceMs = this.#seenAtMs.getOrInsertComputed(id, () => clock.now());
      const isFreeing = isShort && clock.now() - sinceMs < freeingMs;
      if (files.has(dataPath(id)) || isFreeing) sizes.set(id, bytes);
      else this.#seenAtMs.delete(id);
    }
    binFiles.set(store, sizes);
  }

  #purgeableOwner(id: ComponentId): Item | null {
    const { directory, binItems, isReachable } = this.#options;
    const disk = directory.disk(objectOf(id));
    const owner = disk && binItems.holding(disk);
    if (!disk || !owner || this.#failedAtMs.has(disk.vm) || this.#held.has(disk.vm)) return null;
    const canVote = [owner.record, disk].every((one) =>
      isQuorum(one, ({ host, store }) => isReachable(host, store)),
    );
    return canVote ? owner : null;
  }

  async #giveWay(
    files: readonly (readonly [ComponentId, number])[],
    lackingBytes: number,
    reason: string,
  ): Promise<void> {
    if (lackingBytes <= 0) return;
    const { clock, log, bin, probe } = this.#options;
    this.#held = this.#options.binHolds.all(); // a measurement may have taken long
    const bytesOf = new Map<Item, number>();
    for (const [id, bytes] of files) {
      const owner = this.#purgeableOwner(id);
      if (owner !== null && bytes > 0) bytesOf.set(owner, (bytesOf.get(owner) ?? 0) + bytes);
    }
    const items = [...bytesOf].map(([item, weight]) => ({
      item,
      project: specOf(item.record).project,
      atMs: item.mark.atMs,
      weight,
    }));
    // The hosts of an item's other replicas may have begun to purge it.
    const begun = items.filter(({ item }) => item.record.lifecycle === 'removing');
    const others = items.filter((item) => !begun.includes(item));
    const chosen = givingWay(others, lackingBytes - sum(begun.map(({ weight }) => weight)));
    const demandBytes = sum([...this.#demands].map(({ bytes }) => bytes));
    for (const { item } of chosen) {
      const [file] = files.find(([id]) => this.#purgeableOwner(id) === item) ?? [];
      if (file)
        probe.reached({ at: 'bin.yielding', vm: item.record.vm, to: { file, demandBytes } });
    }
    const purges = [...begun, ...chosen].map(
      ({
        item: {
          record: { vm, name },
          key,
        },
      }) =>
        bin.purge(vm, key, reason).catch((error: unknown) => {
          if (isError(error, 'lock-held') || isError(error, 'conflict')) return;
          if (isError(error, 'unknown-item')) return;
          log.debug(`${name} cannot give way now: ${String(error)}`);
          this.#failedAtMs.set(vm, clock.now());
        }),
    );
    await Promise.race([Promise.all(purges), pause(clock, purgeWaitMs)]);
  }
}

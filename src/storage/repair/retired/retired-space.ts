// Reports the space of this host's retired replicas, and frees it when a guest or a rebuild needs it.
// docs/internals/protocols/retired-replicas.md, "Space".

import { HoldfastError } from '../../../model/errors.ts';
import type { ComponentId, StoreId } from '../../../model/ids.ts';
import { replicaCount } from '../../../model/policy.ts';
import { append } from '../../../model/primitives/multimap.ts';
import { sum } from '../../../model/primitives/totals.ts';
import { roundSize } from '../../../model/quantities.ts';
import { type Component, type DiskRecord, type RetiredReplica } from '../../../model/record.ts';
import { storedName } from '../../../model/storage/kept-spares.ts';
import { typedPeer } from '../../../peer/typed-peer.ts';
import { dataPath } from '../../component/layout.ts';
import { type BinFiles } from '../../devices/bin-files.ts';
import type { Device, DevicePool } from '../../devices/pool.ts';
import type { SpaceOutlooks } from '../../devices/space-outlooks.ts';
import { objectAccessibility } from '../../directory/accessibility.ts';
import type { DirectoryParts } from '../../directory/parts.ts';
import { markedInTheWay, released } from '../../disk/retire-steps.ts';
import type { RepairObstacles } from '../../objects/repair-obstacles.ts';
import { availableBytesOn } from '../../placement/offers.ts';
import type { SalvageMessages } from '../../salvage/messages.ts';
import { survey } from '../../salvage/survey.ts';

export interface RetiredSpaceOptions
  extends Pick<DirectoryParts, 'peer' | 'directory' | 'records' | 'isReachable' | 'emit'> {
  readonly devices: DevicePool;
  readonly outlooks: Pick<SpaceOutlooks, 'setRetired'>;
  readonly binFiles: Pick<BinFiles, 'bytesOn'>;
  readonly fullAtPercent: number;
  readonly obstacles: Pick<RepairObstacles, 'of'>;
}

type Sizes = Map<ComponentId, number>;

interface Held {
  readonly record: DiskRecord;
  readonly replica: RetiredReplica;
}

export class RetiredSpace {
  readonly #options: RetiredSpaceOptions;
  readonly #sizes = new Map<StoreId, Sizes>();
  readonly #busy = new Set<StoreId>();

  constructor(options: RetiredSpaceOptions) {
    this.#options = options;
  }

  /** Called at each poll, with all records that have retired replicas. */
  async relieve(records: readonly DiskRecord[]): Promise<void> {
    const { peer, outlooks } = this.#options;
    const byStore = new Map<StoreId, Held[]>();
    for (const record of records)
      for (const replica of record.retired ?? [])
        if (replica.host === peer.self) append(byStore, replica.store, { record, replica });
    for (const store of this.#sizes.keys()) {
      if (byStore.has(store)) continue;
      this.#sizes.delete(store);
      outlooks.setRetired(store, null);
    }
    const idle = [...byStore].filter(([store]) => !this.#busy.has(store));
    await Promise.all(
      idle.map(([store, held]) => {
        this.#busy.add(store);
        return this.#relieveDevice(store, held).finally(() => this.#busy.delete(store));
      }),
    );
  }

  /** Returns the space that each replica takes, and reports the sum. They get no writes, so each is measured once. */
  async #measure(store: StoreId, { disk }: Device, held: readonly Held[]): Promise<Sizes> {
    const sizes = this.#sizes.getOrInsertComputed(store, (): Sizes => new Map());
    const ids = held.map(({ replica }) => replica.id);
    if (!ids.every((id) => sizes.has(id))) {
      const wanted = new Set(ids.map(dataPath));
      const { files } = await disk.allocation('components', (file) => wanted.has(file));
      sizes.clear();
      for (const id of ids) sizes.set(id, files.get(dataPath(id)) ?? 0);
    }
    if (this.#sizes.get(store) === sizes)
      this.#options.outlooks.setRetired(store, sum(ids.map((id) => sizes.get(id) ?? 0)));
    return sizes;
  }

  async #relieveDevice(store: StoreId, all: readonly Held[]): Promise<void> {
    const { devices, fullAtPercent, records, isReachable } = this.#options;
    const device = devices.named(store);
    if (device === null || device.problem !== null) return;
    const sizes = await this.#measure(store, device, all);
    // The replica of an inaccessible disk may be all that is left of it.
    const held = all.filter(({ record }) => objectAccessibility(record, isReachable).accessible);
    const { totalBytes, freeBytes } = device.disk.space();
    // The recycle bin gives way first.
    const space = { totalBytes, freeBytes: freeBytes + this.#options.binFiles.bytesOn(store) };
    const availableBytes = availableBytesOn({ ...space, fullAtPercent });
    const blocking = held.filter((one) => this.#blocksRebuild(one, availableBytes));
    // Guests keep half of the space above `fullAtPercent`, and at least 1% of the device.
    const minFreeBytes = (space.totalBytes * Math.max(1, (100 - fullAtPercent) / 2)) / 100;
    if (availableBytes >= 0 && space.freeBytes >= minFreeBytes && blocking.length === 0) return;
    let freedBytes = 0;
    for (const one of held.sort((a, b) => this.#risk(a.record) - this.#risk(b.record))) {
      const { record, replica } = one;
      const bytes = sizes.get(replica.id) ?? 0;
      if (space.freeBytes + freedBytes < minFreeBytes) {
        if (await this.#giveUp(one, device.name, bytes)) freedBytes += bytes;
      } else if (availableBytes + freedBytes < 0 || blocking.includes(one)) {
        freedBytes += bytes;
        if (replica.isInTheWay !== true)
          await records.changeDisk(record.id, (current) => markedInTheWay(current, [replica.id]));
      }
    }
  }

  /** Whether the disk's repair waits for space, and this host could take the new replica but for the retired one. */
  #blocksRebuild({ record, replica }: Held, availableBytes: number): boolean {
    if (availableBytes >= replica.sizeBytes || replica.isInTheWay === true) return false;
    const isHere = ({ host }: Component): boolean => host === replica.host;
    const hasReplica = this.#wholeMirrors(record).some(({ stripes }) => stripes.some(isHere));
    return !hasReplica && this.#options.obstacles.of(record.id)?.isSpace === true;
  }

  /** Ranks the disks by how likely they are to need a retired replica. */
  #risk(record: DiskRecord): number {
    if (record.unreadable !== undefined) return 3;
    const whole = this.#wholeMirrors(record).length;
    return Number(whole < replicaCount(record.policy)) + Number(whole < 2);
  }

  #wholeMirrors({ blueprint, inSync }: DiskRecord): DiskRecord['blueprint']['mirrors'] {
    const { isReachable } = this.#options;
    return blueprint.mirrors.filter(({ stripes }) =>
      stripes.every(({ id, host, store }) => inSync.includes(id) && isReachable(host, store)),
    );
  }

  /** Releases the replica without a review, if each stripe has an undamaged in-sync replica that answers now. */
  async #giveUp({ record, replica }: Held, device: string, bytes: number): Promise<boolean> {
    const { peer, records, directory, emit } = this.#options;
    const stripes = await survey(typedPeer<SalvageMessages>(peer), record);
    const sound = stripes.map((all) =>
      all.find(
        ({ component, state, facts }) =>
          record.inSync.includes(component.id) && state === 'current' && facts?.isDamaged !== true,
      ),
    );
    if (sound.includes(undefined)) return false;
    await records.changeDisk(record.id, (current) => {
      if (sound.every((one) => current.inSync.some((id) => id === one?.component.id)))
        return released(current, [replica.id]);
      throw new HoldfastError('conflict', `the record of ${record.id} has changed`);
    });
    const vm = directory.namespace(record.vm);
    if (vm !== null) {
      const what = `a retired replica of ${vm.name}/${storedName(vm, record)} (${roundSize(bytes)})`;
      const text = `The device ${device} of ${peer.self} is running out of space, and has given up ${what}`;
      emit('storage.retiredGivenUp', text, vm);
    }
    return true;
  }
}

// Gathers what `balance-plan.ts` needs: it has each host measure its devices, and finds the disks that may move.

import type { ObjectId, StoreId } from '../../../model/ids.ts';
import { dayMs } from '../../../model/monitoring/device-space.ts';
import { sum } from '../../../model/primitives/totals.ts';
import {
  type Component,
  components,
  type DiskRecord,
  type NamespaceRecord,
} from '../../../model/record.ts';
import { isInBin } from '../../../model/storage/kept-spares.ts';
import { isScratch, specOf } from '../../../model/vm/vm.ts';
import { settlesWithin } from '../../../ports/clock.ts';
import { flatMapOf, type Work } from '../../../ports/slices.ts';
import { type BinFiles, componentOfData } from '../../devices/bin-files.ts';
import type { DevicePool } from '../../devices/pool.ts';
import { isSupported } from '../../directory/needs.ts';
import { availableBytesOn, devicesAt, type PlacementHost } from '../../placement/offers.ts';
import { hasPolicyLayout } from '../layout-step.ts';
import { isOvercommitted } from '../replica-space.ts';
import { objectName } from '../steps.ts';
import type { BalancedDisk } from './balance-loads.ts';
import type { RelocationContext } from './context.ts';
import { DiskGrowth, type Measurements } from './disk-growth.ts';
import type { DeviceUse } from './messages.ts';
import type { MoveHistory } from './move-history.ts';

/** A device that takes longer is left out of the plan. */
const measureWithinMs = 1000;

/** Null unless the device is in use. It waits as long as the device hangs. */
export async function measureUse(
  pool: DevicePool,
  binFiles: BinFiles,
  store: StoreId,
): Promise<DeviceUse | null> {
  const device = pool.named(store);
  if (device === null || device.problem !== null) return null;
  const isData = (file: string): boolean => componentOfData(file) !== null;
  const { files, totalBytes, freeBytes } = await binFiles.allocation(store, device.disk, isData);
  const sizes = [...files].flatMap(([file, bytes]) => {
    const component = componentOfData(file);
    return component === null ? [] : [[component, bytes] as const];
  });
  const otherBytes = Math.max(0, totalBytes - freeBytes - sum(sizes.map(([, bytes]) => bytes)));
  return { store, components: Object.fromEntries(sizes), otherBytes };
}

/** Has these hosts measure their devices. A host that does not answer is left out. */
export async function measureDevices(
  { peer }: Pick<RelocationContext, 'peer'>,
  hosts: readonly PlacementHost[],
): Promise<Measurements> {
  const answers = await Promise.all(
    hosts.map((one) => {
      const stores = devicesAt(one).map(({ store }) => store);
      return peer.ask(one.host, 'storage.deviceUse', stores, 2 * measureWithinMs).catch(() => []);
    }),
  );
  return new Map(answers.flat().map((use) => [use.store, use]));
}

/** The part of its size that the fullest of these stripes holds. Null: the disk is thick, or none of them was measured. */
export function measuredShare(
  record: DiskRecord,
  stripes: readonly Component[],
  measured: Measurements,
): number | null {
  const shares = stripes.flatMap(({ id, store, sizeBytes }) => {
    const bytes = record.inSync.includes(id) ? measured.get(store)?.components[id] : undefined;
    return bytes === undefined ? [] : Math.min(1, bytes / sizeBytes);
  });
  const isThin = isOvercommitted({ ...record, overcommitted: true });
  return isThin && shares.length > 0 ? Math.max(...shares) : null;
}

/** Has the devices of the disk's replicas measured, and returns the disk's `measuredShare`. */
export async function measureShare(
  context: Pick<RelocationContext, 'peer'>,
  hosts: readonly PlacementHost[],
  record: DiskRecord,
): Promise<number | null> {
  const all = components(record.blueprint);
  const holding = hosts.flatMap((host) => {
    const devices = devicesAt(host).filter(({ store }) => all.some((one) => one.store === store));
    return devices.length > 0 ? { ...host, devices } : [];
  });
  return measuredShare(record, all, await measureDevices(context, holding));
}

export class BalanceSurvey {
  readonly #context: RelocationContext;
  readonly #history: MoveHistory;
  readonly #growth = new DiskGrowth();
  /** This host's devices whose measurement has not ended. One that hangs is not asked again. */
  readonly #measuring = new Set<StoreId>();
  #asking: Promise<Measurements> | null = null;

  constructor(context: RelocationContext, history: MoveHistory) {
    this.#context = context;
    this.#history = history;
    context.peer.serve('storage.deviceUse', (stores) => this.#measureOwn(stores));
  }

  /** Callers that come at the same time share one round. */
  measure(): Promise<Measurements> {
    const hosts = this.#context.placementHosts().filter(({ kind }) => kind === 'full');
    this.#asking ??= measureDevices(this.#context, hosts).finally(() => (this.#asking = null));
    return this.#asking;
  }

  async #measureOwn(stores: readonly StoreId[]): Promise<DeviceUse[]> {
    const { clock } = this.#context;
    const found: DeviceUse[] = [];
    const measure = async (store: StoreId): Promise<void> => {
      this.#measuring.add(store);
      const use = await this.#context.measureUse(store).catch(() => null); // the pool reports a device that fails
      this.#measuring.delete(store);
      if (use !== null) found.push(use);
    };
    const idle = stores.filter((store) => !this.#measuring.has(store));
    await settlesWithin(clock, measureWithinMs, Promise.all(idle.map(measure)));
    return [...found];
  }

  /** All disks. Those that are `skipped` stay where they are. */
  disks(measured: Measurements, skipped: (disk: ObjectId) => boolean): Work<BalancedDisk[]> {
    const { directory, clock } = this.#context;
    this.#growth.forgetBefore(clock.now() - dayMs);
    return flatMapOf(directory.entries(), ({ record }): BalancedDisk[] => {
      if (record.kind !== 'disk') return [];
      const vm = directory.namespace(record.vm);
      if (isInBin(vm, record.id)) return [];
      // What an import writes is no growth.
      const growth = vm?.lifecycle === 'ready' ? this.#growth : new DiskGrowth();
      const use = growth.update(record, measured, clock.now());
      const isKnown = use !== null;
      const disk: BalancedDisk = {
        record,
        use,
        name: vm === null ? record.id : objectName(record, vm),
        reach: vm && isKnown && !skipped(record.id) ? this.#reachOf(record, vm) : 'nowhere',
        runsOn: vm !== null && vm.lock.use === undefined ? vm.lock.holder : null,
        formerStores: this.#history.formerStores(record.id, clock.now()),
      };
      return [disk];
    });
  }

  #reachOf(record: DiskRecord, vm: NamespaceRecord): BalancedDisk['reach'] {
    const { relocations, isStoreReachable, deviceOf } = this.#context;
    const isUsable = (one: Component): boolean => {
      const device = isStoreReachable(one.host, one.store) ? deviceOf(one) : null;
      // A replica that has fallen out of sync on a full device would wait for `repairDelay`.
      return device !== null && (record.inSync.includes(one.id) || availableBytesOn(device) <= 0);
    };
    const isMovable =
      vm.lifecycle === 'ready' &&
      [vm, record].every(isSupported) &&
      hasPolicyLayout(record) &&
      components(record.blueprint).every(isUsable) &&
      !relocations.hasLeavingReplica(record);
    if (!isMovable) return 'nowhere';
    if (record.pinned === true) return 'host';
    // A scratch disk follows its guest, and would come back at once.
    const isScratchDisk = () =>
      (specOf(vm).disks ?? []).some((one) => one.name === record.name && isScratch(one));
    return record.blueprint.mirrors.length === 1 && isScratchDisk() ? 'host' : 'cluster';
  }
}

// Puts VMs into the recycle bin, restores them and purges them. The register of the VM's namespace object decides between
// a restore and a purge, and nothing is deleted before the purge is committed there.

import { aboutVm, HoldfastError } from '../../model/errors.ts';
import type { Epoch, VmId } from '../../model/ids.ts';
import type { NamespaceRecord } from '../../model/record.ts';
import { namedItem } from '../../model/storage/bin-text.ts';
import { contentOf } from '../../model/storage/binned-content.ts';
import { diskItemsOf, moveStateOf, sparesOf } from '../../model/storage/disk-items.ts';
import { storedDisks } from '../../model/storage/kept-spares.ts';
import {
  asRestored,
  assertItem,
  type BinnedRecord,
  isBinned,
  isKept,
  nameInBin,
} from '../../model/storage/recycle-bin.ts';
import { specOf, type VmSpec } from '../../model/vm/vm.ts';
import { pause } from '../../ports/clock.ts';
import type { SpecEditor } from '../api/catalog.ts';
import type { BinnedVm, RecycleBinStore } from '../api/recycle-bin.ts';
import { assertSupported } from '../directory/needs.ts';
import type { ObjectViews } from '../objects/object-views.ts';
import type { ObjectParts } from '../objects/parts.ts';
import { changedSpec } from '../objects/spec-change.ts';
import { assertWithinRatio, type RatioView } from '../placement/ratio.ts';
import { DiskItems, type DiskItemsOptions, purgeEvent } from './disks.ts';
import type { BinHolds } from './holds.ts';

/** A device's host notices a hold and measures again within this time. Its next heartbeat has the result. */
const noticeMs = 1000;

interface BinOptions
  extends DiskItemsOptions,
    RatioView,
    Pick<ObjectParts, 'clock' | 'timings' | 'creator' | 'remover'> {
  readonly binHolds: BinHolds;
  readonly objectViews: ObjectViews;
}

export function createBin(options: BinOptions): RecycleBinStore {
  const { binItems, binHolds, records, vmViews, creator, remover, emit } = options;

  const diskItems = new DiskItems(options);

  function binnedVm(vm: VmId): BinnedVm | null {
    const item = binItems.ofVm(vm);
    if (item === null) return null;
    const { record } = item;
    return {
      view: { ...vmViews.vm(record), name: nameInBin(record) },
      mark: record.binned,
      leftMs: binItems.leftMs(item),
      state: moveStateOf(record),
    };
  }

  function known(vm: VmId, epoch: Epoch): BinnedRecord {
    const record = binItems.ofVm(vm)?.record ?? null;
    if (record === null)
      throw new HoldfastError('unknown-item', `VM ${vm} has left the recycle bin meanwhile`);
    assertItem(record, epoch);
    return record;
  }

  async function restore(vm: VmId, epoch: Epoch, edit: SpecEditor): Promise<void> {
    function restored(current: NamespaceRecord): NamespaceRecord {
      assertItem(current, epoch);
      assertSupported(current);
      if (current.lifecycle === 'binned') return changedSpec(asRestored(current), edit);
      throw new HoldfastError('unknown-item', `VM ${nameInBin(current)} is being purged`);
    }
    const record = known(vm, epoch);
    const { name } = restored(record);
    const { accessible } = vmViews.vm(record);
    if (!accessible.accessible) {
      throw new HoldfastError('inaccessible', aboutVm(nameInBin(record), accessible.text));
    }
    assertWithinRatio(options, nameInBin(record), record.disks);
    await creator.holdingName(name, () => records.changeNamespace(vm, restored));
  }

  async function purge(vm: VmId, epoch: Epoch, reason?: string): Promise<void> {
    const record = known(vm, epoch);
    const name = nameInBin(record);
    const about = { vm, name, project: specOf(record).project };
    const [type, text] = purgeEvent(binnedVm(vm)?.leftMs ?? 0, reason);
    await remover.purge(vm, epoch, reason !== undefined, () =>
      emit(type, `VM ${name} ${text}`, about),
    );
  }

  return {
    isEmpty: () => binItems.isEmpty,
    count: () => binItems.count,
    objects: () =>
      binItems.all().flatMap(({ record, key }) => {
        if (!isKept(record)) return [];
        const disks = diskItemsOf(record).find(({ mark }) => mark.id === key);
        const { text: item } = disks
          ? namedItem(disks, record.name)
          : { text: `VM ${nameInBin(record as BinnedRecord)}` };
        const ids = disks
          ? sparesOf(moveStateOf(record), disks).flatMap(({ object }) => object?.id ?? [])
          : [record.id, ...storedDisks(record)];
        return ids
          .flatMap((id) => options.objectViews.evenInBin(id) ?? [])
          .map((object) => ({ item, object }));
      }),
    async hold(vm) {
      const release = binHolds.begin(vm);
      await pause(options.clock, noticeMs + options.timings.heartbeatIntervalMs);
      return release;
    },
    isHeld: (vm) => binHolds.all().has(vm),
    vms: () => binItems.all().flatMap(({ record }) => binnedVm(record.vm) ?? []),
    vm: binnedVm,
    disks: () => binItems.all().flatMap((one) => (isBinned(one.record) ? [] : diskItems.view(one))),
    diskItem(vm, id) {
      const item = binItems.find(vm, id);
      return item && diskItems.view(item);
    },
    put: (vm, mark, check) =>
      remover.putInBin(vm, mark, (current) =>
        check(specOf(current) as VmSpec, remover.hasLostQuorum(current)),
      ),
    restore,
    purge: (vm, key, reason) =>
      typeof key === 'string' ? diskItems.purge(vm, key, reason) : purge(vm, key, reason),
    deletePurged: (vm) => diskItems.deletePurged(vm),
    contentOf: async (vm, key, disk) =>
      contentOf(await records.changeNamespace(vm, (current) => current), key, disk),
    watch: (listener) => binItems.onChange(listener),
  };
}

// VMs and their accessibility, as the modules above the store see them. Each answer is built on request from the
// directory and the heartbeats.

import type { VmId } from '../../model/ids.ts';
import type { DiskRecord, Lock, NamespaceRecord, ObjectRecord } from '../../model/record.ts';
import type { Quorum, Redundancy } from '../../model/redundancy.ts';
import { specOf, type VmSpec } from '../../model/vm/vm.ts';
import type { Accessibility, AccessScope } from '../api/access.ts';
import type { VmView } from '../api/catalog.ts';
import {
  accessible,
  dataHosts,
  objectAccessibility,
  type StoreReachable,
  vmAccessibility,
} from '../directory/accessibility.ts';
import type { AccessibleVms } from '../directory/accessible-vms.ts';
import { type Directory, listedVm, listedVms } from '../directory/directory.ts';
import { vmQuorums, vmRedundancy } from '../directory/redundancy.ts';
import { detachedDisks } from './optional-disks.ts';
import { activeSpec } from './spec-change.ts';

/** From this many VMs on, checking the stores of all hosts is cheaper than checking the records of each VM. */
const manyVms = 16;

export class VmViews {
  readonly #directory: Directory;
  readonly #isReachable: StoreReachable;
  readonly #accessibleVms: AccessibleVms;
  /** A specification is parsed once, and passes to the next record unless that changes it. */
  readonly #specs = new WeakMap<NamespaceRecord, VmSpec>();
  /** Each record's last view, until one of its disks changes. A request may go through all VMs several times. */
  readonly #views = new WeakMap<NamespaceRecord, VmView>();

  constructor(directory: Directory, isReachable: StoreReachable, accessibleVms: AccessibleVms) {
    this.#directory = directory;
    this.#isReachable = isReachable;
    this.#accessibleVms = accessibleVms;
    directory.onChange((record, previous) => this.#onRecord(record, previous));
  }

  #onRecord(record: ObjectRecord, previous: ObjectRecord | null): void {
    const vm = this.#directory.namespace(record.vm);
    if (vm === null) return;
    this.#views.delete(vm);
    if (previous?.kind !== 'namespace' || previous.files['vm.json'] !== vm.files['vm.json']) return;
    const spec = this.#specs.get(previous);
    if (spec !== undefined) this.#specs.set(vm, spec);
  }

  vm(record: NamespaceRecord): VmView {
    const isAccessible = this.#accessibleVms.isAccessibleNow(record.vm);
    return this.#view(record, isAccessible ? accessible : this.#accessibilityOf(record));
  }

  vms(): VmView[] {
    const records = listedVms(this.#directory);
    const accessibilityOf = this.accessibilityAmong(records);
    return records.map((record) => this.#view(record, accessibilityOf(record)));
  }

  redundancy(record: NamespaceRecord): Redundancy {
    return vmRedundancy(this.#directory, record, this.#isReachable);
  }

  quorums(record: NamespaceRecord): Quorum[] {
    return vmQuorums(this.#directory, record, this.#isReachable);
  }

  /** The accessibility of these VMs, or of all. */
  accessibility(
    vms: readonly VmId[] = listedVms(this.#directory).map(({ vm }) => vm),
    scope?: AccessScope,
  ): Map<VmId, Accessibility> {
    const directory = this.#directory;
    const known = vms.flatMap((vm) => listedVm(directory, vm) ?? []);
    const accessibilityOf = this.accessibilityAmong(known, scope);
    return new Map(
      vms.map((vm) => {
        const record = listedVm(directory, vm);
        if (record !== null) return [vm, accessibilityOf(record)];
        const text = `VM ${vm} is not known here`;
        return [vm, { accessible: false, object: null, hosts: [], text }];
      }),
    );
  }

  /** Returns a function that gives the accessibility of each of these VMs; it is meant to be called at once. */
  accessibilityAmong(
    records: readonly NamespaceRecord[],
    scope: AccessScope = 'vm',
  ): (record: NamespaceRecord) => Accessibility {
    if (scope === 'namespace') {
      return (record) =>
        this.#accessibilityOf(record, objectAccessibility(record, this.#isReachable));
    }
    if (records.length < manyVms) return (record) => this.#accessibilityOf(record);
    const index = this.#accessibleVms;
    index.refresh();
    return (record) =>
      index.get(record.vm)?.unmet === 0 ? accessible : this.#accessibilityOf(record);
  }

  #accessibilityOf(
    record: NamespaceRecord,
    answer = vmAccessibility(this.#directory, record, this.#isReachable),
  ): Accessibility {
    // A caller that gets "not accessible" relies on being notified when that changes. So the index that notifies it
    // must have seen the VM as not accessible, too.
    const isIndexStale = !answer.accessible && this.#accessibleVms.get(record.vm)?.unmet === 0;
    if (isIndexStale) this.#accessibleVms.refresh();
    return answer;
  }

  #view(record: NamespaceRecord, accessibility: Accessibility): VmView {
    const last = this.#views.get(record);
    if (last?.accessible === accessibility) return last;
    const disks = record.disks.map((object) => this.#directory.disk(object));
    const view = this.#build(
      record,
      disks.filter((disk) => disk !== null),
      accessibility,
    );
    this.#views.set(record, view);
    return view;
  }

  #build(record: NamespaceRecord, disks: DiskRecord[], accessibility: Accessibility): VmView {
    const spec = this.#specOf(record);
    return {
      vm: record.vm,
      name: record.name,
      spec,
      activeSpec: activeSpec(record, spec),
      needs: record.needs ?? [],
      lifecycle: record.lifecycle,
      ...lockView(record.lock),
      accessible: accessibility,
      dataHosts: dataHosts(disks),
      unreadable: disks
        .filter(({ unreadable }) => unreadable !== undefined)
        .map(({ name, unreadable }) => ({ disk: name, bytes: unreadable?.bytes ?? 0 })),
      revision: record.revision,
      detached: detachedDisks(record),
    };
  }

  #specOf(record: NamespaceRecord): VmSpec {
    return this.#specs.getOrInsertComputed(record, () => specOf(record) as VmSpec);
  }
}

function lockView(lock: Lock): Pick<VmView, 'lock' | 'repairedBy'> {
  if (lock.use !== 'repair') return { lock, repairedBy: null };
  return { lock: { holder: null, epoch: lock.epoch }, repairedBy: lock.holder };
}

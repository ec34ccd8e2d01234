// An agent's report of the VMs that its host can reach, for a master whose own host cannot (see
// docs/internals/protocols/ha.md). The report is versioned, so that each response holds only the changes since the last
// one. Nothing is tracked until a master first asks.

import type { HostId, VmId } from '../../model/ids.ts';
import { unprovenOf } from '../../storage/api/path-writer-lists.ts';
import type { StorageAccess, StorageCatalog, StorageMetadata } from '../../storage/api/storage.ts';
import type { HaContext } from '../context.ts';
import { haLimits } from '../limits.ts';
import type { ReachabilityRequest, ReachabilityResponse, ReportedVm } from '../messages.ts';
import type { ProtectionView } from '../view/protection-view.ts';

interface Entry {
  /** The version in which the VM changed last. */
  readonly version: number;
  /** Revision of the namespace record; null: the VM is not reached. */
  readonly revision: number | null;
  readonly atMs: number;
}

interface ReachabilityReportOptions extends Pick<HaContext, 'clock' | 'instance'> {
  readonly storage: StorageAccess &
    Pick<StorageCatalog, 'vm'> &
    Pick<StorageMetadata, 'getMetadata'>;
  readonly view: ProtectionView;
  readonly notifyMaster: (master: HostId) => void;
}

export class ReachabilityReport {
  readonly #options: ReachabilityReportOptions;
  readonly #entries = new Map<VmId, Entry>();
  #version = 0;
  /** VMs that may have changed; null: any VM. */
  #dirty: Set<VmId> | null = null;
  #reached = '';
  #scannedAtMs = Number.NEGATIVE_INFINITY;
  /** The master that asked last, and whether it has been notified of changes since. */
  #asker: { readonly host: HostId; readonly atMs: number; isNotified: boolean } | null = null;

  constructor(options: ReachabilityReportOptions) {
    this.#options = options;
  }

  /** These VMs may have changed. */
  changed(vms: readonly VmId[]): void {
    const asker = this.#asker;
    if (asker === null) return;
    if (this.#options.clock.now() - asker.atMs >= haLimits.reportFullScanMs) {
      this.#asker = null; // no master asks any more
      this.#dirty = null;
      return;
    }
    for (const vm of vms) this.#dirty?.add(vm);
    if (!asker.isNotified) this.#options.notifyMaster(asker.host);
    asker.isNotified = true;
  }

  answer(from: HostId, { instance, since }: ReachabilityRequest): ReachabilityResponse {
    this.#scan();
    this.#asker = { host: from, atMs: this.#options.clock.now(), isNotified: false };
    const known = instance === this.#options.instance ? since : 0;
    const changed = [...this.#entries]
      .filter(([, { version }]) => version > known)
      .sort(([, a], [, b]) => a.version - b.version);
    const part = changed.slice(0, haLimits.reportVmsAtOnce);
    const [, last] = part.at(-1) ?? [null, { version: this.#version }];
    const answer = { instance: this.#options.instance, version: last.version };
    const isMore = part.length < changed.length;
    return { ...answer, isMore, ...this.#describe(part.map(([vm]) => vm)) };
  }

  #describe(vms: readonly VmId[]): Pick<ReachabilityResponse, 'vms' | 'gone' | 'removed'> {
    const { current } = this.#options.view.of(vms);
    const seen: ReportedVm[] = [];
    const gone: VmId[] = [];
    const removed: VmId[] = [];
    for (const vm of vms) {
      const view = this.#options.storage.vm(vm);
      if (view === null || view.lifecycle === 'removing') removed.push(vm);
      else if (view.lifecycle === 'creating' || this.#entries.get(vm)?.revision === null)
        gone.push(vm);
      else {
        const { name, revision, lock, dataHosts } = view;
        const { holder, epoch } = lock;
        const state = current.get(vm) ?? null;
        const writers = unprovenOf(this.#options.storage, vm);
        const reported = { vm, name, revision, lock: { holder, epoch }, dataHosts, state };
        seen.push(writers.length === 0 ? reported : { ...reported, writers });
      }
    }
    return { vms: seen, gone, removed };
  }

  /** Checks the VMs that may have changed, or all VMs if it is not known which these are: the store does not notify
   * when a VM becomes inaccessible. */
  #scan(): void {
    const nowMs = this.#options.clock.now();
    const reached = this.#options.storage.reachableHosts().join();
    const isOld = nowMs - this.#scannedAtMs >= haLimits.reportFullScanMs;
    const changed = isOld || reached !== this.#reached ? null : this.#dirty;
    const access = this.#options.storage.accessibility(changed === null ? undefined : [...changed]);
    if (changed === null) this.#scannedAtMs = nowMs;
    this.#reached = reached;
    this.#dirty = new Set();
    if (changed === null) this.#forgetRemoved(nowMs);
    for (const vm of changed ?? new Set([...this.#entries.keys(), ...access.keys()])) {
      const isReached = access.get(vm)?.accessible === true;
      this.#note(vm, isReached ? (this.#options.storage.vm(vm)?.revision ?? null) : null);
    }
  }

  #note(vm: VmId, revision: number | null): void {
    const entry = this.#entries.get(vm);
    if (entry === undefined ? revision === null : entry.revision === revision) return;
    this.#version += 1;
    this.#entries.set(vm, { version: this.#version, revision, atMs: this.#options.clock.now() });
  }

  /** Every new master gets all entries, oldest first, so those of removed VMs must not pile up. */
  #forgetRemoved(nowMs: number): void {
    for (const [vm, { revision, atMs }] of this.#entries) {
      const isOld = revision === null && nowMs - atMs >= haLimits.reportRemovedMs;
      if (isOld && this.#options.storage.vm(vm) === null) this.#entries.delete(vm);
    }
  }
}

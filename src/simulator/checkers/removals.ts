// Checks that a fully created VM is removed only when a user asks for it. Hosts also clean up half-created and
// half-removed VMs, and that must never hit a VM in use.

import type { VmId } from '../../model/ids.ts';
import type { DiskRecord, NamespaceRecord } from '../../model/record.ts';
import type { Report } from './violation.ts';

export class Removals {
  readonly #report: Report;
  /** VMs that their users know to exist. */
  readonly #made = new Set<VmId>();
  /** VMs that their users have asked to remove; for each request, whether it is still under way. */
  readonly #unwanted = new Map<VmId, (() => boolean)[]>();

  constructor(report: Report) {
    this.#report = report;
  }

  made(vm: VmId): void {
    this.#made.add(vm);
  }

  asked(vm: VmId, isUnderWay: () => boolean): void {
    this.#unwanted.set(vm, [...(this.#unwanted.get(vm) ?? []), isUnderWay]);
  }

  /** A guest of the VM has written, so the VM is in use again, whatever became of its removal. Only if a removal is
   * still under way may this have been the guest's last write. */
  used(vm: VmId): void {
    this.#made.add(vm);
    const underWay = this.#unwanted.get(vm)?.filter((isUnderWay) => isUnderWay()) ?? [];
    if (underWay.length > 0) this.#unwanted.set(vm, underWay);
    else this.#unwanted.delete(vm);
  }

  removed(record: NamespaceRecord | DiskRecord): void {
    const { vm, name, kind } = record;
    if (!this.#made.has(vm) || this.#unwanted.has(vm)) return;
    const what = kind === 'disk' ? `${name} of VM ${vm}` : `VM ${name}`;
    this.#report('removed-by-user', `${what} was removed, but no user asked for that`);
  }
}

// Checks that Ceph's faults do not affect VMs on other storage. That can be told only while all steps so far have been
// Ceph's.

import { specOf } from '../../model/vm/vm.ts';
import type { StepKind } from '../../scenario/scenario.ts';
import { needsCephBackend } from '../../scenario/steps/steps.ts';
import type { VirtualGuest } from '../world/guest/guest.ts';
import { Checker, isLossy } from './checker.ts';

export class Bystanders extends Checker {
  /** A network that loses packets can pause a guest too. */
  #faults: 'none' | 'ceph' | 'others' = isLossy(this.world) ? 'others' : 'none';

  stepApplied(step: StepKind | null): void {
    if (this.#faults !== 'others')
      this.#faults = step !== null && needsCephBackend(step.kind) ? 'ceph' : 'others';
  }

  guestChanged({ vm, name, state, hasImages }: VirtualGuest): void {
    if (this.#faults !== 'ceph' || state === 'running' || hasImages) return;
    const record = this.ledger.namespace(vm);
    // Such a VM may be moved because of another.
    if (record === null || specOf(record).together !== undefined) return;
    this.report(
      'ceph-spares-others',
      `${name} has no disk on Ceph, and is ${state} although only Ceph has failed`,
    );
  }
}

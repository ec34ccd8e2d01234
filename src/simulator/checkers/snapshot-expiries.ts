// Checks that no snapshot removes itself before its time, or after its expiry was cleared.

import type { NamespaceRecord } from '../../model/record.ts';
import { specOf } from '../../model/vm/vm.ts';
import type { StepKind } from '../../scenario/scenario.ts';
import { Checker } from './checker.ts';

/** No clock runs so fast that less of a snapshot's time would have passed at its expiry. */
const leastShareOfTime = 0.8;

export class SnapshotExpiries extends Checker {
  /** By VM and snapshot, for those that have ever had an expiry: the earliest time at which it may remove itself. */
  readonly #dueAtMs = new Map<string, number>();
  /** The snapshots that a step has asked to remove, by the names of VM and snapshot. */
  readonly #unwanted = new Set<string>();

  stepApplied(step: StepKind | null): void {
    if (step?.kind === 'removeSnapshot') this.#unwanted.add(`${step.vm}/${step.snapshot}`);
  }

  committed(before: NamespaceRecord, record: NamespaceRecord): void {
    const { snapshots = [] } = specOf(record);
    const isReverting = snapshots.some(({ state }) => state === 'reverting');
    const nowMs = this.world.nowMs();
    for (const { id, name, state, expiry } of snapshots) {
      const was = specOf(before).snapshots?.find((one) => one.id === id);
      const key = `${record.vm}/${id}`;
      if (expiry?.serial !== was?.expiry?.serial) {
        const afterMs = expiry?.afterMs ?? Number.POSITIVE_INFINITY;
        // The commit of a snapshot that comes back from the recycle bin does not begin its expiry.
        if (was !== undefined || state === 'creating')
          this.#dueAtMs.set(key, nowMs + leastShareOfTime * afterMs);
      }
      if (was?.state !== 'ready' || state !== 'removing' || isReverting) continue;
      if (nowMs >= (this.#dueAtMs.get(key) ?? 0) || this.#unwanted.has(`${record.name}/${name}`))
        continue;
      this.report('removed-by-user', `snapshot ${name} of ${record.name} has expired too early`);
    }
  }
}

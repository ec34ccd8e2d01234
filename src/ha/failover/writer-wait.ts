// A VM whose former guest may still write to its disks at paths waits before the restart list, while the targets are
// asked for a proof. Nobody takes its lock meanwhile, so a paused guest can resume when its host is back.

import type { VmId } from '../../model/ids.ts';
import type { FailoverContext } from './context.ts';
import { isHeldByDisarm } from './disarm.ts';
import type { Entry } from './entry.ts';
import type { WaitList } from './wait-list.ts';

export class WriterWait {
  readonly #context: FailoverContext;
  readonly #waitList: WaitList;

  constructor(context: FailoverContext, waitList: WaitList) {
    this.#context = context;
    this.#waitList = waitList;
  }

  /** For a VM whose lock is free. Returns whether it has to wait. */
  begin(entry: Entry, nowMs: number): boolean {
    const { hasProofInSight } = entry.writers;
    entry.writers.hasProofInSight = false;
    if (hasProofInSight || this.#context.world.hasWriters?.(entry.vm) !== true) return false;
    const text = 'its former guest may still write to its disks';
    const wait = { reason: 'storage', text, writersSinceMs: nowMs } as const;
    this.#waitList.add(entry, wait, nowMs, { isSilent: true });
    this.#waitList.askWriters(entry);
    return true;
  }

  /** Null: the VM does not wait for a proof. */
  waitedMs(vm: VmId, nowMs: number): number | null {
    const stage = this.#context.entries.get(vm)?.stage;
    const wait = stage?.name === 'waiting' ? stage.wait : null;
    const sinceMs = wait?.reason === 'storage' ? wait.writersSinceMs : undefined;
    return sinceMs === undefined ? null : nowMs - sinceMs;
  }

  /** `obstacle` is null if a proof is in sight, or would be of no use. */
  answered(vm: VmId, obstacle: string | null, nowMs: number): void {
    const { entries, world } = this.#context;
    const entry = entries.get(vm);
    if (entry === undefined) return;
    entry.writers.isAsking = false;
    const wait = entry.stage.name === 'waiting' ? entry.stage.wait : null;
    if (wait?.reason !== 'storage' || wait.writersSinceMs === undefined) return;
    if (obstacle !== null && !isHeldByDisarm(world, entry)) {
      if (obstacle !== wait.text) this.#waitList.add(entry, { ...wait, text: obstacle }, nowMs);
      return;
    }
    // The voters are asked again, because a host that answers may have regained its lease.
    entry.writers.hasProofInSight = obstacle === null;
    entry.enter(
      { name: 'candidate' },
      obstacle === null ? 'it waits for no proof' : 'HA is disarmed',
    );
  }
}

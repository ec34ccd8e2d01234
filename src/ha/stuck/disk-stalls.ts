// Finds the stuck guests of this host: those that wait for a required disk which this host cannot access. Neither sign
// is enough alone. A slow disk keeps requests waiting, and an open disk works without its voters until a replica fails.

import type { ObjectId, VmId } from '../../model/ids.ts';
import type { RunningVm, VmRunner } from '../../runner/api.ts';
import type { HaStorage } from '../api.ts';

/** A disk must answer nothing in this many samples in a row. Counting samples keeps a stall of the daemon from counting. */
const samplesToStuck = 5;

interface Stall {
  readonly completed: number;
  readonly samples: number;
}

export class DiskStalls {
  readonly #storage: HaStorage;
  readonly #runner: VmRunner;
  #stalls = new Map<ObjectId, Stall>();

  constructor(storage: HaStorage, runner: VmRunner) {
    this.#storage = storage;
    this.#runner = runner;
  }

  /** Call it once a second. Returns those of the guests that are stuck, each with the cause. */
  sample(guests: readonly RunningVm[]): Map<VmId, string> {
    const before = this.#stalls;
    this.#stalls = new Map();
    const causes = new Map<VmId, string>();
    for (const { vm } of guests) {
      for (const { object, completed, text } of this.#inaccessibleWaits(vm)) {
        const last = before.get(object);
        const samples = last?.completed === completed ? last.samples + 1 : 1;
        this.#stalls.set(object, { completed, samples });
        if (samples >= samplesToStuck && !causes.has(vm)) causes.set(vm, text);
      }
    }
    return causes;
  }

  #inaccessibleWaits(vm: VmId): { object: ObjectId; completed: number; text: string }[] {
    const waits = this.#runner.diskWaits(vm);
    if (waits?.length === 0) return [];
    const access = this.#storage.accessibility([vm]).get(vm);
    if (access?.accessible !== false || access.object === null) return [];
    // An adopted guest waits until all its disks can be opened.
    if (waits === null) return [{ object: access.object, completed: 0, text: access.text }];
    return this.#storage.objects(vm).flatMap(({ object, accessible }) => {
      const wait = waits.find((it) => it.object === object);
      return wait === undefined || accessible.accessible ? [] : { ...wait, text: accessible.text };
    });
  }
}

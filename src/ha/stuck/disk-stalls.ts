// Finds the stuck guests of this host: those that wait for a required disk which this host cannot access. Neither sign
// is enough alone. A slow disk keeps requests waiting, and an open disk works without its voters until a replica fails.

import type { ObjectId, VmId } from '../../model/ids.ts';
import type { RunningVm } from '../../runner/api.ts';
import type { HaContext } from '../context.ts';

/** A disk must answer nothing in this many samples in a row. Counting samples keeps a stall of the daemon from counting. */
const samplesToStuck = 5;

interface Stall {
  readonly completed: number;
  readonly samples: number;
}

/** Call the result once a second. It returns those of the guests that are stuck, each with the cause. */
export function diskStalls({ runner, storage }: HaContext) {
  let stalls = new Map<ObjectId, Stall>();

  function inaccessibleWaits(vm: VmId): { object: ObjectId; completed: number; text: string }[] {
    const waits = runner.diskWaits(vm);
    if (waits?.length === 0) return [];
    const access = storage.accessibility([vm]).get(vm);
    if (access?.accessible !== false || access.object === null) return [];
    // An adopted guest waits until all its disks can be opened.
    if (waits === null) return [{ object: access.object, completed: 0, text: access.text }];
    return storage.objects(vm).flatMap(({ object, accessible }) => {
      const wait = waits.find((it) => it.object === object);
      return wait === undefined || accessible.accessible ? [] : { ...wait, text: accessible.text };
    });
  }

  return (guests: readonly RunningVm[]): Map<VmId, string> => {
    const before = stalls;
    stalls = new Map();
    const causes = new Map<VmId, string>();
    for (const { vm } of guests) {
      for (const { object, completed, text } of inaccessibleWaits(vm)) {
        const last = before.get(object);
        const samples = last?.completed === completed ? last.samples + 1 : 1;
        stalls.set(object, { completed, samples });
        if (samples >= samplesToStuck && !causes.has(vm)) causes.set(vm, text);
      }
    }
    return causes;
  };
}

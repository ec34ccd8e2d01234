// How the storage layer reports that something became accessible. The product names the VMs, at once.
//
// `object`: it only reports that some object changed, so the whole list has to be queried each time. `interval`: it
// collects what became accessible and reports it once a minute, and HA waits for that. The product would also look by
// itself every ten seconds, in case a notice was lost. Here that look gets the answer of the last notice, because it
// would otherwise hide what is to be measured.

import type { VmId } from '../../model/ids.ts';
import type { Accessibility, Storage } from '../../storage/api/storage.ts';

export const noticeIntervalMs = 60_000;

export function notifyOfObjects(storage: Storage): Storage {
  return {
    ...storage,
    watchAccessibility(listener) {
      const queryAll = () => {
        const all = [...storage.accessibility(storage.vms().map(({ vm }) => vm))];
        listener(all.filter(([, { accessible }]) => accessible).map(([vm]) => vm));
      };
      storage.watchAccessibility(queryAll, { form: 'some' });
    },
  };
}

export function notifyByInterval(storage: Storage): Storage {
  const listeners: ((vms: readonly VmId[]) => void)[] = [];
  /** What HA was last told of the VMs that it takes for inaccessible. */
  const told = new Map<VmId, Accessibility>();

  storage.watchAccessibility(
    (vms) => {
      told.clear();
      for (const listener of listeners) listener(vms);
    },
    { everyMs: noticeIntervalMs },
  );
  return {
    ...storage,
    watchAccessibility: (listener) => void listeners.push(listener),
    accessibility(vms) {
      const now = storage.accessibility(vms);
      for (const [vm, access] of now) {
        const before = told.get(vm);
        if (before !== undefined) now.set(vm, before);
        else if (!access.accessible) told.set(vm, access);
      }
      return now;
    },
  };
}

// How the storage layer notifies HA that something became accessible. The product names the VMs, at once.
//
// `object`: it only reports that some object changed, so all VMs have to be queried each time. `interval`: it collects
// what became accessible and reports it once a minute, and HA waits for that. The product also polls every ten seconds,
// in case a notification was lost. Here that poll gets the answer of the last notification, because it would otherwise
// hide what is to be measured.

import type { HaStorage } from '../../ha/api.ts';
import type { VmId } from '../../model/ids.ts';
import type { Accessibility } from '../../storage/api/storage.ts';

export const noticeIntervalMs = 60_000;

export function notifyOfObjects(storage: HaStorage): HaStorage {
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

export function notifyByInterval(storage: HaStorage): HaStorage {
  const listeners: ((vms: readonly VmId[]) => void)[] = [];
  /** The last answer that HA got for each VM that it considers inaccessible. */
  const reported = new Map<VmId, Accessibility>();

  storage.watchAccessibility(
    (vms) => {
      reported.clear();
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
        const before = reported.get(vm);
        if (before !== undefined) now.set(vm, before);
        else if (!access.accessible) reported.set(vm, access);
      }
      return now;
    },
  };
}

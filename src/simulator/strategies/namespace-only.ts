// `accessible: namespace-only`: the storage layer can only say whether a VM's namespace object is accessible. The
// workflow remains the same, but the start of a VM that lacks a disk is tried, and fails.

import type { HaStorage } from '../../ha/api.ts';
import type { VmId } from '../../model/ids.ts';
import type { Accessibility, VmView } from '../../storage/api/storage.ts';

export function namespaceOnly(storage: HaStorage): HaStorage {
  const accessOf = (vm: VmId) => storage.accessibility([vm], 'namespace').get(vm) as Accessibility;
  const viewOf = (view: VmView): VmView => ({ ...view, accessible: accessOf(view.vm) });

  return {
    ...storage,
    accessibility: (wanted) => storage.accessibility(wanted, 'namespace'),
    watchAccessibility: (listener) => storage.watchAccessibility(listener, { form: 'namespace' }),
    vms: () => storage.vms().map(viewOf),
    vm(vm) {
      const view = storage.vm(vm);
      return view === null ? null : viewOf(view);
    },
    getMetadata: (service, key, vms) => storage.getMetadata(service, key, vms, 'namespace'),
  };
}

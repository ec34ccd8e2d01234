// Lists and finds storage objects for users, who name them `VM/LABEL`.

import { HoldfastError } from '../../model/errors.ts';
import { type HostId, objectId, type VmId } from '../../model/ids.ts';
import type { ObjectView, StorageCatalog, StorageInventory } from '../../storage/api/storage.ts';
import type { Manager, ObjectInfo } from '../api.ts';
import { sortedByName } from '../name-order.ts';
import type { VmViews } from '../vm/views.ts';

export function createObjectViews(options: {
  readonly self: HostId;
  readonly storage: StorageCatalog & StorageInventory;
  readonly views: VmViews;
}): Pick<Manager, 'objects' | 'object'> {
  const { self, storage } = options;
  const { find } = options.views;

  function objectsOf(vm: VmId, name: string): ObjectInfo[] {
    return storage.objects(vm).map((view) => objectInfo(view, name));
  }

  function objects(which: { readonly vm?: string; readonly problems?: boolean }): ObjectInfo[] {
    const views = which.vm === undefined ? storage.vms() : [find(which.vm)];
    return sortedByName(views)
      .flatMap((view) => objectsOf(view.vm, view.name))
      .filter((object) => which.problems !== true || object.problems.length > 0);
  }

  function object(name: string): ObjectInfo {
    const slash = name.indexOf('/');
    if (slash < 0) {
      const view = storage.object(objectId(name));
      if (view !== null) return objectInfo(view, storage.vm(view.vm)?.name ?? view.vm);
      throw new HoldfastError('unknown-object', `There is no object ${name} known to ${self}`, {
        todo: 'Name an object as VM/DISK or by its id. `holdfast object list` shows them.',
      });
    }
    const vm = find(name.slice(0, slash));
    const all = objectsOf(vm.vm, vm.name);
    const label = name.slice(slash + 1);
    const found = all.find((one) => one.label === label);
    if (found !== undefined) return found;
    throw new HoldfastError(
      'unknown-object',
      `VM ${vm.name} has no object "${label}" known to ${self}; it has ${all.map((one) => one.label).join(', ')}`,
      { todo: '' },
    );
  }

  return { objects, object };
}

function objectInfo(view: ObjectView, vmName: string): ObjectInfo {
  return { ...view, vmName, label: view.kind === 'namespace' ? 'namespace' : view.name };
}

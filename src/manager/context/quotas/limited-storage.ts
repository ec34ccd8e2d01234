// Puts the limits of projects in front of the store's writes of VM definitions. The runner and the manager get only this
// store, so no operation can forget a quota.

import type { VmId } from '../../../model/ids.ts';
import { extended } from '../../../model/primitives/extended.ts';
import type { VmSpec } from '../../../model/vm/vm.ts';
import type { SpareDisks } from '../../../storage/api/disk-moves.ts';
import type { StorageLimits } from '../../../storage/api/limits.ts';
import type { SpecEditor, Storage } from '../../../storage/api/storage.ts';
import type { ProjectLimits } from './limits.ts';

export function limitedStorage(store: Storage, limits: ProjectLimits): Storage & StorageLimits {
  const editing = (vm: VmId, edit: SpecEditor, write: (edit: SpecEditor) => Promise<void>) =>
    limits.writing(vm, (check) =>
      write((before: VmSpec) => {
        const after = edit(before);
        check(before, after);
        return after;
      }),
    );
  const { spareDisks } = store;
  return extended<Storage & StorageLimits>(store, {
    unlimited: store,
    reserve: (vm, edit) => limits.reserve(vm, edit),
    limitScratch: (spec, disk) => limits.limitScratch(spec, disk),
    createVm: (spec, ...rest) => limits.creating(spec, () => store.createVm(spec, ...rest)),
    changeSpec: (vm, change, ...rest) =>
      typeof change === 'function'
        ? editing(vm, change, (edit) => store.changeSpec(vm, edit, ...rest))
        : store.changeSpec(vm, change, ...rest),
    async setDiskPolicy(vm, disk, policy) {
      await limits.assertPlace(store.vm(vm)?.spec ?? {}, { policy });
      return store.setDiskPolicy(vm, disk, policy);
    },
    bin: extended<Storage['bin']>(store.bin, {
      restore(vm, epoch, edit) {
        const restore = () => store.bin.restore(vm, epoch, edit);
        const spec = store.bin.vm(vm)?.view.spec;
        return spec === undefined ? restore() : limits.creating(edit(spec), restore, vm);
      },
    }),
    spareDisks: extended<SpareDisks>(spareDisks, {
      editSpec: (vm, epoch, change, ...rest) =>
        editing(vm, change, (edit) => spareDisks.editSpec(vm, epoch, edit, ...rest)),
      changeDisks: (vm, epoch, id, change, ...rest) =>
        editing(vm, change, (edit) => spareDisks.changeDisks(vm, epoch, id, edit, ...rest)),
      commit: (vm, epoch, id) =>
        limits.writing(vm, (check) => spareDisks.commit(vm, epoch, id, check)),
    }),
  });
}

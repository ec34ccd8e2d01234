// Reports each write of a VM's definition with its old and new values. It wraps the store, so no operation can forget that,
// and the old values are those that the write has really replaced.

import type { Emit } from '../../model/events.ts';
import type { VmId } from '../../model/ids.ts';
import { changeReport } from '../../model/monitoring/changes.ts';
import { extended } from '../../model/primitives/extended.ts';
import { vmChanges } from '../../model/recorded-values.ts';
import type { VmSpec } from '../../model/vm/vm.ts';
import type { SpecPatch } from '../../storage/api/catalog.ts';
import type { SpareDisks } from '../../storage/api/disk-moves.ts';
import type { SpecEditor, Storage } from '../../storage/api/storage.ts';

type Edit = readonly [before: VmSpec, after: VmSpec];

export function recordedStorage(store: Storage, emit: Emit): Storage {
  /** False if the edit has changed nothing that is recorded. */
  function report(vm: VmId, [before, after]: Edit): boolean {
    const changes = vmChanges(before, after);
    if (changes.length === 0) return false;
    const { name, project } = after;
    const { text, details } = changeReport(`VM ${name} was changed`, changes);
    const formerProject = before.project === project ? undefined : before.project;
    const more = { ...details, ...(formerProject && { formerProject }) };
    emit('vm.changed', text, { vm, name, project }, more);
    return true;
  }
  async function recording(
    vm: VmId,
    edit: SpecEditor,
    write: (edit: SpecEditor) => Promise<void>,
  ): Promise<void> {
    const edits: Edit[] = [];
    await write((before) => {
      const after = edit(before);
      edits.push([before, after]);
      return after;
    });
    // The store may repeat an edit, also on the definition that has its result already.
    if (store.vm(vm)?.lifecycle === 'ready') edits.reverse().some((one) => report(vm, one));
  }
  const { spareDisks } = store;
  return extended<Storage>(store, {
    changeSpec: (vm, change, check, writer) =>
      typeof change === 'function'
        ? recording(vm, change, (edit) => store.changeSpec(vm, edit, check, writer))
        : recording(vm, patched(change), (note) =>
            store.changeSpec(
              vm,
              change,
              (spec) => {
                check?.(spec);
                note(spec);
              },
              writer,
            ),
          ),
    spareDisks: extended<SpareDisks>(spareDisks, {
      editSpec: (vm, epoch, change, ...rest) =>
        recording(vm, change, (edit) => spareDisks.editSpec(vm, epoch, edit, ...rest)),
      changeDisks: (vm, epoch, id, change, ...rest) =>
        recording(vm, change, (edit) => spareDisks.changeDisks(vm, epoch, id, edit, ...rest)),
    }),
  });
}

/** What the store makes of a patch. */
function patched({ disk, required }: SpecPatch): SpecEditor {
  return (spec) => ({
    ...spec,
    disks: spec.disks.map((it) => (it.name === disk ? { ...it, required } : it)),
  });
}

// What a drill does to the guests of this host.

import type { DrillControl } from './api.ts';
import type { RunnerContext } from './context.ts';
import type { StartParts } from './start/parts.ts';

export function createDrillControl(
  { storage, emit }: RunnerContext,
  { vms, admission, teardown }: Pick<StartParts, 'vms' | 'admission' | 'teardown'>,
): DrillControl {
  return {
    async assertRestartable(vm) {
      const [entry, view] = [vms.get(vm), storage.vm(vm)];
      if (entry !== undefined && view !== null) await admission.assertRestartable(entry, view);
    },
    markForDrill(vm, isDrilled) {
      const entry = vms.get(vm);
      if (entry === undefined) return;
      entry.isDrilled = isDrilled;
      vms.changed(entry);
    },
    killForDrill(vm) {
      const entry = vms.get(vm);
      if (entry === undefined) return;
      emit('vm.exited', `VM ${entry.name} was killed in a drill`, entry, { drill: true });
      teardown.crashed(entry);
    },
  };
}

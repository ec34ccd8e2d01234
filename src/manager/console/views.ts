// The part of `VmViews` that consoles use. It is declared here because `vm/views.ts` depends on the manager's API,
// which includes the consoles.

import type { RunningVm } from '../../ha/api.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import type { PowerState } from '../../model/vm/vm.ts';
import type { VmView } from '../../storage/api/storage.ts';

export interface ConsoleViews {
  find(nameOrId: string): VmView;
  running(view: VmView): { readonly host: HostId; readonly guest: RunningVm } | null;
  info(view: VmView): { readonly host: HostId | null };
  again(vm: VmId): { readonly name: string; readonly power: PowerState };
  powerWhenNotRunning(view: VmView): PowerState;
}

/** Returns the host that runs the VM. The lock often names it before its first report arrives. */
export function hostOf(views: ConsoleViews, view: VmView): HostId | null {
  const place = views.running(view);
  if (place !== null) return place.host;
  return view.lock.use === undefined ? views.info(view).host : null;
}

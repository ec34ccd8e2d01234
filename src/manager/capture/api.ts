// Point-in-time views of VMs, for the rest of the manager.

import type { CaptureRequest, VmCapture } from '../../model/capture/view.ts';
import type { HostId } from '../../model/ids.ts';
import type { VmView } from '../../storage/api/storage.ts';

export interface Captures {
  /** The host that can open a view: the one that runs the VM, or this one if the VM is off. */
  hostOf(view: VmView): HostId;
  /** Opens a view of a VM that runs on this host or is off. A VM has one at a time. Rejects with `conflict` while the VM
   * migrates, starts or has its disks changed, and as `lock` does. */
  open(view: VmView, request: CaptureRequest): Promise<VmCapture>;
}

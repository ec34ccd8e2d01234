// Point-in-time views of VMs, for the rest of the manager.

import type { CaptureRequest, VmCapture } from '../../model/capture/capture.ts';
import type { VmView } from '../../storage/api/storage.ts';

export interface Captures {
  /** Opens a view of a VM that runs on this host or is off, when it is its turn. Rejects with `VmMoved`, and as `lock`
   * does. */
  open(view: VmView, request: CaptureRequest): Promise<VmCapture>;
}

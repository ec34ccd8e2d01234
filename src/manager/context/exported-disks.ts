// How the manager opens a VM's disks for an import, an export or `disk serve`. export/ implements it.

import { HoldfastError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import type { OpenDisks, OpenDisksOptions } from '../../storage/api/storage.ts';
export type ExportedDisks = Pick<OpenDisks, 'disks' | 'missing' | 'io' | 'close'>;

export interface ExportOptions extends OpenDisksOptions {
  /** A request to Ceph or to a chain of layers has failed, now or during `close`. That disk answers no more requests. */
  readonly onImageError: (error: HoldfastError) => void;
}

/** Without `only`, adopted images stay closed: an import must not write to them. */
export type ExportDisks = (vm: VmId, options: ExportOptions) => Promise<ExportedDisks>;

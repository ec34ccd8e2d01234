// Chooses the kind of a disk's next layer, and the steps for a layer of either kind.

import type { VmId } from '../../../model/ids.ts';
import { qcow2LayersOf } from '../../../model/snapshots/chain.ts';
import { memoryPolicy } from '../../../model/snapshots/saved-memory.ts';
import type { RbdDisk } from '../../../model/vm/rbd-disk.ts';
import { partName, type SnapshotPart } from '../../../model/vm/snapshot.ts';
import { isRbdDisk, type ObjectDisk, type VmSpec } from '../../../model/vm/vm.ts';
import { namespaceOf, type RunnerContext, viewOf } from '../../context.ts';
import type { LayerSteps } from './layer-steps.ts';
import { overlaySteps } from './overlay-steps.ts';
import { layerFormatOf, qcow2Steps } from './qcow2-steps.ts';

export function stepsFor(context: RunnerContext, { overlay }: SnapshotPart): LayerSteps {
  return overlay === true ? overlaySteps : qcow2Steps(layerFormatOf(context));
}

/** `present` has the disk's layers so far. The store cannot lay an overlay over what only the hypervisor reads: a qcow2 layer or an
 * RBD image. */
export function newLayer(
  context: RunnerContext,
  vm: VmId,
  present: Pick<VmSpec, 'disks'>,
  disk: ObjectDisk | RbdDisk,
  snapshot: number,
): ObjectDisk {
  const isOverlay =
    context.upgrade.has('overlays') &&
    context.probe.forcesQcow2 !== true &&
    !isRbdDisk(disk) &&
    qcow2LayersOf(present, disk.name).length === 0;
  const kind = isOverlay ? ({ overlay: true } as const) : {};
  const { thick: _, ...policy } = policyOf(context, vm, disk);
  const sizeBytes = stepsFor(context, kind).objectBytes(disk.sizeBytes);
  const name = partName(disk.name, snapshot);
  return { name, sizeBytes, policy, media: 'layer', of: disk.name, snapshot, ...kind };
}

/** An RBD image has no policy, so its layer gets that of saved memory. */
function policyOf(context: RunnerContext, vm: VmId, disk: ObjectDisk | RbdDisk) {
  if (!isRbdDisk(disk)) return disk.policy;
  const { disks } = viewOf(context, vm).spec;
  return memoryPolicy([...disks, disk], namespaceOf(context, vm).policy);
}

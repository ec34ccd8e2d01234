// Chooses the kind of a disk's next layer, and the steps for a layer of either kind.

import type { VmId } from '../../../model/ids.ts';
import { layersOf } from '../../../model/snapshots/chain.ts';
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

/** `present` has the disk's layers so far, whose kind the new one gets even if this host is behind on the feature level. The store
 * cannot lay an overlay over an RBD image. */
export function newLayer(
  context: RunnerContext,
  vm: VmId,
  present: Pick<VmSpec, 'disks'>,
  disk: ObjectDisk | RbdDisk,
  snapshot: number,
): ObjectDisk {
  const top = layersOf(present, disk.name).at(-1);
  const isOverlay = top
    ? top.overlay === true
    : context.upgrade.has('overlays') && context.probe.forcesQcow2 !== true && !isRbdDisk(disk);
  const kind = isOverlay ? ({ overlay: true } as const) : {};
  const { thick: _, ...policy } = policyOf(context, vm, disk);
  const sizeBytes = stepsFor(context, kind).objectBytes(disk.sizeBytes);
  const name = partName(disk.name, snapshot);
  return { name, sizeBytes, policy, media: 'layer', of: disk.name, snapshot, ...kind };
}

/** The storage policy for a disk's layer. An RBD image has none, so its layer gets the policy that the VM's saved memory would get. */
function policyOf(context: RunnerContext, vm: VmId, disk: ObjectDisk | RbdDisk) {
  if (!isRbdDisk(disk)) return disk.policy;
  const { disks } = viewOf(context, vm).spec;
  return memoryPolicy([...disks, disk], namespaceOf(context, vm).policy);
}

// The kinds of a disk's layers: it gets qcow2 layers for as long as it has one, and otherwise overlays.

import assert from 'node:assert/strict';
import type { VmReply } from '../../../src/schema/vm/vm.ts';
import type { Findings } from '../crash/findings.ts';

function layersOf({ spec }: VmReply) {
  return spec.disks.flatMap((disk) => {
    if (!('media' in disk) || disk.media !== 'layer') return [];
    return { name: disk.name, of: disk.of, kind: disk.overlay === true ? 'overlay' : 'qcow2' };
  });
}

/** Checks the layers that a step in an upgraded cluster has added. */
export function checkNewLayers(before: VmReply, after: VmReply, findings: Findings): void {
  const [former, present] = [layersOf(before), layersOf(after)];
  for (const { name, of, kind } of present) {
    if (former.some((one) => one.name === name)) continue;
    const hadQcow2 = former.some((one) => one.of === of && one.kind === 'qcow2');
    assert(kind === 'overlay' || hadQcow2, `${name} is no overlay`);
    const other = present.find((one) => one.of === of && one.kind !== kind);
    assert(other === undefined, `${name} and ${other?.name} are of different kinds`);
    findings.count(`new layers: ${kind}`);
  }
}

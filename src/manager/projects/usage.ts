// What a VM counts against its project's quota. It follows from the definition alone, so a start or a failover adds nothing.

import type { QuotaKind } from '../../model/settings/projects.ts';
import { sizeAt } from '../../model/snapshots/disk-history.ts';
import { sizeOf } from '../../model/standby/reshape.ts';
import type { VmSpec } from '../../model/vm/vm.ts';

export type Usage = Readonly<Record<QuotaKind, number>>;

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

export function usageBy(amount: (kind: QuotaKind) => number): Usage {
  return {
    cpus: amount('cpus'),
    memoryBytes: amount('memoryBytes'),
    diskBytes: amount('diskBytes'),
  };
}

export function totalOf(all: readonly Usage[]): Usage {
  return usageBy((kind) => sum(all.map((one) => one[kind])));
}

/** Hard disks and ISO images. */
export function countedDisks({ disks }: VmSpec): VmSpec['disks'] {
  return disks.filter((disk) => !('media' in disk) || disk.media === 'cdrom');
}

/** A guest keeps its size until its next start, and may overwrite all that a snapshot holds. */
export function usageOf({ spec, activeSpec = spec }: { spec: VmSpec; activeSpec?: VmSpec }): Usage {
  const kept = (spec.snapshots ?? []).flatMap((snapshot) => [
    snapshot.hasMemory ? snapshot.settings.memoryBytes : 0,
    ...spec.disks.map((disk) =>
      'snapshot' in disk ? 0 : (sizeAt(spec, snapshot, disk.name) ?? 0),
    ),
  ]);
  return {
    cpus: Math.max(spec.cpus, activeSpec.cpus),
    memoryBytes: Math.max(spec.memoryBytes, activeSpec.memoryBytes),
    diskBytes: sum(countedDisks(spec).map(sizeOf)) + sum(kept),
  };
}

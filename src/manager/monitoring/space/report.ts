// The space that each VM, disk and project uses, beside its size and its growth.

import type { VmId } from '../../../model/ids.ts';
import { sum } from '../../../model/primitives/totals.ts';
import { isPathDisk, isRemovedDisk } from '../../../model/vm/vm.ts';
import { flatMapOf, inSlices } from '../../../ports/slices.ts';
import type { SpaceFigures, UsedSpaceReply, VmSpace } from '../../../schema/storage/used-space.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import { responsibility } from '../../recovery/backup/schedules/duty.ts';
import {
  diskBytes,
  knownSum,
  type Measured,
  snapshotBytes,
  spaceKey,
} from '../../services/space/totals.ts';
import type { ManagerContext } from '../../shared-context.ts';
import { type Baseline, SpaceHistory, type UsedBytes } from './history.ts';

/** The scrapes of all hosts must not ask all hosts each time. */
const metricsAgeMs = 60_000;

export class SpaceReport {
  readonly #context: ManagerContext;
  readonly #history: SpaceHistory;
  #forMetrics: { readonly atMs: number; readonly measured: Measured } | null = null;

  constructor(context: ManagerContext) {
    this.#context = context;
    this.#history = new SpaceHistory(context, async () => usedBytesOf((await this.of()).vms));
  }

  /** Of one VM, or of all. */
  async of(nameOrId?: string): Promise<UsedSpaceReply> {
    const { storage, views, usedSpace } = this.#context;
    await storage.caughtUp();
    const vm = nameOrId === undefined ? undefined : views.find(nameOrId).vm;
    const measured = await usedSpace.measured(vm);
    const vms = await this.#spaces(vm ? [vm] : storage.vmIds(), measured, () => true);
    return {
      growthSince: this.#history.baseline?.atMs ?? null,
      vms: vms.sort(largestFirst),
      projects: vm ? [] : projectsOf(vms),
    };
  }

  /** For the metrics: the VMs for which this host is on duty, so that each VM is in the scrape of one host. */
  async own(): Promise<VmSpace[]> {
    const { storage, usedSpace, clock } = this.#context;
    const atMs = clock.now();
    if (this.#forMetrics === null || atMs - this.#forMetrics.atMs >= metricsAgeMs)
      this.#forMetrics = { atMs, measured: await usedSpace.measured() };
    return this.#spaces(storage.vmIds(), this.#forMetrics.measured, responsibility(this.#context));
  }

  #spaces(vms: readonly VmId[], measured: Measured, isWanted: (view: VmView) => boolean) {
    const { storage, clock } = this.#context;
    const each = flatMapOf(vms, (vm) => {
      const view = storage.vm(vm);
      return view && isWanted(view) ? [spaceOf(view, measured, this.#history.baseline)] : [];
    });
    return inSlices(clock, each);
  }
}

function spaceOf(view: VmView, measured: Measured, baseline: Baseline | null): VmSpace {
  const { vm, name, spec } = view;
  const growth = (key: string, usedBytes: number | null): number | null => {
    const before = baseline && baseline.used[key];
    return before === null || usedBytes === null ? null : usedBytes - (before ?? 0);
  };
  const disks: VmSpace['disks'][number][] = [];
  const parts: (number | null)[] = [];
  let provisionedBytes = 0;
  for (const disk of spec.disks) {
    // A layer, or a copy of the firmware's state, counts for its disk.
    if (isPathDisk(disk) || ('of' in disk && spec.disks.some((it) => it.name === disk.of)))
      continue;
    const { sizeBytes } = disk;
    const usedBytes = diskBytes(vm, spec, disk, measured);
    parts.push(usedBytes);
    if ('snapshot' in disk) continue;
    const isMemory = 'media' in disk && disk.media === 'memory';
    if (!isMemory && !isRemovedDisk(disk)) provisionedBytes += sizeBytes;
    const growthBytes = growth(spaceKey(vm, disk.name), usedBytes);
    disks.push({ disk: disk.name, sizeBytes, usedBytes, growthBytes });
  }
  const usedBytes = knownSum(parts);
  const snapshots = (spec.snapshots ?? []).map(({ id }) => snapshotBytes(vm, spec, id, measured));
  return {
    vm,
    name,
    project: spec.project ?? null,
    sizeBytes: provisionedBytes,
    usedBytes,
    growthBytes: growth(vm, usedBytes),
    snapshotBytes: knownSum(snapshots),
    disks,
  };
}

function projectsOf(vms: readonly VmSpace[]): UsedSpaceReply['projects'] {
  const sums = [...Map.groupBy(vms, ({ project }) => project)].flatMap(([name, own]) =>
    name === null
      ? []
      : {
          name,
          sizeBytes: sum(own.map((it) => it.sizeBytes)),
          usedBytes: knownSum(own.map((it) => it.usedBytes)),
          growthBytes: knownSum(own.map((it) => it.growthBytes)),
        },
  );
  return sums.sort(largestFirst);
}

type Named = SpaceFigures & { readonly name: string };

function largestFirst(a: Named, b: Named): number {
  return (b.usedBytes ?? -1) - (a.usedBytes ?? -1) || (a.name < b.name ? -1 : 1);
}

function usedBytesOf(vms: readonly VmSpace[]): UsedBytes {
  return Object.fromEntries(
    vms.flatMap(({ vm, usedBytes, disks }) => [
      [vm, usedBytes],
      ...disks.map((one) => [spaceKey(vm as VmId, one.disk), one.usedBytes]),
    ]),
  );
}

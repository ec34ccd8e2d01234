// Finds the VMs of this host whose images it cannot reach, while other hosts can. If no host can, the pool is at fault:
// the guests wait for it where they are, and a restart would gain nothing.

import type { HostId, VmId } from '../../model/ids.ts';
import { imageProblem, problemText, type StorageProblemKind } from '../../model/storage-problem.ts';
import { imagesOf } from '../../model/vm/vm.ts';
import type { VmRunner } from '../../runner/api.ts';
import type { StorageCatalog } from '../../storage/api/storage.ts';
import type { Target } from '../placement/placement.ts';

/** The hosts must disagree for this long without a break. Their probes see a fault of the pool, and its end, some
 * seconds apart. */
const confirmMs = 10_000;
/** With other problems of one host, such as a missing package, a guest that runs already is not affected. */
const networkFaults: readonly StorageProblemKind[] = ['no-monitors', 'unresponsive'];

const none: ReadonlyMap<VmId, string> = new Map();

interface Host {
  readonly self: HostId;
  readonly storage: Pick<StorageCatalog, 'vm'>;
  readonly runner: Pick<VmRunner, 'running' | 'offer'>;
  readonly targets: () => readonly Target[];
}

export class CutOffVms {
  #sinceMs = new Map<VmId, number>();

  /** Returns the VMs that should leave, each with the reason. */
  update({ self, storage, runner, targets }: Host, nowMs: number): ReadonlyMap<VmId, string> {
    const states = runner.offer()?.storages;
    if (Object.values(states ?? {}).every(({ problem }) => problem === null)) {
      this.#sinceMs.clear();
      return none;
    }
    const others = targets().filter(({ host }) => host !== self);
    const sinceMs = new Map<VmId, number>();
    const due = new Map<VmId, string>();
    for (const { vm } of runner.running()) {
      const images = imagesOf(storage.vm(vm)?.spec.disks ?? []);
      const own = imageProblem(images, states);
      if (own === null || !networkFaults.includes(own.problem.kind)) continue;
      if (others.every(({ offer }) => imageProblem(images, offer?.storages) !== null)) continue;
      const atMs = this.#sinceMs.get(vm) ?? nowMs;
      sinceMs.set(vm, atMs);
      if (nowMs - atMs < confirmMs) continue;
      due.set(vm, `${self} cannot use storage ${own.storage}: ${problemText(own.problem)}`);
    }
    this.#sinceMs = sinceMs;
    return due;
  }
}

// Finishes what the VMs' records say is half done. Every host watches every record; the VM's lock decides who works.

import type { VmId } from '../../model/ids.ts';
import { runnerService } from '../../model/vm/vm.ts';
import { knownValues } from '../../storage/api/metadata.ts';
import type { RunnerContext } from '../context.ts';

const maxBackoffMs = 20_000;

export interface Sweepable {
  /** Of the background job. */
  readonly name: string;
  /** Only VMs with this key in the runner's metadata are looked at. */
  readonly key: string;
  readonly intervalMs: number;
  readonly isPending: (vm: VmId) => boolean;
  /** Does what this host may do now. It is called for as long as the work is pending. */
  readonly finish: (vm: VmId) => Promise<unknown>;
}

/** Call it once the guests of an earlier daemon are adopted. */
export function startSweep({ storage, jobs }: RunnerContext, work: Sweepable): void {
  const watch = jobs.addEach(work.name, (vm: VmId) => ({
    vm,
    intervalMs: work.intervalMs,
    mayFail: true,
    maxBackoffMs,
    isWanted: () => work.isPending(vm),
    run: () => work.isPending(vm) && work.finish(vm),
  }));

  function look(changed?: readonly VmId[]): void {
    for (const { vm } of knownValues(storage, runnerService, work.key, changed)) watch(vm);
  }

  storage.watchMetadata(runnerService, look);
  look();
}

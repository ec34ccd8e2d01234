// Finishes what the VMs' records say is half done. Every host watches every record; the VM's lock decides who works.

import { asHoldfastError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import { backoffMs } from '../../model/primitives/backoff.ts';
import { runnerService } from '../../model/vm/vm.ts';
import { knownValues } from '../../storage/api/metadata.ts';
import type { RunnerContext } from '../context.ts';
import type { LocalVms } from '../local-vms.ts';

const maxBackoffMs = 20_000;

export interface Sweepable {
  /** For the log: "the work on its snapshots". */
  readonly what: string;
  /** Only VMs with this key in the runner's metadata are looked at. */
  readonly key: string;
  readonly intervalMs: number;
  readonly isPending: (vm: VmId) => boolean;
  /** Does what this host may do now. It is called for as long as the work is pending. */
  readonly finish: (vm: VmId) => Promise<unknown>;
}

/** Call it once the guests of an earlier daemon are adopted. */
export function startSweep(context: RunnerContext, vms: LocalVms, work: Sweepable): void {
  const { storage, clock, log } = context;
  const watched = new Set<VmId>();
  const range = { minMs: work.intervalMs, maxMs: maxBackoffMs };

  function watch(vm: VmId, failures = 0): void {
    if (watched.has(vm) || !work.isPending(vm)) return;
    watched.add(vm);
    clock.after(backoffMs(range, failures), () => void sweep(vm, failures));
  }

  async function sweep(vm: VmId, failures: number): Promise<void> {
    if (vms.isClosed) return;
    let hasFailed = false;
    try {
      if (work.isPending(vm)) await work.finish(vm);
    } catch (error) {
      const text = `${work.what} will be retried: ${asHoldfastError(error).message}`;
      const level = failures === 0 ? 'warn' : 'debug';
      log[level](`${storage.vm(vm)?.name ?? vm}: ${text}`, { vm });
      hasFailed = true;
    }
    watched.delete(vm);
    watch(vm, hasFailed ? failures + 1 : 0);
  }

  function look(changed?: readonly VmId[]): void {
    for (const { vm } of knownValues(storage, runnerService, work.key, changed)) watch(vm);
  }

  storage.watchMetadata(runnerService, look);
  look();
}

// Makes the CPU weight and limit of a guest follow its VM's definition. Unlike a change of its devices, this waits for no
// migration or other operation.

import { asHoldfastError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import { Mutex } from '../../model/primitives/mutex.ts';
import { leastCpuLimit } from '../../model/vm/settings/cpu-share.ts';
import { hasCpuShare, settingValue } from '../../model/vm/settings/values.ts';
import type { CpuShare, GuestCpu } from '../../ports/hypervisor/cpu-share.ts';
import type { RunnerContext } from '../context.ts';

const pollMs = 2000;

type Context = Pick<RunnerContext, 'jobs' | 'log'> & {
  readonly storage: Pick<RunnerContext['storage'], 'vm'>;
};

interface SharingGuest {
  readonly vm: VmId;
  readonly cpu: GuestCpu;
  readonly isOver: () => boolean;
  readonly isInOperation: () => boolean;
}

export class CpuShareSync {
  readonly #context: Context;
  readonly #guest: SharingGuest;
  readonly #syncs = new Mutex();
  /** The share that the guest has in full, as JSON. */
  #synced: string | null = null;
  #problem: string | null = null;

  constructor(context: Context, guest: SharingGuest) {
    this.#context = context;
    this.#guest = guest;
    if (!guest.cpu.canShare) return;
    const run = () => (guest.isOver() ? 'idle' : this.sync());
    context.jobs.start('cpu-share', { vm: guest.vm, intervalMs: pollMs, atTick: true, run }, 'now');
  }

  /** Returns why the guest does not have the VM's weight and limit, as a sentence. Never rejects. */
  sync(): Promise<string[]> {
    return this.#syncs.run(async () => {
      const { vm, cpu, isInOperation } = this.#guest;
      const view = this.#context.storage.vm(vm);
      if (view === null) return [];
      const { spec, activeSpec } = view;
      if (!cpu.canShare) {
        if (!hasCpuShare(spec)) return [];
        return [
          'The CPU weight and limit have no effect on its present host, which cannot use cgroups. `holdfast doctor` there says why.',
        ];
      }
      // The guest may have more vCPUs than the limit was checked for: until its next start, or after a revert.
      const given = settingValue(spec, 'cpuLimit');
      const limit = given === null ? null : Math.max(given, leastCpuLimit(activeSpec.cpus));
      await this.#set(view.name, {
        cpus: activeSpec.cpus,
        weight: settingValue(spec, 'cpuWeight'),
        limit,
        isInOperation: limit !== null && isInOperation(),
      });
      return this.#problem === null ? [] : [this.#problem];
    });
  }

  async #set(name: string, share: CpuShare): Promise<void> {
    const { vm, cpu, isOver } = this.#guest;
    const wanted = JSON.stringify(share);
    if (wanted === this.#synced) return;
    this.#synced = null;
    try {
      if (await cpu.setShare(share)) this.#synced = wanted;
      this.#problem = null;
    } catch (error) {
      const problem = `The guest does not have its CPU weight and limit yet: ${asHoldfastError(error).reason}.`;
      if (problem !== this.#problem && !isOver())
        this.#context.log.warn(`${name}: ${problem}`, { vm });
      this.#problem = problem;
    }
  }
}

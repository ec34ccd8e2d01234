// Keeps the backup of each live restore served for as long as its guest is on this host, or on its way here.

import { sourceSocketName } from '../../model/backup/live-restore.ts';
import { asHoldfastError, isError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import type { RestoreSource } from '../../model/vm/snapshot.ts';
import { pause } from '../../ports/clock.ts';
import { type RunnerContext, repositoriesOf } from '../context.ts';

const retryMs = 1000;

export class SourceExports {
  readonly #context: RunnerContext;
  readonly #onDamage: (vm: VmId, damage: string) => void;
  readonly #cancels = new Map<VmId, () => void>();
  #wanted: ReadonlyMap<VmId, RestoreSource> = new Map();

  constructor(context: RunnerContext, onDamage: (vm: VmId, damage: string) => void) {
    this.#context = context;
    this.#onDamage = onDamage;
  }

  follow(wanted: ReadonlyMap<VmId, RestoreSource>): void {
    const before = this.#wanted;
    this.#wanted = wanted;
    for (const [vm, cancel] of this.#cancels)
      if (!wanted.has(vm) || wanted.get(vm) !== before.get(vm)) cancel();
    for (const vm of wanted.keys())
      if (!this.#cancels.has(vm))
        void this.#context.jobs.failures.contain('live-restores', vm, () => this.#serve(vm));
  }

  async #serve(vm: VmId): Promise<void> {
    const { clock, log, socketPath } = this.#context;
    const onDamage = (damage: string): void => this.#onDamage(vm, damage);
    this.#cancels.set(vm, () => {});
    for (let failures = 0; this.#wanted.has(vm);) {
      const { at, backup, disks } = this.#wanted.get(vm) as RestoreSource;
      const exports = Object.entries(disks).map(([name, sizeBytes]) => ({
        ...{ name, sizeBytes, exportName: name },
        socketPath: socketPath(vm, sourceSocketName(name)),
      }));
      try {
        const job = repositoriesOf(this.#context).serve(at, backup, exports, onDamage);
        this.#cancels.set(vm, () => job.cancel());
        await job.done;
      } catch (error) {
        if (isError(error, 'stopped')) continue;
        const text = `backup ${backup} cannot be served: ${asHoldfastError(error).message}`;
        log[failures++ === 0 ? 'warn' : 'debug'](text, { vm });
        await pause(clock, retryMs * Math.min(failures, 5));
      }
    }
    this.#cancels.delete(vm);
  }
}

// Checks what service checks do to a guest, against the true state of its service.

import { haLimits } from '../../ha/limits.ts';
import type { VmId } from '../../model/ids.ts';
import { specOf } from '../../model/vm/vm.ts';
import type { Machine } from '../world/machine.ts';
import { Checker } from './checker.ts';

export class Services extends Checker {
  /** The guests that were killed for a hang or for their service. */
  readonly #kills: { readonly vm: VmId; readonly atMs: number }[] = [];
  #countedFromMs = 0;

  /** The master counts its kills in memory, so an election or a lost answer may allow more. */
  countAnew(): void {
    this.#countedFromMs = this.world.nowMs();
  }

  killed({ name: host, guests }: Machine, vm: VmId, isForService: boolean): void {
    const atMs = this.world.nowMs();
    this.#kills.push({ vm, atMs });
    if (!isForService) return;
    const { name, whenFailing } = specOf(this.ledger.namespace(vm) ?? { files: {} });
    const report = (why: string) =>
      this.report('ends-only-failing', `${name} was killed on ${host} for its service, ${why}`);
    if (guests.get(vm)?.isServiceDown === false) report('which was up');
    if (whenFailing !== 'restart') report('although it has not opted in');
    // Half of the window, because the master's clock may be fast.
    const count = this.#count(vm, Math.max(this.#countedFromMs, atMs - haLimits.hungWindowMs / 2));
    if (count > haLimits.hungRestarts) report(`which makes ${count} restarts`);
  }

  /** When all is well, each host knows the state of its guests' services, and HA has restarted those that it may. */
  problems(): string[] {
    return this.world.machines.flatMap(({ host, guests }) =>
      (host?.manager.vms() ?? []).flatMap(({ id, name, spec, service, protection }) => {
        const guest = guests.get(id);
        if (guest?.state !== 'running' || spec.checks === undefined) return [];
        const truth = guest.isServiceDown ? 'failing' : 'serving';
        if (service?.state !== truth) return `${name} is ${truth}, and shown as ${service?.state}`;
        const isDue = spec.whenFailing === 'restart' && protection.status === 'protected';
        const isLeft = this.#count(id, 0) >= haLimits.hungRestarts;
        return truth === 'failing' && isDue && !isLeft
          ? `${name} is failing, and not restarted`
          : [];
      }),
    );
  }

  #count(vm: VmId, fromMs: number): number {
    return this.#kills.filter((kill) => kill.vm === vm && kill.atMs >= fromMs).length;
  }
}

// Checks that a disarmed HA starts nothing new. It finishes a failover that was under way, so a restart is a violation
// only if its master, while it knew of the disarming, has seen that the VM was well.

import type { Host } from '../../host/create-host.ts';
import type { VmId } from '../../model/ids.ts';
import type { Machine } from '../world/machine.ts';
import { Checker } from './checker.ts';

interface Period {
  /** Identifies the disarming. */
  readonly since: number;
  /** By VM: in how many samples in a row it has been well. */
  readonly wellFor: Map<VmId, number>;
  readonly wereWell: Set<VmId>;
}

const sampleEachMs = 500;
/** A host that has just stalled or lost a link may still report a VM as well, but not for this many samples. */
const enoughSamples = 3;

export class Disarm extends Checker {
  readonly #periods = new WeakMap<Host, Period>();
  #sampledAtMs = Number.NEGATIVE_INFINITY;

  /** Call it often. */
  sample(nowMs: number): void {
    if (Math.abs(nowMs - this.#sampledAtMs) < sampleEachMs) return;
    this.#sampledAtMs = nowMs;
    for (const machine of this.world.machines) {
      const period = machine.isFrozen ? null : this.#periodOf(machine);
      if (period === null) continue;
      for (const [vm, isWell] of this.#opinions(machine)) {
        const samples = isWell ? (period.wellFor.get(vm) ?? 0) + 1 : 0;
        period.wellFor.set(vm, samples);
        if (samples >= enoughSamples) period.wereWell.add(vm);
      }
    }
  }

  restarting(master: Machine, vm: VmId, name: string): void {
    if (this.#periodOf(master)?.wereWell.has(vm) !== true) return;
    const text = `${master.name} restarts ${name}, which failed after HA was disarmed`;
    this.report('disarmed-starts-nothing', text);
  }

  /** For each VM, whether it runs on a host of this one's partition, both truly and as this host sees it. */
  #opinions({ host }: Machine): [VmId, boolean][] {
    if (host === null) return [];
    const { hosts, waiting } = host.manager.status();
    return host.manager.vms().map(({ id, power }) => {
      const on = this.world.machines.find(({ guests }) => guests.get(id)?.state === 'running');
      const state = hosts.find(({ name }) => name === on?.name)?.state;
      const isConnected = state === 'master' || state === 'connectedToMaster';
      return [id, isConnected && power === 'running' && !waiting.some(({ vm }) => vm === id)];
    });
  }

  /** Null unless the machine's daemon knows that HA is disarmed. */
  #periodOf({ host }: Machine): Period | null {
    const since = host?.settings.get('disarmed')?.since;
    if (host === null || since === undefined || host.manager.ha.status().armed) return null;
    let period = this.#periods.get(host);
    if (period?.since !== since) {
      period = { since, wellFor: new Map(), wereWell: new Set() };
      this.#periods.set(host, period);
    }
    return period;
  }
}

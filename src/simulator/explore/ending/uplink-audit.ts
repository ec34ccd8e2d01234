// Checks what HA does about guest networks. The uplinks that are cut when the faults stop stay cut, and every VM that can
// leave them must. When all else has settled, a further uplink is cut, and its guests must leave with their memory.

import { cutOff, networksOf, partsOf } from '../../../model/network/guest-networks.ts';
import { settingValue } from '../../../model/vm/settings/values.ts';
import { specOf } from '../../../model/vm/vm.ts';
import type { Invariants } from '../../checkers/invariants.ts';
import type { VirtualGuest } from '../../world/guest/guest.ts';
import type { Machine, Observer } from '../../world/machine.ts';
import type { World } from '../../world/world.ts';
import type { Plan } from '../plan.ts';

/** An update or a change of the network rightly waits for as long as maintenance has only faulty hosts to go to. */
export function keepsUplinksCut({ scenario }: Plan): boolean {
  return scenario.steps.every(({ kind }) => kind !== 'update' && kind !== 'changeNetwork');
}

const runningOn = ({ guests }: Machine): VirtualGuest[] =>
  [...guests.values()].filter(({ state }) => state === 'running');

export class UplinkAudit implements Observer {
  readonly #world: World;
  readonly #invariants: Pick<Invariants, 'ledger' | 'rules'>;
  /** The guests on the host of the last cut; null before it. */
  #watched: readonly VirtualGuest[] | null = null;
  readonly #rebooted = new Set<string>();

  constructor(world: World, invariants: Pick<Invariants, 'ledger' | 'rules'>) {
    this.#world = world;
    this.#invariants = invariants;
    world.observe(this);
  }

  guestChanged({ name }: Machine, guest: VirtualGuest): void {
    const before = this.#watched?.find(({ vm }) => vm === guest.vm);
    if (before === undefined || guest === before || guest.hasMigratedIn) return;
    this.#rebooted.add(`${guest.name} was booted on ${name} after an uplink was cut`);
  }

  /** Returns false if there is no uplink to cut, or it was done before. */
  cutNext(): boolean {
    if (this.#watched !== null) return false;
    this.#watched = [];
    for (const machine of this.#world.machines) {
      const [network] = runningOn(machine).flatMap((it) => networksOf(this.#specOf(it).nics));
      if (network === undefined) continue;
      this.#watched = runningOn(machine).filter((it) => !it.doesNothing && !it.isServiceBroken);
      this.#world.tell(`the uplink of ${network.bridge} on ${machine.name} is cut`);
      machine.uplinks.cut(this.#world.time, network.bridge);
      return true;
    }
    return false;
  }

  problems(): string[] {
    return [...this.#rebooted, ...this.stranded()];
  }

  /** The guests that are cut off, although another host would help. */
  stranded(): string[] {
    const { machines } = this.#world;
    const faulty = machines.filter(({ uplinks }) => uplinks.networkFaults.length > 0);
    return faulty.flatMap((from) =>
      runningOn(from).flatMap((guest) => {
        const to = machines.find((it) => it !== from && this.#helps(guest, from, it));
        return to
          ? [`${guest.name} stays cut off on ${from.name}, and could run on ${to.name}`]
          : [];
      }),
    );
  }

  #helps(guest: VirtualGuest, from: Machine, to: Machine): boolean {
    const { ledger, rules } = this.#invariants;
    const own = to.host?.manager.hosts().find(({ name }) => name === to.name);
    if (own?.quarantine !== null || to.member.kind !== 'full') return false;
    const { together, nics } = this.#specOf(guest);
    const group = ledger
      .namespaces()
      .filter((it) => it.vm === guest.vm || (together && specOf(it).together === together))
      .map((it) => specOf(it));
    if (group.some((it) => settingValue(it, 'whenNetworkFails') === 'stay')) return false;
    const networks = partsOf(networksOf(group.flatMap((it) => it.nics ?? [])));
    const [here, there] = [cutOff(from.uplinks, networks), cutOff(to.uplinks, networks)];
    if (there.some((it) => !here.includes(it))) return false;
    const lost = cutOff(from.uplinks, networksOf(nics));
    if (lost.length === 0 || cutOff(to.uplinks, lost).length === lost.length) return false;
    return rules.allowsMove(guest.vm, to.name);
  }

  #specOf({ vm }: VirtualGuest) {
    return specOf(this.#invariants.ledger.namespace(vm) ?? { files: {} });
  }
}

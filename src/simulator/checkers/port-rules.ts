// Checks that guests have the address filters and firewalls of their cards, and that copies of groups follow the groups.

import type { VmId } from '../../model/ids.ts';
import { hasSecurity } from '../../model/network/card-security.ts';
import type { NamespaceRecord } from '../../model/record.ts';
import { isBinned } from '../../model/storage/recycle-bin.ts';
import { isBridged } from '../../model/vm/nic.ts';
import { portRulesOf } from '../../model/vm/port-rules.ts';
import { specOf } from '../../model/vm/vm.ts';
import type { VirtualGuest } from '../world/guest/guest.ts';
import type { Machine } from '../world/machine.ts';
import { Checker } from './checker.ts';

const cardsOf = (record: NamespaceRecord) => (specOf(record).nics ?? []).filter(isBridged);

export class PortRules extends Checker {
  /** For each card that needs rules, the epoch of its VM's lock when it came to need them. */
  readonly #neededSince = new Map<VmId, ReadonlyMap<string, number>>();

  committed(before: NamespaceRecord | null, record: NamespaceRecord): void {
    if (before !== null && before.files['vm.json'] === record.files['vm.json']) return;
    const cards = cardsOf(record).filter(hasSecurity);
    const since = this.#neededSince.get(record.vm);
    const epochs = cards.map(({ name }) => [name, since?.get(name) ?? record.lock.epoch] as const);
    this.#neededSince.set(record.vm, new Map(epochs));
    // A card that a revert brings back may lack its copies for a moment, and drops everything meanwhile.
    const kept = cards.filter(
      ({ name }) => !before || cardsOf(before).some((it) => it.name === name),
    );
    for (const id of kept.flatMap(({ firewall }) => firewall?.groups ?? [])) {
      const [former, copy] = [before, record].map((it) => it && specOf(it).firewallGroups?.[id]);
      const wasMissing =
        before && !former && cardsOf(before).some(({ firewall }) => firewall?.groups.includes(id));
      if (wasMissing) continue;
      if (!copy) this.report('rules-kept', `${record.name} has no copy of its group ${id}`);
      else if (former && former.version[0] > copy.version[0])
        this.report('rules-kept', `${record.name} got an older copy of ${copy.name}`);
    }
  }

  /** The guest that runs when its card comes to need rules gets them a moment later. Every later guest has them at once. */
  guestChanged({ name: host }: Machine, guest: VirtualGuest): void {
    if (guest.state !== 'running') return;
    for (const [card, epoch] of this.#neededSince.get(guest.vm) ?? []) {
      if (guest.epoch > epoch && guest.devices.hasCard(card) && !guest.devices.portRules[card])
        this.report('rules-kept', `${guest.name} runs on ${host} without rules for ${card}`);
    }
  }

  /** When all is well, each definition has the newest groups, and each guest the rules of its definition. A VM in the
   * recycle bin gets the newest groups when it comes back. */
  problems(): string[] {
    return this.ledger.namespaces().flatMap((record) => {
      if (isBinned(record)) return [];
      const spec = specOf(record);
      return this.world.machines.flatMap(({ name: host, host: daemon, guests }) => {
        const stale = Object.entries(spec.firewallGroups ?? {}).filter(([id, { rules }]) => {
          const group = daemon?.settings.get('firewallGroup', id);
          return group != null && JSON.stringify(group.rules) !== JSON.stringify(rules);
        });
        const guest = guests.get(record.vm);
        const wrong = Object.entries(portRulesOf(spec)).filter(
          ([card, rules]) =>
            guest?.state === 'running' &&
            JSON.stringify(guest.devices.portRules[card] ?? null) !== JSON.stringify(rules),
        );
        return [
          ...stale.map(([, { name }]) => `${record.name} and ${host} differ about group ${name}`),
          ...wrong.map(([card]) => `${card} of ${record.name} has other rules than its definition`),
        ];
      });
    });
  }
}

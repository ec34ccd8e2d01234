// The rules of one guest's cards. They are kept in its launch record, from which a later daemon loads them again.

import { isDeepStrictEqual } from 'node:util';
import { mergedRules, type PortRulesByCard } from '../../../model/vm/port-rules.ts';
import type { GuestAccess } from '../../guest-access.ts';
import { guestFailed, type LaunchRecord, type Tap } from '../../run-files.ts';
import { attachTap, setLinkLocalForwarding, tapPrefix } from '../taps.ts';
import type { PacketFilter } from './packet-filter.ts';
import type { Port } from './ports.ts';

function portsOf({ taps = [], portRules, machine }: LaunchRecord): Port[] {
  return taps.flatMap(({ nic, name: tap }) => {
    const rules = portRules?.[nic];
    if (rules === undefined) return [];
    // Not that of the definition, which may be waiting for the next start.
    const mac = machine?.nics?.find(({ name }) => name === nic)?.mac;
    if (mac === undefined) throw new Error('the guest was started by too old a release');
    return { tap, mac, rules };
  });
}

export class GuestRules {
  readonly #filter: PacketFilter | undefined;
  readonly #guest: GuestAccess;
  /** Taps whose setting for link-local frames does not match their rules yet. */
  readonly #unsettled = new Set<string>();
  #isEnded = false;

  constructor(filter: PacketFilter | undefined, guest: GuestAccess) {
    this.#filter = filter;
    this.#guest = guest;
  }

  /** Resolves when the rules of the launch record are in force. See `PacketFilter.set` for `newTaps`. */
  async enforce(newTaps?: readonly string[]): Promise<void> {
    const record = this.#guest.record();
    if (record === null || this.#isEnded) return;
    await this.#filter?.set(tapPrefix(this.#guest.files), portsOf(record), newTaps);
  }

  /** Like `attachTap`, when the tap's rules are in force. */
  async attach(tap: Tap, { mayStayDown = false, isNew = false } = {}): Promise<void> {
    await this.enforce(isNew ? [tap.name] : []);
    await attachTap(this.#described(tap), { mayStayDown });
  }

  /** See `GuestDevices.setPortRules`. */
  async change(rules: PortRulesByCard): Promise<void> {
    const record = this.#guest.record();
    const portRules = mergedRules(record?.portRules, rules);
    if (record === null && portRules !== undefined) throw guestFailed('its launch record is lost');
    const isSame = isDeepStrictEqual(portRules, record?.portRules);
    for (const { nic, name } of record?.taps ?? [])
      if (!portRules?.[nic]?.filter !== !record?.portRules?.[nic]?.filter)
        this.#unsettled.add(name);
    // A full run directory must not keep the rules out.
    const saved = isSame ? null : this.#guest.save({ portRules });
    const enforced = this.enforce()
      .then(() => this.#settlePorts())
      .catch((error: Error) => {
        throw guestFailed(error.message, error);
      });
    await Promise.all([saved, enforced]);
  }

  /** For a guest whose processes have ended, and its taps with them. */
  end(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    // The filter has logged a failure, and rules without a port do no harm.
    this.#filter?.set(tapPrefix(this.#guest.files), []).catch(() => undefined);
  }

  #described(tap: Tap): Tap & { readonly hasAddressFilter: boolean } {
    return {
      ...tap,
      hasAddressFilter: this.#guest.record()?.portRules?.[tap.nic]?.filter !== undefined,
    };
  }

  async #settlePorts(): Promise<void> {
    if (this.#unsettled.size === 0) return;
    // A tap may be on its way to its bridge.
    await this.#guest.betweenChanges(async () => {
      for (const tap of this.#guest.record()?.taps ?? []) {
        if (!this.#unsettled.has(tap.name)) continue;
        await setLinkLocalForwarding(this.#described(tap));
        this.#unsettled.delete(tap.name);
      }
    });
  }
}

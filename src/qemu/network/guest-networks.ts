// Follows this host's bridges for one driver: finds their faults, and gives running guests back the ports that they have
// lost, as when a restart of the host's network deletes a bridge and makes it again. When a bridge's frames take a new
// path, as after a bond has changed its port, the switches there do not know its addresses, so they are announced.

import type { NetworkFault } from '../../model/network/guest-networks.ts';
import { valueOr } from '../../model/primitives/value-or.ts';
import type { Clock } from '../../ports/clock.ts';
import type { GuestDevices } from '../../ports/hypervisor/guest-devices.ts';
import type { Tap } from '../run-files.ts';
import type { BridgeWatch } from './bridge-watch.ts';
import { announceHost } from './host-announcement.ts';
import { FirewallWatch } from './host-firewall/firewall-watch.ts';
import type { Link } from './links.ts';
import { bridgeFor, needsRepair } from './taps.ts';
import { mtuFault } from './uplink-mtu.ts';
import { type BridgeHealth, Uplinks } from './uplinks.ts';

export interface BridgedGuest {
  readonly taps: readonly Tap[];
  /** Attaches its taps where that is needed, and announces its addresses. Never rejects. */
  reconnect(): Promise<void>;
  readonly devices: Pick<GuestDevices, 'announceIfRunning'> | undefined;
}

/** Lets the list of interfaces catch up with a repair, and spaces the attempts if it fails. */
const repairPauseMs = 2000;
/** One for each check, so they take about a second, like those of a guest. */
const hostAnnouncements = 3;

export class GuestNetworks {
  readonly #watch: Pick<BridgeWatch, 'links' | 'bridges'>;
  readonly #clock: Clock;
  readonly #firewall: FirewallWatch;
  readonly #uplinks = new Uplinks();
  readonly #nextRepairMs = new WeakMap<BridgedGuest, number>();
  /** By bridge: how many announcements of the host itself are still to be sent. */
  readonly #announcementsLeft = new Map<string, number>();
  #paths: ReadonlyMap<string, readonly string[]> = new Map();
  #judged: ReadonlyMap<string, Link> | null = null;
  #health: ReadonlyMap<string, BridgeHealth> = new Map();
  #faults: readonly NetworkFault[] = [];

  constructor(watch: Pick<BridgeWatch, 'links' | 'bridges'>, clock: Clock) {
    this.#watch = watch;
    this.#clock = clock;
    this.#firewall = new FirewallWatch(clock);
    this.#judge([]);
    this.check([]);
  }

  get faults(): readonly NetworkFault[] {
    return this.#faults;
  }

  check(guests: readonly BridgedGuest[]): void {
    const relinked = this.#judge(guests);
    this.#announceHost(relinked);
    const faults = new Map<string, NetworkFault>();
    for (const [bridge, { cause }] of this.#health)
      if (cause !== null) faults.set(bridge, { bridge, cause });
    for (const guest of guests) {
      if (guest.taps.some(({ bridge }) => relinked.has(bridge)))
        void guest.devices?.announceIfRunning?.();
      const broken = guest.taps.filter((tap) => this.#needsRepair(tap));
      const stranded = broken.filter((tap) => !this.#fits(tap));
      for (const { bridge, vlan = 0 } of stranded) {
        if (!this.#health.has(bridge)) faults.set(bridge, { bridge, cause: 'down' });
        if (!faults.has(bridge)) faults.set(`${bridge} ${vlan}`, { bridge, vlan, cause: 'down' });
      }
      if (broken.length > stranded.length) this.#repair(guest);
    }
    const sorted = [...faults].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, fault]) => fault);
    this.#faults = [...sorted, ...this.#partialFaults(guests.flatMap(({ taps }) => taps))];
  }

  /** A bridge without an uplink has none: the host routes for its guests, and may keep them apart on purpose. */
  #partialFaults(taps: readonly Tap[]): NetworkFault[] {
    const { bridges, links } = this.#watch;
    const uplinksOf = ({ name }: Link): readonly string[] => this.#health.get(name)?.uplinks ?? [];
    const linked = bridges.filter((bridge) => uplinksOf(bridge).length > 0);
    return [
      ...this.#firewall.faultsOf(linked),
      ...linked.flatMap((bridge) => mtuFault(bridge, uplinksOf(bridge), links, taps) ?? []),
    ];
  }

  #announceHost(relinked: ReadonlySet<string>): void {
    const left = this.#announcementsLeft;
    for (const bridge of relinked) left.set(bridge, hostAnnouncements);
    if (left.size > 0) announceHost(new Set(left.keys()), this.#watch.links);
    for (const [bridge, count] of left)
      if (count > 1) left.set(bridge, count - 1);
      else left.delete(bridge);
  }

  /** Returns the bridges that have gained a path. */
  #judge(guests: readonly BridgedGuest[]): Set<string> {
    const { links } = this.#watch;
    if (links === this.#judged) return new Set();
    this.#judged = links;
    const before = this.#paths;
    const used = new Set(guests.flatMap(({ taps }) => taps.map(({ bridge }) => bridge)));
    this.#health = this.#uplinks.judge([...links.values()], used);
    this.#paths = new Map(
      [...this.#health].map(([name, { uplinks }]) => [name, this.#uplinks.paths(uplinks)]),
    );
    const relinked = [...this.#paths].filter(([name, paths]) =>
      paths.some((path) => before.get(name)?.includes(path) !== true),
    );
    return new Set(relinked.map(([name]) => name));
  }

  #needsRepair(tap: Tap): boolean {
    const link = this.#watch.links.get(tap.name);
    return link !== undefined && needsRepair(tap, link, this.#watch.links.get(tap.bridge));
  }

  #fits(tap: Tap): boolean {
    return valueOr(() => bridgeFor(tap, this.#watch.bridges), null) !== null;
  }

  #repair(guest: BridgedGuest): void {
    if (this.#clock.now() < (this.#nextRepairMs.get(guest) ?? 0)) return;
    this.#nextRepairMs.set(guest, Number.POSITIVE_INFINITY);
    void guest
      .reconnect()
      .then(() => this.#nextRepairMs.set(guest, this.#clock.now() + repairPauseMs));
  }
}

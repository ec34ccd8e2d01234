// A simulated RADOS cluster with two pools: monitors, OSDs, placement groups and the blocklist. It decides when a request
// is served and whether its sender is fenced, and stores nothing itself. A request is never lost while its host has
// power: it waits for the network, then for its placement groups, and may take effect long after its sender has exited.

import type { HostId } from '../../../model/ids.ts';
import type { SeededRandom } from '../random.ts';
import type { VirtualTime } from '../time.ts';

export interface PoolShape {
  readonly osds: number;
  readonly size: number;
  readonly minSize: number;
}

export interface Sender {
  readonly address: string;
  readonly host: HostId;
}

export interface RadosRequest {
  readonly groups: readonly number[];
  /** A read needs only the primary OSDs. A `write` also waits while its pool is full, and a `change` does not. */
  readonly kind: 'read' | 'change' | 'write';
}

interface Osd {
  readonly id: number;
  state: 'running' | 'frozen' | 'stopped';
  isUpInMap: boolean;
  /** The newest osdmap that it has. */
  epoch: number;
}

interface Waiter {
  /** The waiter is dropped if this host loses power; null: it is inside Ceph. */
  readonly host: HostId | null;
  readonly isReady: () => boolean;
  readonly action: () => void;
}

/** The placement groups of a pool that hold objects. The storage's pool has one more, which is empty. */
export const groupCount = 8;
/** The groups of a second pool, for the data or the parents of images, are numbered from here. */
export const secondPool = 16;
/** From the death or start of an OSD until the osdmap shows it. */
const markMs = 1000;

export class Rados {
  /** The longest time that a new osdmap takes to reach an OSD. */
  mapDelayMs = 200;
  isKeyRevoked = false;
  /** Grows with each replacement of the monitors. */
  monitorEpoch = 1;
  /** The monitors of this epoch and the later ones answer. */
  oldestMonitors = 1;
  /** When a fault has last begun or ended. */
  changedAtMs = 0;
  /** Placement groups that serve nobody, although the osdmap shows nothing wrong. */
  readonly #silentGroups = new Set<number>();
  readonly #time: VirtualTime;
  readonly #random: SeededRandom;
  readonly #shape: PoolShape;
  readonly #osds: readonly Osd[];
  #epoch = 1;
  /** By address: the first osdmap that has the entry, and when it expires. */
  readonly #blocklist = new Map<string, { readonly epoch: number; readonly untilMs: number }>();
  readonly #cuts = new Map<string, 'monitors' | 'osds' | 'both'>();
  #hasMonitors = true;
  #isFull = false;
  #isSecondFull = false;
  readonly #waiters = new Set<Waiter>();

  constructor(time: VirtualTime, random: SeededRandom, shape: PoolShape) {
    this.#time = time;
    this.#random = random;
    this.#shape = shape;
    this.#osds = Array.from({ length: shape.osds }, (_, id) => ({
      id,
      state: 'running',
      isUpInMap: true,
      epoch: this.#epoch,
    }));
  }

  // ---- faults -------------------------------------------------------------------------------------

  stopOsds(...ids: readonly number[]): void {
    this.#setOsds(ids, ['running', 'frozen'], 'stopped');
  }

  startOsds(...ids: readonly number[]): void {
    this.#setOsds(ids, ['stopped'], 'running');
  }

  /** The osdmap never shows this. */
  freezeOsds(...ids: readonly number[]): void {
    this.#setOsds(ids, ['running'], 'frozen');
  }

  thawOsds(...ids: readonly number[]): void {
    this.#setOsds(ids, ['frozen'], 'running');
  }

  setMonitors(areUp: boolean): void {
    this.#hasMonitors = areUp;
    if (areUp) this.oldestMonitors = 1;
    this.#changed();
  }

  /** Connected clients follow them to their new address. The former address is silent until `setMonitors(true)`. */
  replaceMonitors(): void {
    this.monitorEpoch += 1;
    this.oldestMonitors = this.monitorEpoch;
    this.#changed();
  }

  setGroupsSilent(groups: readonly number[], areSilent: boolean): void {
    for (const group of groups) this.#silentGroups[areSilent ? 'add' : 'delete'](group);
    this.#changed();
  }

  setKeyRevoked(isRevoked: boolean): void {
    this.isKeyRevoked = isRevoked;
    this.changedAtMs = this.#time.now();
  }

  setFull(isFull: boolean): void {
    this.#isFull = isFull;
    this.#changed();
  }

  setSecondPoolFull(isFull: boolean): void {
    this.#isSecondFull = isFull;
    this.#changed();
  }

  cut(host: string, from: 'monitors' | 'osds' | 'both' = 'both'): void {
    this.#cuts.set(host, (this.#cuts.get(host) ?? from) === from ? from : 'both');
    this.changedAtMs = this.#time.now();
  }

  reconnect(host: string): void {
    this.#cuts.delete(host);
    this.#changed();
  }

  /** What the host has sent and Ceph has not received is lost. */
  powerLost(host: HostId): void {
    for (const waiter of this.#waiters) if (waiter.host === host) this.#waiters.delete(waiter);
  }

  // ---- the truth ----------------------------------------------------------------------------------

  get isFull(): boolean {
    return this.#isFull;
  }

  /** Whether one of these placement groups belongs to a pool that is full. */
  isAnyFull(groups: readonly number[]): boolean {
    return groups.some((group) => (group < secondPool ? this.#isFull : this.#isSecondFull));
  }

  get silentGroups(): number[] {
    return [...this.#silentGroups].sort((a, b) => a - b);
  }

  reachesMonitors(host: string): boolean {
    return this.#hasMonitors && (this.#cuts.get(host) ?? 'osds') === 'osds';
  }

  reachesOsds(host: string): boolean {
    return (this.#cuts.get(host) ?? 'monitors') === 'monitors';
  }

  /** The OSDs that the osdmap shows as down. */
  get downOsds(): number[] {
    return this.#osds.flatMap(({ id, isUpInMap }) => (isUpInMap ? [] : [id]));
  }

  /** The OSDs that are up in the osdmap and do not answer the host. */
  silentOsds(host: string): number[] {
    const isSilent = ({ state }: Osd) => state !== 'running' || !this.reachesOsds(host);
    return this.#osds.flatMap((osd) => (osd.isUpInMap && isSilent(osd) ? [osd.id] : []));
  }

  /** The ids of the group's OSDs that are up in the osdmap, the primary first. */
  acting(group: number): number[] {
    return this.#acting(group).map(({ id }) => id);
  }

  isActive(group: number): boolean {
    return this.#acting(group).length >= this.#shape.minSize;
  }

  /** Whether the monitors have the address on the blocklist. An OSD may not know that yet. */
  isBlocklisted(address: string): boolean {
    return this.#isBlocklistedAt(this.#epoch, address);
  }

  /** How much longer the address stays on the blocklist. */
  blocklistedForMs(address: string): number {
    return Math.max(0, (this.#blocklist.get(address)?.untilMs ?? 0) - this.#time.now());
  }

  // ---- requests -----------------------------------------------------------------------------------

  /** Calls `serve` when the OSDs handle the request. */
  send(sender: Sender, request: RadosRequest, serve: (isFenced: boolean) => void): void {
    const handle = () =>
      serve(
        request.groups.some((group) =>
          this.#isBlocklistedAt(this.#acting(group)[0]?.epoch ?? 0, sender.address),
        ),
      );
    this.travel(sender.host, 'osds', () => this.when(() => this.#canServe(request), handle));
  }

  /** Carries a message between the host and Ceph, in either direction. */
  travel(host: HostId, to: 'monitors' | 'osds', arrived: () => void): void {
    const isReady = () => (to === 'osds' ? this.reachesOsds(host) : this.reachesMonitors(host));
    const action = () => void this.#time.after(0.1 + this.#random.next() * 2, arrived);
    this.#wait({ host, isReady, action });
  }

  /** Calls `action` as soon as the cluster's state meets the condition. */
  when(isReady: () => boolean, action: () => void): void {
    this.#wait({ host: null, isReady, action });
  }

  /** The monitors commit the entries; one that exists keeps its expiry. Returns the epoch of the osdmap that has them. */
  blocklist(addresses: readonly string[], forMs: number): number {
    const untilMs = this.#time.now() + forMs;
    for (const address of addresses) {
      if (this.isBlocklisted(address)) continue;
      this.#blocklist.set(address, { epoch: this.#epoch + 1, untilMs });
    }
    this.#epoch += 1;
    this.#spreadMap();
    return this.#epoch;
  }

  /** Whether each OSD that serves these groups has the osdmap. */
  haveMap(groups: readonly number[], epoch: number): boolean {
    return groups.every((group) => this.#acting(group).every((osd) => osd.epoch >= epoch));
  }

  #isBlocklistedAt(epoch: number, address: string): boolean {
    const entry = this.#blocklist.get(address);
    return entry !== undefined && entry.epoch <= epoch && this.#time.now() < entry.untilMs;
  }

  #acting(group: number): Osd[] {
    const { size, osds } = this.#shape;
    const all = Array.from({ length: size }, (_, rank) => this.#osds[(group + rank) % osds] as Osd);
    return all.filter(({ isUpInMap }) => isUpInMap);
  }

  #canServe({ groups, kind }: RadosRequest): boolean {
    if (kind === 'write' && this.isAnyFull(groups)) return false;
    return groups.every((group) => {
      if (this.#silentGroups.has(group)) return false;
      const needed = this.#acting(group).slice(0, kind === 'read' ? 1 : undefined);
      return this.isActive(group) && needed.every(({ state }) => state === 'running');
    });
  }

  #wait(waiter: Waiter): void {
    if (waiter.isReady()) waiter.action();
    else this.#waiters.add(waiter);
  }

  #release(): void {
    for (const waiter of [...this.#waiters]) {
      if (waiter.isReady() && this.#waiters.delete(waiter)) waiter.action();
    }
  }

  #setOsds(ids: readonly number[], from: readonly Osd['state'][], to: Osd['state']): void {
    for (const osd of this.#osds) {
      if (ids.includes(osd.id) && from.includes(osd.state)) osd.state = to;
    }
    this.#changed();
  }

  #changed(): void {
    this.changedAtMs = this.#time.now();
    this.#time.after(markMs, () => this.#mark());
    this.#spreadMap();
    this.#release();
  }

  /** The monitors mark dead OSDs down, and those that have started up. */
  #mark(): void {
    const wrong = this.#osds.filter(
      ({ state, isUpInMap }) => state === (isUpInMap ? 'stopped' : 'running'),
    );
    if (!this.#hasMonitors || wrong.length === 0) return;
    this.#epoch += 1;
    for (const osd of wrong) osd.isUpInMap = !osd.isUpInMap;
    // Placement groups serve requests again only after their OSDs have agreed on the new map.
    for (const osd of this.#osds) if (osd.state === 'running') osd.epoch = this.#epoch;
    this.#release();
  }

  #spreadMap(): void {
    const epoch = this.#epoch;
    for (const osd of this.#osds.filter((one) => one.epoch < epoch)) {
      this.#time.after(this.#random.next() * this.mapDelayMs, () => {
        if (osd.state !== 'running') return;
        osd.epoch = Math.max(osd.epoch, epoch);
        this.#release();
      });
    }
  }
}

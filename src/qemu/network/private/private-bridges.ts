// The `PrivateBridges` port on Linux. It compares the machine with the wanted layout whenever that, an interface or its
// nftables tables change. A host without private networks runs no program for it.

import { createHash } from 'node:crypto';
import { isPrivateBridge } from '../../../model/network/private-networks.ts';
import type { PrivateBridges, PrivateLayout } from '../../../ports/private-bridges.ts';
import type { DriverEnvironment } from '../../environment.ts';
import { BridgeWatch } from '../bridge-watch.ts';
import { nft } from '../filter/nft.ts';
import { OwnedTables } from '../filter/owned-tables.ts';
import { TableWatch } from '../filter/table-watch.ts';
import { type Link, listLinks } from '../links.ts';
import { openBridgePort } from './bridge-port.ts';
import { EndFinder } from './ends.ts';
import {
  bringUp,
  createBridge,
  createTunnel,
  deleteLink,
  isOutdated,
  isReady,
  setPeers,
  tunnelOf,
} from './interfaces.ts';
import {
  type Ends,
  isolationChains,
  isolationScript,
  privatePortGroup,
  removalScript,
  tableFamilies,
  tunnelPrefix,
} from './isolation.ts';

/** No notification tells of a changed name in DNS, or of a deleted forwarding entry. */
const reviewMs = 30_000;
const retryMs = 3000;

interface Options extends Pick<DriverEnvironment, 'clock' | 'log'> {
  /** The same for every run of this host's daemon, and for no other daemon of the machine. */
  readonly owner: string;
}

export async function openPrivateBridges(options: Options): Promise<PrivateBridges> {
  return new LinuxPrivateBridges(options, await BridgeWatch.shared());
}

class LinuxPrivateBridges implements PrivateBridges {
  readonly attach = openBridgePort;
  readonly #options: Options;
  readonly #watch: BridgeWatch;
  readonly #ends = new EndFinder();
  /** The interface group of the bridges and tunnels that this host has created. It deletes no others. */
  readonly #group: number;
  readonly #table: string;
  /** A copy of the tables, which stays when those are flushed. */
  readonly #copy: OwnedTables;
  #tableWatch: TableWatch | null = null;
  /** The script that made the tables in the kernel; null: unknown. */
  #loaded: string | null = null;
  /** Another program has changed them while they were loaded. */
  #isTouched = false;
  #layout: PrivateLayout | null = null;
  /** What the last pass began with. */
  #seen: { layout: PrivateLayout; links: BridgeWatch['links']; state: string } | null = null;
  #dueAtMs = 0;
  #isBusy = false;
  #problem: string | null = null;

  constructor(options: Options, watch: BridgeWatch) {
    const hash = createHash('sha256').update(options.owner).digest();
    this.#options = options;
    this.#watch = watch;
    this.#group = 2 ** 29 + (hash.readUInt32BE() % 2 ** 29);
    this.#table = `holdfast_private_${hash.toString('hex').slice(0, 8)}`;
    this.#copy = new OwnedTables(tableFamilies, options.log);
    watch.listen(() => this.#review());
  }

  want(layout: PrivateLayout): void {
    this.#layout = layout;
    this.#review();
  }

  problem(): string | null {
    return this.#problem;
  }

  stop(): void {
    this.#layout = null;
    void this.#copy.set(null);
  }

  #review(): void {
    const { clock, log } = this.#options;
    const [layout, seen, { links }] = [this.#layout, this.#seen, this.#watch];
    if (this.#isBusy || layout === null) return;
    const state = seen?.links === links ? seen.state : stateOf(links);
    const isTouched = this.#tableWatch?.hasChanged(0) === true || this.#isTouched;
    this.#isTouched = false;
    if (isTouched) this.#loaded = null;
    this.#seen = { layout, links, state };
    if (layout.networks.length === 0 && state === '' && this.#loaded === null) {
      this.#problem = null;
      return;
    }
    // A pass that fails halfway changes interfaces too, and must not be repeated at once.
    const hasChanged = this.#problem === null && state !== seen?.state;
    if (!isTouched && !hasChanged && layout === seen?.layout && clock.now() < this.#dueAtMs) return;
    this.#isBusy = true;
    void this.#pass(layout)
      .catch((error: Error) => [error.message])
      .then(([problem = null]) => {
        if (problem !== null && problem !== this.#problem)
          log.warn(`cannot set up private networks: ${problem}`);
        this.#problem = problem;
        this.#dueAtMs = clock.now() + (problem === null ? reviewMs : retryMs);
        this.#isBusy = false;
      });
  }

  /** Resolves with what has failed. One network's failure does not hold up the others. */
  async #pass(layout: PrivateLayout): Promise<string[]> {
    const links = new Map((await listLinks()).map((link) => [link.name, link]));
    const kept = await this.#removeUnwanted(layout, links);
    if (layout.networks.length + kept.length === 0) {
      await this.#copy.set(null);
      await nft([], removalScript(this.#table));
      this.#tableWatch?.hasChanged(1);
      this.#loaded = null;
      return [];
    }
    const { ends, missing } = await this.#ends.find(layout);
    await this.#isolate(ends);
    const problems = missing.map((peer) => `${peer} has no address of this host's IP version`);
    const tunnels = kept.map(tunnelOf).filter((name) => links.has(name));
    for (const { bridge, vni } of layout.networks) {
      if (vni === null) continue;
      await this.#build(bridge, vni, ends, links).then(
        () => tunnels.push(tunnelOf(bridge)),
        (error: Error) => problems.push(`bridge ${bridge}: ${error.message}`),
      );
    }
    if (ends !== null) await setPeers(tunnels, ends);
    return problems;
  }

  /** Resolves with the bridges that stay for their guests: a daemon that has just started may not know their VMs yet. */
  async #removeUnwanted({ networks }: PrivateLayout, links: Map<string, Link>): Promise<string[]> {
    const all = [...links.values()];
    const own = all.filter(({ group }) => group === this.#group).map(({ name }) => name);
    const inUse = new Set(all.flatMap((it) => (it.group === privatePortGroup ? it.master : [])));
    const kept = own.filter((it) => inUse.has(it) && !networks.some(({ bridge }) => bridge === it));
    const staying = new Set([
      ...kept.flatMap((bridge) => [bridge, tunnelOf(bridge)]),
      ...networks.flatMap(({ bridge, vni }) => {
        if (vni !== null) return [bridge, tunnelOf(bridge)];
        return inUse.has(bridge) ? bridge : [];
      }),
    ]);
    // Bridges sort before tunnels. One that lost its tunnel first would be reported as faulty.
    for (const name of own.filter((one) => !staying.has(one)).sort()) await deleteLink(name);
    return kept;
  }

  async #isolate(ends: Ends | null): Promise<void> {
    const script = isolationScript(this.#table, ends);
    if (this.#loaded === script.join()) return;
    this.#tableWatch ??= new TableWatch(this.#table);
    await nft([], script);
    this.#loaded = script.join();
    this.#isTouched = this.#tableWatch.hasChanged(1);
    if (this.#layout !== null) await this.#copy.set((table) => isolationChains(table, ends));
  }

  /** The tunnel comes first: a host must not offer a bridge that leads nowhere. */
  async #build(bridge: string, vni: number, ends: Ends | null, links: Map<string, Link>) {
    const name = tunnelOf(bridge);
    let tunnel = links.get(name);
    if (tunnel !== undefined && isOutdated(tunnel, ends)) {
      await deleteLink(name);
      tunnel = undefined;
    }
    if (ends !== null && tunnel === undefined) await createTunnel(name, this.#group, vni, ends.own);
    if (!links.has(bridge)) await createBridge(bridge, this.#group);
    // Attaching the tunnel is the last step, so it also shows that no daemon has died halfway.
    if (isReady(links.get(bridge), null) && (ends === null || isReady(tunnel, bridge))) return;
    await bringUp(bridge, null);
    if (ends === null) return;
    await bringUp(name, bridge);
    // The guests of an existing bridge must not wait until all other networks are built.
    if (links.has(bridge)) await setPeers([name], ends);
  }
}

/** What a pass depends on, of the interfaces of private networks. Empty if there are none. */
function stateOf(links: ReadonlyMap<string, Link>): string {
  return [...links.values()]
    .filter(
      ({ name, group }) =>
        isPrivateBridge(name) || name.startsWith(tunnelPrefix) || group === privatePortGroup,
    )
    .map(({ index, isUp, mtu, master }) => [index, isUp, mtu, master].join())
    .join(' ');
}

// A host's two networks, storage and HA: one peer on each, and which hosts they connect to and admit.

import type { HostId } from '../model/ids.ts';
import { SecondPath, type SecondPathOptions } from '../peer/detour/second-path.ts';
import { createPeer, type Peer } from '../peer/peer.ts';
import type { Jobs } from '../ports/jobs.ts';
import type { Log } from '../ports/log.ts';
import type { HostPorts } from '../ports/ports.ts';
import type { Transport } from '../ports/transport.ts';
import type { Member, MemberList } from './members.ts';

type OwnedPeer = ReturnType<typeof createPeer>;
type DetourOptions = Pick<SecondPathOptions, 'isOn' | 'heartbeatIntervalMs' | 'onChange'>;

export class Networks {
  readonly storage: OwnedPeer;
  readonly ha: OwnedPeer;
  /** The transport of `storage`. */
  readonly secondPath: SecondPath;
  readonly #self: HostId;
  readonly #ports: HostPorts;
  readonly #members: MemberList;
  #isOffline = false;

  constructor(
    self: HostId,
    ports: HostPorts,
    members: MemberList,
    { log, jobs }: { log: Log; jobs: Jobs },
    detours: DetourOptions,
  ) {
    this.#self = self;
    this.#ports = ports;
    this.#members = members;
    // Removed hosts are still dialled, so that they learn of their removal. Nothing that they send is accepted: what
    // they know may have been deleted here, and must not come back. They are sent only the member list.
    const isHeard = (host: HostId) => !members.isRemoved(host);
    const common = { self, clock: ports.clock, log, jobs, isHeard, toUnheard: 'cluster.members' };
    this.ha = createPeer({ ...common, network: 'HA', transport: ports.haNetwork });
    this.secondPath = new SecondPath({
      ...detours,
      isFar: (host) =>
        members
          .list()
          .some(({ name, kind }) => kind === 'witness' && (name === host || name === self)),
      direct: ports.storageNetwork,
      ha: this.ha,
      clock: ports.clock,
      random: ports.random.stream('detours'),
    });
    this.storage = createPeer({ ...common, network: 'storage', transport: this.secondPath });
  }

  get peers(): readonly Peer[] {
    return [this.storage, this.ha];
  }

  /** Connects to the hosts of the member list; to none if this host was removed. */
  connect(wasRemoved: boolean): void {
    this.#connect(this.#ports.storageNetwork, wasRemoved, (member) => member.storageAddress);
    this.#connect(this.#ports.haNetwork, wasRemoved, (member) => member.haAddress);
  }

  /** Refuses hosts whose build is below the floor. Removed hosts are admitted with any build: they must learn of their
   * removal. */
  enforceFloor(floor: () => number): void {
    for (const transport of [this.#ports.storageNetwork, this.#ports.haNetwork]) {
      transport.admit((host, level) => level >= floor() || this.#members.isRemoved(host));
    }
  }

  get isOffline(): boolean {
    return this.#isOffline;
  }

  setOffline(isOffline: boolean): void {
    this.#isOffline = isOffline;
    this.#ports.storageNetwork.setOffline(isOffline);
    this.#ports.haNetwork.setOffline(isOffline);
  }

  /** Closes the transports of a removed host. Its peers keep running, for requests to itself. */
  disconnect(): void {
    void this.secondPath.stop();
    void this.#ports.haNetwork.stop();
  }

  async stop(): Promise<void> {
    await Promise.all([this.ha.stop(), this.storage.stop()]);
  }

  #connect(transport: Transport, wasRemoved: boolean, addressOf: (member: Member) => string): void {
    const addresses = (members: readonly Member[]) => {
      const others = wasRemoved ? [] : members.filter((one) => one.name !== this.#self);
      return new Map(others.map((one) => [one.name, addressOf(one)]));
    };
    const current = this.#members.list();
    // A removed machine that was reinstalled is a member again, under another name.
    const inUse = new Set(current.map(addressOf));
    const former = this.#members.removed().filter((one) => !inUse.has(addressOf(one)));
    transport.setPeers(addresses(current), addresses(former));
  }
}

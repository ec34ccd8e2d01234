// Network checks through a guest's bridged cards.

import { isPrivateBridge } from '../../model/network/private-networks.ts';
import { vlansText } from '../../model/network/vlan-ranges.ts';
import type { BridgeNic } from '../../model/vm/nic.ts';
import { checkLimits, type NetworkCheck } from '../../model/vm/service-checks.ts';
import { connectOnLink } from '../../platform/linux/link-socket.ts';
import { type Clock, pause } from '../../ports/clock.ts';
import type { CheckOutcome } from '../../ports/hypervisor/service-checks.ts';
import { httpGet, outcomeOfError } from './connection.ts';
import {
  candidatesOf,
  entryOf,
  type HostNetwork,
  isConfirmed,
  type Neighbour,
  readHostNetwork,
  readNeighbours,
  readOwnVlans,
  solicit,
  subnetsOf,
} from './neighbours.ts';
import { checkPriority } from './priority.ts';

const maxAddresses = 4;
/** The kernel repeats an ARP request for this long. */
const solicitIntervalMs = 3000;
const arpWaitMs = 100;
const ownVlansKeptMs = 60_000;

export class BridgedChecks {
  readonly #clock: Clock;
  /** Where the guest has been found. Only there does silence mean that it is down, and not that the host is cut off. */
  #found: readonly Neighbour[] = [];
  readonly #solicitedAtMs = new Map<string, number>();
  /** By bridge. Reading them starts a process. */
  readonly #ownVlans = new Map<string, { atMs: number; vlans: HostNetwork['vlans'] }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async run(
    check: NetworkCheck,
    nics: readonly BridgeNic[],
    claimed: readonly string[],
  ): Promise<CheckOutcome> {
    if (nics.length > 0 && nics.every(({ bridge }) => isPrivateBridge(bridge)))
      return { kind: 'impossible', why: 'the host has no way into a private network' };
    const network = await this.#networkFor(nics);
    if (nics.every((nic) => subnetsOf(nic, network).length === 0)) {
      const segments = nics.map(({ bridge, vlan, vlans = [] }) => {
        const all = vlan === undefined ? vlans : [`${vlan}`, ...vlans];
        return all.length === 0 ? bridge : `${vlansText(all)} of ${bridge}`;
      });
      const bridges = [...new Set(segments)].join(' or ');
      return { kind: 'impossible', why: `the host has no IPv4 address on ${bridges}` };
    }
    const candidates = nics.flatMap((nic) => {
      const seen = [...network.neighbours, ...this.#found].filter(({ mac }) => mac === nic.mac);
      const addresses =
        check.address === null
          ? [...claimed, ...seen.map(({ address }) => address)]
          : [check.address];
      return candidatesOf(nic, addresses, network).slice(0, maxAddresses);
    });
    if (candidates.length === 0) {
      return check.address === null
        ? { kind: 'unknown', why: "no address of the guest is known in the host's subnets" }
        : {
            kind: 'impossible',
            why: "the address is the host's own, or in none of its subnets on the bridge",
          };
    }
    const table = await this.#resolve(candidates, network.neighbours);
    const confirmed = candidates.filter((one) => isConfirmed(one, table));
    if (confirmed.length === 0) return this.#notFound(candidates, table);
    const earlier = this.#found.filter((one) => !isConfirmed(one, confirmed));
    this.#found = [...confirmed, ...earlier].slice(0, maxAddresses * nics.length);
    const outcomes = await Promise.all(
      confirmed.map((one) => checkAt(one, check).catch(outcomeOfError)),
    );
    return outcomes.reduce((best, next) => (next.kind === 'passed' ? next : best));
  }

  async #networkFor(nics: readonly BridgeNic[]): Promise<HostNetwork> {
    const network = await readHostNetwork();
    const vlans = [...network.vlans];
    const nowMs = this.#clock.now();
    for (const nic of nics) {
      if ((nic.vlan ?? nic.vlans) === undefined || subnetsOf(nic, network).length > 0) continue;
      let own = this.#ownVlans.get(nic.bridge);
      if (own === undefined || nowMs - own.atMs > ownVlansKeptMs) {
        own = { atMs: nowMs, vlans: await readOwnVlans(nic.bridge).catch(() => []) };
        this.#ownVlans.set(nic.bridge, own);
      }
      vlans.push(...own.vlans);
    }
    return { ...network, vlans };
  }

  /** Returns the ARP table after it has asked for the candidates that are not confirmed. */
  async #resolve(
    candidates: readonly Neighbour[],
    table: HostNetwork['neighbours'],
  ): Promise<readonly Neighbour[]> {
    const nowMs = this.#clock.now();
    const asked = this.#solicitedAtMs;
    for (const [address, atMs] of asked)
      if (nowMs - atMs >= solicitIntervalMs) asked.delete(address);
    const open = candidates.filter((one) => {
      const entry = entryOf(one, table);
      return (
        !asked.has(one.address) &&
        !entry?.isStatic &&
        !candidates.some(({ mac }) => mac === entry?.mac)
      );
    });
    if (open.length === 0) return table;
    for (const { address } of open) asked.set(address, nowMs);
    await Promise.all(open.map(solicit));
    await pause(this.#clock, arpWaitMs);
    return readNeighbours();
  }

  #notFound(candidates: readonly Neighbour[], table: readonly Neighbour[]): CheckOutcome {
    const taken = candidates.find((one) => entryOf(one, table) !== undefined);
    if (taken !== undefined)
      return { kind: 'unknown', why: `${taken.address} belongs to another network card` };
    const kind = candidates.some((one) => isConfirmed(one, this.#found)) ? 'failed' : 'unknown';
    return { kind, why: `${candidates[0]?.address} does not answer ARP requests` };
  }
}

async function checkAt(
  target: Neighbour,
  { kind, port, path }: NetworkCheck,
): Promise<CheckOutcome> {
  const signal = AbortSignal.timeout(checkLimits.timeoutMs);
  const socket = await connectOnLink(target, port, signal, checkPriority.value);
  try {
    if (!isConfirmed(target, await readNeighbours())) {
      return { kind: 'unknown', why: `${target.address} has moved to another network card` };
    }
    return kind === 'tcp'
      ? { kind: 'passed' }
      : await httpGet(socket, `${target.address}:${port}`, path, signal);
  } finally {
    socket.destroy();
  }
}

// Copies the key of the cluster CA from a host that has it to hosts that do not, so that hosts can still join when one
// holder is lost. The receiver asks the holder itself: the key passes through no third host.

import { asHoldfastError, HoldfastError } from '../model/errors.ts';
import { wantedCaKeyHolders } from '../model/host.ts';
import type { HostId } from '../model/ids.ts';
import { type TypedPeer, typedPeer } from '../peer/typed-peer.ts';
import { siteMapOf, siteWithAllCopies } from '../storage/placement/sites.ts';
import { requireMember } from './members.ts';
import type { MemberMessages } from './messages.ts';
import type { Base } from './modules.ts';
import type { CaKeyStore } from './options.ts';

const timeoutMs = 5000;

export interface CaKeyShare {
  /** The hosts that were given the key now. */
  readonly added: readonly HostId[];
  /** All hosts that have it. */
  readonly holders: readonly HostId[];
}

export class CaKeySharing {
  readonly #base: Base;
  readonly #peer: TypedPeer<MemberMessages>;

  /** `onInstalled`: this host's entry in the member list has changed. */
  constructor(base: Base, store: CaKeyStore, onInstalled: () => void) {
    this.#base = base;
    this.#peer = typedPeer<MemberMessages>(base.networks.storage);
    this.#peer.serve('cluster.readCaKey', () => store.read());
    this.#peer.serve('cluster.fetchCaKey', async ({ holders }) => {
      await store.install(await this.#readFrom(holders));
      onInstalled();
    });
  }

  /** Gives the key to the hosts named; without names, to as many reachable hosts as it takes to have three holders, not all
   * at one site. */
  async share(names: readonly string[]): Promise<CaKeyShare> {
    const holders = this.#base.options.caKey?.holders() ?? [];
    const named = [...new Set(names)].map((name) =>
      requireMember(this.#base.options.members, name),
    );
    const targets =
      names.length > 0 ? named.filter((host) => !holders.includes(host)) : this.#choose(holders);
    const sources = holders.filter((host) => this.#peer.isConnected(host));
    if (targets.length > 0 && sources.length === 0) throw noCaKeyHolder(holders);
    for (const host of targets) await this.#give(host, sources);
    return { added: targets, holders: [...holders, ...targets].sort() };
  }

  /** Prefers sites without a holder, and then full hosts to witnesses. */
  #choose(holders: readonly HostId[]): HostId[] {
    const members = this.#base.options.members.list();
    const lacking = members.filter(({ name }) => !holders.includes(name));
    const left = lacking.filter(({ name }) => this.#peer.isConnected(name));
    const sites = siteMapOf(members.map((one) => ({ ...one, host: one.name })));
    const chosen: HostId[] = [];
    const isTooFew = (): boolean => holders.length + chosen.length < wantedCaKeyHolders;
    while (isTooFew() || siteWithAllCopies(sites, [...holders, ...chosen]) !== null) {
      const used = [...holders, ...chosen].map(sites.of);
      const cost = ({ name, kind }: (typeof left)[number]) =>
        2 * Number(used.includes(sites.of(name))) + Number(kind === 'witness');
      const best = left.sort((a, b) => cost(a) - cost(b)).shift();
      if (best === undefined || (!isTooFew() && used.includes(sites.of(best.name)))) break;
      chosen.push(best.name);
    }
    if (chosen.length > 0 || lacking.length === 0) return chosen;
    const site = siteWithAllCopies(sites, holders);
    if (site !== null && !isTooFew())
      throw new HoldfastError('unreachable', `No host outside site ${site} is reachable`);
    if (!isTooFew()) return chosen;
    const names = lacking.map(({ name }) => name).join(', ');
    throw new HoldfastError('unreachable', `No host without the CA key is reachable: ${names}`);
  }

  async #give(host: HostId, holders: readonly HostId[]): Promise<void> {
    try {
      await this.#peer.ask(
        host,
        'cluster.fetchCaKey',
        { holders },
        (holders.length + 1) * timeoutMs,
      );
    } catch (error) {
      const { code, message } = asHoldfastError(error);
      throw new HoldfastError(code, `Cannot give the CA key to ${host}: ${message}`, {
        cause: error,
      });
    }
  }

  async #readFrom(holders: readonly HostId[]): Promise<string> {
    let failure = noCaKeyHolder(holders);
    for (const holder of holders) {
      try {
        return await this.#peer.ask(holder, 'cluster.readCaKey', null, timeoutMs);
      } catch (error) {
        failure = asHoldfastError(error);
      }
    }
    throw failure;
  }
}

export function noCaKeyHolder(holders: readonly HostId[]): HoldfastError {
  if (holders.length > 0) {
    return new HoldfastError(
      'unreachable',
      `No host with the CA key is reachable: ${holders.join(', ')}`,
    );
  }
  return new HoldfastError('unauthorized', 'No host has the CA key', {
    hint: "Copy ca.key from your backup into a host's dataDir, and restart its daemon. Without a backup, run `holdfast cluster rotate-ca`.",
  });
}

// Finds a proxy: a host on the HA network that reaches more of a VM's objects than this one does. The answers are
// advisory. Whatever a proxy does still goes through the VM's register and lock.

import type { Ha } from '../../ha/api.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import type { Timings } from '../../model/limits.ts';
import type { Peer } from '../../peer/peer.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import type {
  StorageAccess,
  StorageCatalog,
  StorageLocks,
  VmPlacement,
} from '../../storage/api/storage.ts';
import type { Upgrade } from '../settings/upgrade.ts';
import { isOnHaNetwork, type VmViews } from '../vm/views.ts';
import { access, type ForwardMessages, type Reach, type VmReach } from './messages.ts';

const probeTimeoutMs = 1000;

export interface ProxiesOptions {
  /** This host's peer on the HA network. */
  readonly peer: Peer;
  readonly storage: StorageAccess &
    Pick<StorageCatalog, 'vmsNamed'> &
    Pick<StorageLocks, 'hasStore'>;
  readonly ha: Ha;
  readonly upgrade: Pick<Upgrade, 'versionOf'>;
  readonly views: Pick<VmViews, 'find'>;
  readonly timings: Timings;
}

/** Where to send the requests about a VM. They name it by its id there. */
export interface Route {
  readonly host: HostId;
  readonly vm: VmId;
}

type Offer = Reach & { readonly host: HostId };

export class Proxies {
  readonly #options: ProxiesOptions;
  readonly #peer: TypedPeer<ForwardMessages>;

  constructor(options: ProxiesOptions) {
    const { peer, storage, upgrade } = options;
    this.#options = options;
    this.#peer = typedPeer<ForwardMessages>(peer);
    this.#peer.on('forward.probe', (_from, { vms }, _payload, reply) => {
      reply.ok({
        version: upgrade.versionOf(peer.self),
        hosts: storage.hasStore() ? storage.reachableHosts() : [],
        vms: vms.map((name) => this.#reach(name)),
      });
    });
  }

  /** Whether another host may reach more of one of these VMs. This asks nobody. */
  mayHelp(names: readonly string[]): boolean {
    return this.#isCutOff() && names.some((name) => this.#reach(name)?.access !== access.all);
  }

  /** Returns the routes of those VMs for which a proxy does better than this host, by the name or id given. */
  async routes(names: readonly string[]): Promise<Map<string, Route>> {
    const wanted = [...new Set(names)].filter((name) => this.#reach(name)?.access !== access.all);
    const offers = await this.#probe(wanted);
    const routes = new Map<string, Route>();
    for (const [index, name] of wanted.entries()) {
      const here = this.#reach(name);
      if (here === null && this.#isAmbiguous(name)) continue;
      let best = here?.access ?? access.none;
      for (const { host, vms } of offers) {
        const there = vms[index] ?? null;
        // Each side of a split may have a VM of this name. The user means the one that this host lists.
        if (there === null || there.access <= best || (here ?? there).vm !== there.vm) continue;
        best = there.access;
        routes.set(name, { host, vm: there.vm });
      }
    }
    return routes;
  }

  /** Returns a host that has a better chance to place a new VM's objects; null if there is none. */
  async forCreation({ hosts = [], objectHosts = {} }: VmPlacement): Promise<HostId | null> {
    if (!this.#isCutOff()) return null;
    const offers = await this.#probe([]);
    const pinned = [...hosts, ...Object.values(objectHosts).flat()];
    const hasPinned = (reached: readonly HostId[]) => pinned.every((one) => reached.includes(one));
    const own = this.#options.storage.reachableHosts();
    const least = hasPinned(own) ? own.length + 1 : 0;
    const able = offers.filter((offer) => hasPinned(offer.hosts) && offer.hosts.length >= least);
    return able[0]?.host ?? null;
  }

  #isCutOff(): boolean {
    const { storage, ha } = this.#options;
    const reached = storage.reachableHosts();
    return ha.hosts().some(({ host }) => !reached.includes(host));
  }

  #reach(nameOrId: string): VmReach | null {
    const { storage, views } = this.#options;
    try {
      const { vm, accessible } = views.find(nameOrId);
      if (accessible.accessible) return { vm, access: access.all };
      const hasNamespace = storage.accessibility([vm], 'namespace').get(vm)?.accessible === true;
      return { vm, access: hasNamespace ? access.namespace : access.none };
    } catch (error) {
      if (error instanceof HoldfastError) return null;
      throw error;
    }
  }

  #isAmbiguous(name: string): boolean {
    return this.#options.storage.vmsNamed(name).length > 1;
  }

  /** Returns the answers of the hosts that could be proxies, those that reach the most hosts first. */
  async #probe(vms: readonly string[]): Promise<Offer[]> {
    const { ha, storage, upgrade, timings } = this.#options;
    const { self } = this.#peer;
    const others = ha.hosts().filter((one) => one.host !== self && isOnHaNetwork(one, timings));
    const answers = await Promise.all(
      others.map(({ host }) =>
        this.#peer.ask(host, 'forward.probe', { vms }, probeTimeoutMs).then(
          (reach): Offer[] => [{ ...reach, host }],
          () => [], // it has just failed, or its release does not forward
        ),
      ),
    );
    const own = storage.reachableHosts();
    return (
      answers
        .flat()
        // Another release might ignore a field of the request that it does not know.
        .filter(({ version }) => version === upgrade.versionOf(self))
        // A host that reaches no other hosts than this one only has an older or newer directory.
        .filter(({ hosts }) => hosts.some((host) => !own.includes(host)))
        .sort((a, b) => b.hosts.length - a.hosts.length)
    );
  }
}

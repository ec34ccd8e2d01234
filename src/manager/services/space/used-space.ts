// The space that disks use. Each host measures its own replicas anyway, and sends the figures only on request: one message for
// each host, however many VMs there are.

import type { StoreId, VmId } from '../../../model/ids.ts';
import { sum } from '../../../model/primitives/totals.ts';
import { type Message, type TypedPeer, typedPeer } from '../../../peer/typed-peer.ts';
import type { ImageSpace } from '../../../ports/disk-provider.ts';
import type { HostReply } from '../../../schema/cluster/cluster.ts';
import type { ReplicaSpace } from '../../../storage/api/storage.ts';
import type { HostContext } from '../../context/host.ts';
import { ImageMeter } from './image-meter.ts';
import { type Measured, spaceKey } from './totals.ts';

/** A list of VMs waits for no longer than this for a host that has just failed. */
const responseTimeoutMs = 1000;

interface Report {
  /** The components that are in sync. */
  readonly components: readonly (readonly [
    key: string,
    stripe: number,
    stripes: number,
    bytes: number,
  ])[];
  readonly images: readonly (readonly [key: string, space: ImageSpace])[];
}

interface SpaceMessages {
  /** A host of release 0.8.0 refuses it, and counts as one that does not answer. */
  'space.used': Message<{ readonly vm?: VmId }, Report>;
}

export class UsedSpace {
  readonly #context: HostContext;
  readonly #peer: TypedPeer<SpaceMessages>;
  readonly #images: ImageMeter;
  readonly #replicas = new Map<StoreId, readonly ReplicaSpace[]>();

  constructor(context: HostContext, hosts: () => readonly HostReply[]) {
    this.#context = context;
    this.#images = new ImageMeter(context, hosts);
    this.#peer = typedPeer(context.peer);
    this.#peer.serve('space.used', ({ vm }) => this.#report(vm));
  }

  /** Takes the latest measurement of one of this host's devices. Null: it has none. */
  note(store: StoreId, replicas: readonly ReplicaSpace[] | null): void {
    if (replicas === null) this.#replicas.delete(store);
    else this.#replicas.set(store, replicas);
  }

  /** What the reachable hosts know of one VM, or of all. */
  async measured(vm?: VmId): Promise<Measured> {
    const { self, peer, members, isWitness } = this.#context;
    const others = members().filter((it) => it !== self && !isWitness(it) && peer.isConnected(it));
    const asked = others.map((host) =>
      this.#peer.ask(host, 'space.used', vm ? { vm } : {}, responseTimeoutMs).catch(() => null),
    );
    const reports = [this.#report(vm), ...(await Promise.all(asked))].filter((it) => it !== null);
    return { objects: objectBytes(reports), images: new Map(reports.flatMap((it) => it.images)) };
  }

  #report(only: VmId | undefined): Report {
    const components: Report['components'][number][] = [];
    for (const replicas of this.#replicas.values()) {
      for (const { vm, bytes, inSyncAs: place } of replicas) {
        if (place === null || vm !== (only ?? vm)) continue;
        components.push([spaceKey(vm, place.disk), place.stripe, place.stripes, bytes]);
      }
    }
    return { components, images: this.#images.readings(only) };
  }
}

/** Sums the stripes of each object, with the largest replica of each. An object with a stripe that nobody has reported is left out. */
function objectBytes(reports: readonly Report[]): Map<string, number> {
  const stripesOf = new Map<string, number[]>();
  for (const { components } of reports) {
    for (const [key, stripe, stripes, bytes] of components) {
      const known = stripesOf.getOrInsertComputed(key, () =>
        Array.from({ length: stripes }, () => -1),
      );
      // While an object changes its layout, the hosts may have measured different ones.
      if (known.length === stripes) known[stripe] = Math.max(known[stripe] ?? 0, bytes);
    }
  }
  const objects = new Map<string, number>();
  for (const [key, stripes] of stripesOf) if (!stripes.includes(-1)) objects.set(key, sum(stripes));
  return objects;
}

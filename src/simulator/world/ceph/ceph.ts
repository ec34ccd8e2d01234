// The simulated Ceph cluster that hosts share: RADOS, the images of its pool, and Holdfast's key. Tests inject faults
// here and in `rados`. See docs/internals/simulator.md, "Ceph".

import { HoldfastError } from '../../../model/errors.ts';
import { type HostId, hostId } from '../../../model/ids.ts';
import { append } from '../../../model/primitives/multimap.ts';
import type { MonitorMap } from '../../../model/storage/monitors.ts';
import type { CephAccess, StorageDefinition } from '../../../model/storage/storage.ts';
import type { StorageProblem } from '../../../model/storage-problem.ts';
import type { ProbeResult, StorageCheck } from '../../../ports/disk-provider.ts';
import { scenarioCeph } from '../../../scenario/cluster.ts';
import { MachineClock, Process } from '../process.ts';
import type { SeededRandom } from '../random.ts';
import type { VirtualTime } from '../time.ts';
import { type CephClient, Image } from './image.ts';
import { groupCount, type PoolShape, Rados, secondPool } from './rados.ts';

export interface CephObserver {
  /** The client may read and write the image from now on. A daemon's client could have since it was opened. */
  imageUsed?(image: Image, client: CephClient, sinceMs: number): void;
  /** A write has taken effect. */
  imageWritten?(image: Image, client: CephClient): void;
  /** The monitors have put the client on the blocklist. */
  blocklisted?(client: CephClient): void;
  imageRemoved?(image: Image): void;
}

/** What `storage add` stores for this cluster. */
export const cephDefinition = {
  type: 'ceph',
  conf: '[global]\nmon_host = 10.0.2.1\n',
  pool: scenarioCeph.pool,
  user: 'holdfast',
  key: 'AQBob2xkZmFzdBAAdmlydHVhbC1jZXBoLWtleQ==',
  fsid: '00000000-0000-4000-8000-00000000cef0',
  createdAt: 0,
} as const satisfies StorageDefinition;

const foreignHost = hostId('elsewhere');
const allGroups = Array.from({ length: groupCount }, (_, group) => group);

const groupName = (group: number): string =>
  group < secondPool ? `1.${group.toString(16)}` : `2.${(group - secondPool).toString(16)}`;

export class VirtualCeph {
  readonly rados: Rados;
  readonly time: VirtualTime;
  readonly random: SeededRandom;
  readonly images = new Map<string, Image>();
  readonly observers: CephObserver[] = [];
  /** Each call of a provider, in order. */
  readonly calls: { readonly host: HostId; readonly call: string }[] = [];
  /** Guests that are connected carry on. New connections and the calls of providers are refused. */
  denied: StorageCheck['denied'] = [];
  /** The Ceph users that exist. All have the same key. */
  readonly users = new Set<string>([cephDefinition.user]);
  /** The RADOS namespaces that exist. They are only names: all have the same images. */
  readonly namespaces = new Set<string>();
  /** Hosts without librados. */
  readonly lacksLibrary = new Set<string>();
  /** By the name of a provider's method: how much later its requests reach Ceph. They time out and still arrive. */
  readonly delaysMs = new Map<string, number>();
  /** False: providers create images as release 0.7.0 did, without the feature `exclusive-lock`. Those of `addImage` have it. */
  createsWithLock = true;
  capacityBytes = 2 ** 40;
  readonly #clients = new Map<string, CephClient>();
  readonly #ids = new Map<Image, string>();
  readonly #foreign = new Map<string, CephClient[]>();
  readonly #hosts: HostId[] = [];

  constructor(time: VirtualTime, random: SeededRandom, shape: PoolShape = scenarioCeph) {
    this.time = time;
    this.random = random;
    this.rados = new Rados(time, random, shape);
  }

  addImage(name: string, sizeBytes: number): Image {
    const image = new Image(name, sizeBytes);
    this.images.set(name, image);
    return image;
  }

  /** Moves the data of all present images to the second pool, or gives them a parent there. Data never moves back: a write
   * that waits for that pool would then belong to no image, which cannot happen in Ceph. */
  useSecondPool(use: 'data' | 'parent'): void {
    for (const image of this.images.values())
      if (image.inSecondPool !== 'data') image.inSecondPool = use;
    this.rados.changedAtMs = this.time.now();
  }

  get monitors(): MonitorMap {
    const epoch = this.rados.monitorEpoch;
    return { epoch, monHost: `10.0.${epoch + 1}.1` };
  }

  /** Whether a new client with this configuration finds the monitors. */
  namesMonitors({ conf }: CephAccess): boolean {
    const epoch = Number(/^mon_host = 10\.0\.(\d+)\./m.exec(conf)?.[1] ?? 2) - 1;
    return this.rados.oldestMonitors === 1 || epoch >= this.rados.oldestMonitors;
  }

  image(name: string): Image {
    const image = this.images.get(name);
    if (image === undefined) throw new HoldfastError('unknown-object', `there is no image ${name}`);
    return image;
  }

  idOf(image: Image): string {
    const id = this.#ids.get(image) ?? (this.#ids.size + 1).toString(16);
    this.#ids.set(image, id);
    return id;
  }

  /** Counts the hosts from 0, in the order of their first clients. */
  numberOf(host: HostId): number {
    if (!this.#hosts.includes(host)) this.#hosts.push(host);
    return this.#hosts.indexOf(host);
  }

  newClient(host: HostId, process: Process, guest: CephClient['guest']): CephClient {
    const address = `10.0.2.${101 + this.numberOf(host)}:0/${this.#clients.size + 1}`;
    const client = { address, host, process, guest };
    this.#clients.set(address, client);
    return client;
  }

  /** A client outside the cluster opens the image for writing, as another hypervisor would. It sends no write, because Ceph
   * shows no difference, and the guest's checks of its data would fail. */
  openForeign(name: string, user = name): CephClient {
    const process = new Process(this.time, new MachineClock(this.time, 0));
    const client = this.newClient(foreignHost, process, null);
    this.image(name).watches.set(client, { heardMs: Number.POSITIVE_INFINITY, writesInFlight: 0 });
    append(this.#foreign, user, client);
    return client;
  }

  /** Closes the clients that `openForeign` has made for this `user`. */
  closeForeign(user: string): void {
    for (const client of this.#foreign.get(user) ?? []) {
      for (const image of this.images.values()) image.evict(client);
    }
    this.#foreign.delete(user);
  }

  watchers(image: Image): CephClient[] {
    return image
      .watchers(this.time.now())
      .filter(({ address }) => !this.rados.isBlocklisted(address));
  }

  /** Blocklists the addresses, and calls back when the OSDs of the images know it and the clients' locks are broken. */
  fence(
    addresses: readonly string[],
    images: readonly Image[],
    forMs: number,
    done: () => void,
  ): void {
    const { rados } = this;
    const epoch = rados.blocklist(addresses, forMs);
    const clients = addresses.flatMap((address) => this.#clients.get(address) ?? []);
    for (const client of clients) for (const one of this.observers) one.blocklisted?.(client);
    const groups = images.flatMap((image) => image.groups());
    // A fence carries the osdmap to every group of the storage's pool.
    const isKnown = () =>
      rados.haveMap(groups, epoch) &&
      groups.every((one) => rados.isActive(one)) &&
      rados.silentGroups.every((one) => one >= secondPool);
    rados.when(isKnown, () => {
      for (const image of images) for (const client of clients) image.evict(client);
      done();
    });
  }

  /** Why the host cannot connect now; null: it can. A client that `wasConnected` has followed the monitors. */
  connectProblem(
    host: string,
    access: CephAccess | null = null,
    wasConnected = false,
  ): StorageProblem | null {
    const { pool, key, fsid } = cephDefinition;
    if (this.lacksLibrary.has(host)) {
      return { kind: 'missing-package', detail: 'librbd is not installed', package: 'librbd1' };
    }
    const findsMonitors = wasConnected || access === null || this.namesMonitors(access);
    if (!findsMonitors || !this.rados.reachesMonitors(host)) {
      return { kind: 'no-monitors', detail: 'no monitor answers' };
    }
    if ((access?.fsid ?? fsid) !== fsid) {
      return { kind: 'bad-config', detail: 'the monitors belong to another cluster' };
    }
    if (
      this.rados.isKeyRevoked ||
      (access !== null && (!this.users.has(access.user) || access.key() !== key))
    ) {
      return { kind: 'denied', detail: 'the monitors reject the key' };
    }
    if (access?.namespace !== undefined && !this.namespaces.has(access.namespace)) {
      return { kind: 'no-namespace', detail: `there is no namespace ${access.namespace}` };
    }
    if (access === null || access.pool === pool) return null;
    return { kind: 'no-pool', detail: `there is no pool ${access.pool}` };
  }

  /** Whether the pool that takes the image's writes is full. */
  isFullFor({ inSecondPool }: Image): boolean {
    return this.rados.isAnyFull([inSecondPool === 'data' ? secondPool : 0]);
  }

  /** What these silent placement groups, and a full second pool, mean for the images. */
  hiddenProblem(groups: readonly number[], images: readonly string[]): ProbeResult {
    const own = groups.filter((group) => group < secondPool);
    const affected = images.filter((name) => this.images.get(name)?.inSecondPool != null);
    const found = own.length > 0 || affected.length === 0 ? own : groups;
    if (found.length === 0) return this.#fullSecondPool(images);
    const detail = 'placement groups do not answer';
    const problem = {
      kind: 'unresponsive',
      detail,
      placementGroups: found.map(groupName),
    } as const;
    if (own.length > 0) return { problem, unaffected: [] };
    return { problem: { ...problem, pool: 'second' }, unaffected: [], affected };
  }

  #fullSecondPool(images: readonly string[]): ProbeResult {
    const affected = images.filter((name) => this.images.get(name)?.inSecondPool === 'data');
    if (affected.length === 0 || !this.rados.isAnyFull([secondPool]))
      return { problem: null, unaffected: [] };
    const problem = { kind: 'full', detail: 'pool second is full', pool: 'second' } as const;
    return { problem, unaffected: [], affected };
  }

  /** Whether every placement group would answer the host. */
  osdsAnswer(host: string): boolean {
    const { rados } = this;
    const isSilent = rados.silentOsds(host).length > 0 || rados.silentGroups.length > 0;
    return !isSilent && allGroups.every((group) => rados.isActive(group));
  }

  /** Whether the host could start a guest with these images now. */
  serves(host: string, images: readonly string[]): boolean {
    const groups = images.flatMap((name) => this.images.get(name)?.groups() ?? []);
    const failed = this.problem(host)?.groups ?? [];
    const { problem } = this.hiddenProblem(this.rados.silentGroups, images);
    return problem === null && !groups.some((group) => failed.includes(group));
  }

  /** Why the host cannot use the whole pool now, apart from `hiddenProblem`; null: it can. `groups`: the affected placement groups. */
  problem(
    host: string,
    access: CephAccess | null = null,
    wasConnected = false,
  ): { readonly problem: StorageProblem; readonly groups: readonly number[] } | null {
    const { rados } = this;
    const refusal = this.connectProblem(host, access, wasConnected);
    if (refusal !== null) return { problem: refusal, groups: allGroups };
    if (rados.isFull) {
      return { problem: { kind: 'full', detail: 'the pool is full' }, groups: allGroups };
    }
    const silent = rados.silentOsds(host);
    const inactive = allGroups.filter((group) => !rados.isActive(group));
    const groups = allGroups.filter(
      (group) => inactive.includes(group) || rados.acting(group).some((id) => silent.includes(id)),
    );
    if (groups.length === 0) return null;
    const named = (some: readonly number[]) => some.map(groupName);
    const problem: StorageProblem =
      inactive.length > 0
        ? {
            kind: 'inactive',
            detail: 'placement groups are inactive',
            placementGroups: named(inactive),
            osds: rados.downOsds,
          }
        : {
            kind: 'unresponsive',
            detail: 'OSDs do not answer',
            placementGroups: named(groups),
            osds: silent,
          };
    return { problem, groups };
  }
}

// Records what the path of a disk names, and checks it on each host that is to use the disk
// (docs/internals/protocols/disk-identity.md).

import { aboutVm, HoldfastError } from '../model/errors.ts';
import { excludesHost } from '../model/ha/affinity.ts';
import type { HostId, VmId } from '../model/ids.ts';
import { textHash } from '../model/primitives/text-hash.ts';
import { type PathDisk, unusableText } from '../model/vm/path-disk.ts';
import { accepts, type PathIdentity } from '../model/vm/path-identity.ts';
import { type DiskSpec, isPathDisk, userOfPath, type VmSpec } from '../model/vm/vm.ts';
import { type Message, type TypedPeer, typedPeer } from '../peer/typed-peer.ts';
import { type RunnerContext, viewOf } from './context.ts';

interface PathMessages {
  /** Null: the host cannot use the path. */
  'runner.pathIdentity': Message<{ readonly path: string }, PathIdentity | null>;
}

type Placed = Pick<VmSpec, 'name' | 'affinity'>;
/** What a path names on a host that has answered. */
type Sighting = { readonly host: HostId; readonly identity: PathIdentity | null };

/** Longer than a host waits for its storage. */
const answerTimeoutMs = 8000;

const unreadableText = 'its identity cannot be read';
export const otherDiskText = 'it names another file or device than the VM has used';

/** Why this host must not open a disk that has an identity; null if it may. */
export async function identityProblem(
  guests: RunnerContext['guests'],
  disk: PathDisk,
): Promise<string | null> {
  if (disk.identity === undefined) return null;
  const found = await guests.pathIdentity(disk.path);
  if (found === null) return (await guests.pathProblem(disk.path)) ?? unreadableText;
  return accepts(disk, found) ? null : otherDiskText;
}

export class PathIdentities {
  readonly #context: RunnerContext;
  readonly #peer: TypedPeer<PathMessages>;

  constructor(context: RunnerContext) {
    this.#context = context;
    this.#peer = typedPeer<PathMessages>(context.peer);
    this.#peer.serve('runner.pathIdentity', ({ path }) => context.guests.pathIdentity(path));
  }

  /** Returns a new disk with the identity that its path has on the hosts where the VM may run, if any of them has the
   * path. Throws if they disagree. */
  async identified(spec: Placed, disk: PathDisk): Promise<PathDisk> {
    if (!this.#context.upgrade.has('pathIdentity')) return disk;
    const sightings = await this.#ask(this.#hostsFor(spec), disk);
    const identity = agreedIdentity(spec, disk, sightings);
    return identity === null ? disk : { ...disk, identity };
  }

  /** Throws `path-unusable` unless the path names the VM's disk on this host. */
  async assertOwn(vm: VmId, spec: Placed, disk: PathDisk): Promise<void> {
    const { self, guests, storage, upgrade } = this.#context;
    if (!upgrade.has('pathIdentity') && disk.identity === undefined) return;
    const refusal = (why: string) => unusableText(spec.name, disk, self, why);
    const found = await guests.pathIdentity(disk.path);
    if (found === null) throw new HoldfastError('path-unusable', refusal(unreadableText));
    if (disk.identity === undefined) {
      const others = await this.#ask(this.#othersFor(spec), disk);
      agreedIdentity(spec, disk, [{ host: self, identity: found }, ...others]);
      const vms = storage.vms().filter((one) => one.vm !== vm);
      const user = userOfPath({ ...disk, identity: found }, vms);
      if (user !== undefined)
        throw new HoldfastError('path-unusable', refusal(`it is a disk of VM ${user.name}`));
    }
    if (accepts(await this.record(vm, disk, found), found)) return;
    const hint = `Check the mounts and devices of ${self}. If you have replaced the disk, run \`holdfast disk set ${spec.name}/${disk.name} --replaced\`.`;
    throw new HoldfastError('path-unusable', refusal(otherDiskText), { hint });
  }

  /** Gives a disk that has no identity this one. Returns the disk as the VM's record has it then. */
  async record(vm: VmId, disk: PathDisk, identity: PathIdentity): Promise<PathDisk> {
    const { storage, upgrade } = this.#context;
    if (disk.identity !== undefined || !upgrade.has('pathIdentity')) return disk;
    const isIt = (one: DiskSpec): one is PathDisk =>
      isPathDisk(one) && one.name === disk.name && one.path === disk.path;
    const edit = (spec: VmSpec): VmSpec => ({
      ...spec,
      disks: spec.disks.map((one) =>
        isIt(one) ? { ...one, identity: one.identity ?? identity } : one,
      ),
    });
    await storage.changeSpec(vm, edit, undefined, 'operation');
    return viewOf(this.#context, vm).spec.disks.find(isIt) ?? disk;
  }

  /** Whether the other hosts where the VM may run have answered, and none of them has the disk. */
  async isUnshared(spec: Placed, disk: PathDisk): Promise<boolean> {
    if (disk.identity === undefined) return false;
    const hosts = this.#othersFor(spec);
    // Usually any host has it. The path chooses the first one, so that no host answers for the whole cluster.
    const first = (textHash(disk.path) >>> 0) % hosts.length;
    for (const some of [hosts.slice(first, first + 1), hosts.toSpliced(first, 1)]) {
      const sightings = await this.#ask(some, disk);
      const hasIt = sightings.some(({ identity }) => identity !== null && accepts(disk, identity));
      if (hasIt || sightings.length < some.length) return false;
    }
    return hosts.length > 0;
  }

  #hostsFor({ affinity }: Placed): HostId[] {
    const sites = this.#context.hostSites();
    return sites.fullHosts().filter((host) => !excludesHost(affinity, host, sites.siteOf(host)));
  }

  #othersFor(spec: Placed): HostId[] {
    return this.#hostsFor(spec).filter((host) => host !== this.#context.self);
  }

  async #ask(hosts: readonly HostId[], { path }: PathDisk): Promise<Sighting[]> {
    const { self, guests } = this.#context;
    const sightings = await Promise.allSettled(
      hosts.map(async (host) => ({
        host,
        identity: await (host === self
          ? guests.pathIdentity(path)
          : this.#peer.ask(host, 'runner.pathIdentity', { path }, answerTimeoutMs)),
      })),
    );
    return sightings.flatMap((one) => (one.status === 'fulfilled' ? one.value : []));
  }
}

/** The identity that the hosts see; null if none has the path. Throws if two of them see different disks. */
function agreedIdentity(
  { name }: Placed,
  disk: PathDisk,
  sightings: readonly Sighting[],
): PathIdentity | null {
  const [first, ...others] = sightings.flatMap(({ host, identity }) =>
    identity === null ? [] : { host, identity },
  );
  if (first === undefined) return null;
  const { identity } = first;
  const other = others.find((one) => !accepts({ ...disk, identity }, one.identity));
  if (other === undefined) return identity;
  const text = `${disk.path} names one disk on ${first.host}, and another on ${other.host}`;
  const hint =
    'Put the disk on storage that all hosts share, and mount that on each. For a disk of one host, give the VM a required affinity to that host.';
  throw new HoldfastError('path-unusable', aboutVm(name, text), { hint });
}

// Records what the path of a disk names, and checks it on each host that is to use the disk
// (docs/internals/protocols/disk-identity.md).

import { aboutVm, HoldfastError } from '../model/errors.ts';
import { action, advise, type Hint, option } from '../model/facts/action.ts';
import { excludesHost } from '../model/ha/affinity.ts';
import type { HostId, VmId } from '../model/ids.ts';
import { textHash } from '../model/primitives/text-hash.ts';
import { namesText } from '../model/text/names-text.ts';
import { type PathDisk, unusableText } from '../model/vm/path-disk.ts';
import {
  accepts,
  isKernelNameOnly,
  needsStableName,
  type PathIdentity,
} from '../model/vm/path-identity.ts';
import { type DiskSpec, isPathDisk, userOfPath, type VmSpec } from '../model/vm/vm.ts';
import { type Message, type TypedPeer, typedPeer } from '../peer/typed-peer.ts';
import { type RunnerContext, viewOf } from './context.ts';

interface PathMessages {
  /** Null: the host cannot use the path. */
  'runner.pathIdentity': Message<{ readonly path: string }, PathIdentity | null>;
  /** Why the host cannot use the path; null if it can. */
  'runner.pathProblem': Message<{ readonly path: string }, string | null>;
}

type Placed = Pick<VmSpec, 'name' | 'affinity'>;
/** What a path names on a host that has answered. */
type Sighting = { readonly host: HostId; readonly identity: PathIdentity | null };

/** A host on which the VM cannot start because of a disk. */
export type PathRefusal = Sighting & { readonly disk: PathDisk; readonly why: string };

/** Longer than a host waits for its storage. */
const answerTimeoutMs = 8000;

const unreadableText = 'its identity cannot be read';
const shareHint =
  'Put the disk on storage that all hosts share, and mount that on each. For a disk of one host, give the VM a required affinity to that host.';
export const otherDiskText = 'it names another file or device than the VM has used';
const unstableText = 'a reboot can give that name to another device, and nothing shows whose it is';

export function pathHint(vm: string, host: HostId): Hint {
  const why = action('GET /v1/vms/:vm/why', { vm });
  return advise`Check the mounts and devices of ${host}. ${why} says whether another host has the disk.`;
}

/** Whether only an admin can tell that `found` is the disk, because its name may have changed hands. */
function isInDoubt(disk: PathDisk, found: PathIdentity): boolean {
  if (disk.identity === undefined) return needsStableName(disk) || isKernelNameOnly(found);
  return needsStableName(disk) && !accepts(disk, found);
}

/** Why `found` must not be taken for the disk; null if it may. */
function mismatch(disk: PathDisk, found: PathIdentity): string | null {
  if (isInDoubt(disk, found)) return unstableText;
  return accepts(disk, found) ? null : otherDiskText;
}

/** Why this host must not open a disk; null if it may. */
export async function identityProblem(
  { guests, upgrade }: RunnerContext,
  disk: PathDisk,
): Promise<string | null> {
  if (!upgrade.has('pathIdentity') && disk.identity === undefined) return null;
  const found = await guests.pathIdentity(disk.path);
  if (found === null) return (await guests.pathProblem(disk.path)) ?? unreadableText;
  return mismatch(disk, found);
}

export class PathIdentities {
  readonly #context: RunnerContext;
  readonly #peer: TypedPeer<PathMessages>;

  constructor(context: RunnerContext) {
    this.#context = context;
    this.#peer = typedPeer<PathMessages>(context.peer);
    this.#peer.serve('runner.pathIdentity', ({ path }) => context.guests.pathIdentity(path));
    this.#peer.serve('runner.pathProblem', ({ path }) => context.guests.pathProblem(path));
  }

  /** Returns a new disk with the identity that its path has on the hosts where the VM may run, if any of them has the
   * path. Throws if they disagree, or if the name may come to mean another device. */
  async identified(spec: Placed, disk: PathDisk): Promise<PathDisk> {
    if (!this.#context.upgrade.has('pathIdentity')) return disk;
    const sightings = await this.#ask(this.#hostsFor(spec), disk);
    const identity = agreedIdentity(spec, disk, sightings);
    assertStable(spec, disk, identity);
    return identity === null ? disk : { ...disk, identity };
  }

  /** Returns the disk with another path. Throws unless that names the same file or device, as far as that is known. */
  async renamed(spec: Placed, disk: PathDisk, path: string): Promise<PathDisk> {
    const { identity: _, ...moved } = { ...disk, path };
    const { identity } = await this.identified(spec, moved);
    if (identity === undefined) throw absent(spec, path);
    if (needsStableName(disk)) return { ...moved, identity };
    if (accepts(disk, identity)) return { ...moved, identity: disk.identity ?? identity };
    const text = `${path} names another file or device than its ${disk.name}`;
    const hint = advise`Check the path. Add ${option('replaced', '`--replaced`')} only if the VM is to give up its present data.`;
    throw new HoldfastError('conflict', aboutVm(spec.name, text), { hint });
  }

  /** Returns the disk with the identity that `path` has now. Throws unless all hosts where the VM may run have answered and
   * agree, because a host with a stale copy below an empty mount point also sees a replaced disk. */
  async replaced(spec: Placed, disk: PathDisk, path: string): Promise<PathDisk> {
    const { identity: _, ...next } = { ...disk, path };
    const hosts = this.#hostsFor(spec);
    const sightings = await this.#ask(hosts, next);
    const silent = hosts.filter((host) => !sightings.some((one) => one.host === host));
    if (silent.length > 0) {
      const text = `no answer from ${namesText(silent)}, where ${disk.path} may still name its ${disk.name}`;
      const hint = `Bring ${namesText(silent)} back, or remove a host that is gone for good.`;
      throw new HoldfastError('conflict', aboutVm(spec.name, text), { hint });
    }
    const identity = agreedIdentity(spec, next, sightings);
    if (identity === null) throw absent(spec, path);
    assertStable(spec, next, identity);
    const [only, second] = sightings.filter((one) => one.identity !== null);
    if (hosts.length === 1 || second !== undefined) return { ...next, identity };
    const text = `only ${only?.host} has ${path}, so that may be a local copy`;
    throw new HoldfastError('path-unusable', aboutVm(spec.name, text), { hint: shareHint });
  }

  /** Those of the hosts that have answered that they lack one of the disks, or have another disk at its path. */
  async refusals(disks: readonly PathDisk[], hosts: readonly HostId[]): Promise<PathRefusal[]> {
    const { self, guests, upgrade } = this.#context;
    if (!upgrade.has('pathIdentity')) return [];
    const refusalOf = async (disk: PathDisk, one: Sighting): Promise<PathRefusal[]> => {
      const { host, identity } = one;
      if (identity !== null) {
        const why = mismatch(disk, identity);
        return why === null ? [] : [{ ...one, disk, why }];
      }
      const { path } = disk;
      const problem = await (host === self
        ? guests.pathProblem(path)
        : this.#peer.ask(host, 'runner.pathProblem', { path }, answerTimeoutMs)
      ).catch(() => null);
      return [{ ...one, disk, why: problem ?? unreadableText }];
    };
    const ofDisks = disks.map(async (disk) => {
      const sightings = await this.#ask(hosts, disk);
      return Promise.all(sightings.map((one) => refusalOf(disk, one)));
    });
    return (await Promise.all(ofDisks)).flat(2);
  }

  /** Throws `path-unusable` unless the path names the VM's disk on this host. */
  async assertOwn(vm: VmId, spec: Placed, disk: PathDisk): Promise<void> {
    const { self, guests, storage, upgrade } = this.#context;
    if (!upgrade.has('pathIdentity') && disk.identity === undefined) return;
    const refusal = (why: string) => unusableText(spec.name, disk, self, why);
    const found = await guests.pathIdentity(disk.path);
    const hint = pathHint(spec.name, self);
    if (found === null) {
      const problem = (await guests.pathProblem(disk.path)) ?? unreadableText;
      throw new HoldfastError('path-unusable', refusal(problem), { hint });
    }
    if (isInDoubt(disk, found)) {
      const set = `holdfast disk set ${spec.name}/${disk.name} --path PATH`;
      throw new HoldfastError('path-unusable', refusal(unstableText), {
        hint: `Find the VM's device, and give the stopped VM a stable name of it, such as one in /dev/disk/by-id or /dev/disk/by-path: \`${set}\`.`,
      });
    }
    if (disk.identity === undefined) {
      const others = await this.#ask(this.#othersFor(spec), disk);
      agreedIdentity(spec, disk, [{ host: self, identity: found }, ...others]);
      const vms = storage.vms().filter((one) => one.vm !== vm);
      const user = userOfPath({ ...disk, identity: found }, vms);
      if (user !== undefined)
        throw new HoldfastError('path-unusable', refusal(`it is a disk of VM ${user.name}`));
    }
    if (accepts(await this.record(vm, disk, found), found)) return;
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
  throw new HoldfastError('path-unusable', aboutVm(name, text), { hint: shareHint });
}

function assertStable({ name }: Placed, { path }: PathDisk, identity: PathIdentity | null): void {
  const isUnseenDevice = identity === null && needsStableName({ path });
  if (!isUnseenDevice && !isKernelNameOnly(identity ?? [])) return;
  const lack = isUnseenDevice ? 'is on no host' : 'has no id, such as a WWID or a serial number';
  const text = `${path} ${lack}, and that name may mean another device after a reboot`;
  const hint =
    'Give the device a serial number, or use a stable name, such as one in /dev/disk/by-id or /dev/disk/by-path.';
  throw new HoldfastError('path-unusable', aboutVm(name, text), { hint });
}

function absent({ name }: Placed, path: string): HoldfastError {
  const text = `no host where it may run can open ${path}`;
  return new HoldfastError('path-unusable', aboutVm(name, text), {
    hint: 'Check the path and the mounts.',
  });
}

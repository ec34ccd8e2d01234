// Who may write to a VM's disks at paths. A new holder of the VM's lock needs a proof for each writer that the record
// lists, and lists its own guest before that opens a disk. See docs/internals/protocols/shared-disks.md.

import { aboutVm, HoldfastError } from '../model/errors.ts';
import type { Epoch, HostId, VmId } from '../model/ids.ts';
import {
  confirmOffHint,
  endangeredBy,
  isSameWriter,
  type PathWriter,
  pathWritersKey,
  unlockedDisks,
  unproven,
  type WriterObstacle,
  writerText,
} from '../model/storage/path-writers.ts';
import type { PathDisk } from '../model/vm/path-disk.ts';
import { pathDisks, runnerService, type VmSpec } from '../model/vm/vm.ts';
import { AnyNetwork } from '../peer/any-network.ts';
import type { Message } from '../peer/typed-peer.ts';
import { pause, settlesWithin } from '../ports/clock.ts';
import type { Guest, PathLock } from '../ports/guests.ts';
import {
  allPathWriters,
  editPathWriters,
  pathWritersOf,
} from '../storage/api/path-writer-lists.ts';
import type { LockOptions, VmView } from '../storage/api/storage.ts';
import type { RunnerContext } from './context.ts';
import type { LocalVm, LocalVms } from './local-vms.ts';

/** `ending`: it was killed, and its host's kernel may still have writes of it. */
type WriterState = 'ended' | 'ending' | 'alive';

interface WriterMessages {
  /** Asks a writer's host about it. `takenAt`: the sender has taken the VM's lock at this epoch, so the guest must end. */
  'runner.pathWriter': Message<
    { readonly vm: VmId; readonly writer: PathWriter; readonly takenAt?: Epoch },
    WriterState
  >;
  /** For a VM whose list is lost: whether the receiver may have a guest of it, or a request of one. */
  'runner.mayWrite': Message<{ readonly vm: VmId }, boolean>;
}

const askTimeoutMs = 2000;
/** How long a host that is told to end its guest waits for the process. */
const endWaitMs = 5000;
const endPollMs = 50;
const readWaitMs = askTimeoutMs / 2;
const tidyIntervalMs = 1000;

/** What a guest that is listed needs for its launch. */
export interface PathGrant {
  readonly locklessDisks: readonly string[];
  /** Set if the list relies on NFS 4 locks. Then the guest may begin only after this has resolved. */
  readonly confirm?: (guest: Guest) => Promise<void>;
}

export class PathFence {
  /** Kills a paused guest whose VM's lock was taken at this epoch. */
  onSuperseded: (vm: VmId, epoch: Epoch) => void = () => {};
  readonly #context: RunnerContext;
  readonly #vms: LocalVms;
  readonly #network: AnyNetwork<WriterMessages>;
  /** Until then the table lacks the guests of an earlier daemon. */
  #hasAdopted = false;
  /** The epochs of listed guests that are known to have left no write behind. */
  readonly #drained = new Map<VmId, Epoch>();

  constructor(context: RunnerContext, vms: LocalVms) {
    this.#context = context;
    this.#vms = vms;
    this.#network = new AnyNetwork(context.peers);
    this.#network.serve('runner.pathWriter', async ({ vm, writer, takenAt }) => {
      if (takenAt !== undefined) await this.#end(vm, writer, takenAt);
      return this.#stateHere(vm, writer);
    });
    this.#network.serve('runner.mayWrite', ({ vm }) => this.#mayWriteHere(vm));
  }

  async mayWriteOn(host: HostId, vm: VmId): Promise<boolean> {
    if (host === this.#context.self) return this.#mayWriteHere(vm);
    return this.#network
      .askOnAll(host, 'runner.mayWrite', { vm }, askTimeoutMs + endWaitMs)
      .catch(() => true);
  }

  async #mayWriteHere(vm: VmId): Promise<boolean> {
    const entry = this.#vms.get(vm);
    const hasGuest = entry?.life.is('starting') || (entry?.guest?.state ?? 'exited') !== 'exited';
    if (!this.#hasAdopted || hasGuest || this.#vms.isIncoming(vm)) return true;
    if (entry !== undefined) this.#noteEnd(entry);
    const own = pathWritersOf(this.#context.storage, vm).filter((it) => this.#isOwn(it));
    return (await Promise.all(own.map((it) => this.#isDrained(vm, it)))).includes(false);
  }

  /** Why a start on this host would find no proof now; null if one is in sight. It takes no lock, and ends no guest. */
  async obstacle({ vm, spec }: Pick<VmView, 'vm' | 'spec'>): Promise<WriterObstacle | null> {
    const listed = unproven(pathWritersOf(this.#context.storage, vm), spec);
    const states = await Promise.all(listed.map((writer) => this.#state(vm, writer)));
    const left = listed.filter((_, index) => states[index] === 'ending');
    return left.length === 0 ? null : this.#lockObstacle(left, spec, await this.#locks(spec));
  }

  /** Keeps a start without a proof from taking the lock, which would end a paused guest for nothing. */
  assertProofInSight(view: VmView): Promise<void> | undefined {
    const { storage } = this.#context;
    if (unproven(pathWritersOf(storage, view.vm), view.spec).length === 0) return undefined;
    return this.obstacle(view).then(async (obstacle) => {
      // A lease that is live is the better reason to refuse.
      if (obstacle === null || (await storage.lockStatus(view.vm)).remainingMs > 0) return;
      throw refusal(view.name, obstacle);
    });
  }

  /** Call it under the lock, before the launch. Rejects with `storage-unavailable` if a proof is missing. */
  async grant({ vm, name, epoch }: LocalVm, spec: VmSpec): Promise<PathGrant> {
    const listed = pathWritersOf(this.#context.storage, vm);
    const needed = unproven(listed, spec);
    const states = await Promise.all(needed.map((writer) => this.#state(vm, writer, epoch)));
    const left = needed.filter((_, index) => states[index] !== 'ended');
    const locks = await this.#locks(spec);
    const obstacle = this.#lockObstacle(left, spec, locks);
    if (obstacle !== null) throw refusal(name, obstacle);

    const stale = staleLocks(listed, locks);
    const kept = [...left, ...listed.filter((it) => it.isOff && it.disks.some(isIn(stale)))];
    const locked = [...locks].flatMap(([disk, { fences }]) => (fences ? [disk] : []));
    const own = this.#writer(epoch, spec, locked);
    const dropped = without(listed, kept);
    await this.#edit(vm, epoch, (all) => {
      // A writer that this host has not seen has no proof.
      const [unseen] = unproven(without(all, [...listed, own]), spec);
      if (unseen !== undefined) throw refusal(name, obstacleOf([unseen], spec));
      return [...without(all, [...dropped, own]), own];
    });

    const confirm = async ({ fencedDisks = [] }: Guest): Promise<void> => {
      const open = left.flatMap((writer) => endangeredBy(writer, spec));
      const lacking = open.find((disk) => !fencedDisks.includes(disk.name));
      if (lacking !== undefined) throw refusal(name, this.#withoutLock(left, lacking.path));
      const real = this.#writer(epoch, spec, fencedDisks);
      await this.#edit(vm, epoch, (all) => [...without(all, [...left, own]), real]);
    };
    return { locklessDisks: locklessDisks(spec, stale), ...(locked.length > 0 && { confirm }) };
  }

  /** The list for the change that transfers the lock to an incoming guest. The source has drained its requests by then. */
  afterTransfer(guest: Guest, spec: VmSpec): LockOptions['set'] {
    if (pathDisks(spec.disks).length === 0) return undefined;
    const off = pathWritersOf(this.#context.storage, guest.vm).filter(({ isOff }) => isOff);
    const own = this.#writer((guest.epoch + 1) as Epoch, spec, guest.fencedDisks ?? []);
    return { service: runnerService, key: pathWritersKey, value: [...off, own] };
  }

  /** Call it before a running guest opens a file or device, as a new disk or as the target of a move. */
  async addDisk(entry: LocalVm, disk: Pick<PathDisk, 'name' | 'path' | 'unfenced'>): Promise<void> {
    const { name, path, unfenced } = disk;
    const mayLock = entry.guest?.fencedDisks !== undefined && !unfenced;
    const fences = mayLock && (await this.#context.guests.pathLock(path)).fences;
    const others = (names: readonly string[]) => names.filter((one) => one !== name);
    await this.#edit(entry.vm, entry.epoch, (all) => {
      const fresh = this.#writerOf(entry);
      const { disks, locked } = all.find((writer) => isSameWriter(writer, fresh)) ?? {
        ...fresh,
        disks: others(fresh.disks),
      };
      // In a move the guest goes on writing to the source.
      const isLocked = fences && (locked.includes(name) || !disks.includes(name));
      const own = {
        ...fresh,
        disks: [...others(disks), name],
        locked: [...others(locked), ...(isLocked ? [name] : [])],
      };
      return [...without(all, [own]), own];
    });
  }

  /** Call it when the guest's process is gone. Never rejects: the job repeats it. Null: the guest is not listed. */
  ended(entry: LocalVm): Promise<void> | null {
    const { vm, epoch } = entry;
    this.#noteEnd(entry);
    const listed = pathWritersOf(this.#context.storage, vm);
    const own = listed.filter((writer) => this.#isOwn(writer) && writer.epoch === epoch);
    return own.length === 0 ? null : this.#dropDrained(vm, own).catch(() => undefined);
  }

  /** Call it once the guests of an earlier daemon are in the table. From then on this host's entries follow its guests. */
  adopted(): void {
    const { storage, jobs } = this.#context;
    this.#hasAdopted = true;
    const wake = jobs.addEach('path-writers', (vm: VmId) => ({
      vm,
      intervalMs: tidyIntervalMs,
      mayFail: true,
      maxBackoffMs: 5 * tidyIntervalMs,
      run: async () => {
        await this.#tidy(vm);
        return this.#isTidy(vm) ? 'idle' : undefined;
      },
    }));
    const review = (vms: Iterable<VmId>): void => {
      for (const vm of vms) {
        if (!pathWritersOf(storage, vm).some((it) => this.#isOwn(it))) this.#drained.delete(vm);
        if (!this.#isTidy(vm)) wake(vm);
      }
    };
    const own = new Set(allPathWriters(storage).map(({ vm }) => vm));
    storage.watchMetadata(runnerService, review);
    this.#vms.onRemoved = (entry) => {
      this.#noteEnd(entry);
      review([entry.vm]);
    };
    this.review = review;
    review(own);
  }

  /** Has the entries of this host compared with its guests. */
  review: (vms: Iterable<VmId>) => void = () => {};

  #noteEnd({ vm, epoch, guest, wasDrained }: LocalVm): void {
    const isListed = pathWritersOf(this.#context.storage, vm).some(
      (writer) => this.#isOwn(writer) && writer.epoch === epoch,
    );
    if (isListed && wasDrained && guest?.isDrained !== false) this.#drained.set(vm, epoch);
  }

  #isTidy(vm: VmId): boolean {
    const listed = pathWritersOf(this.#context.storage, vm);
    return !listed.some((it) => this.#isGone(vm, it)) && this.#unlisted(vm, listed) === null;
  }

  async #tidy(vm: VmId): Promise<void> {
    const gone = pathWritersOf(this.#context.storage, vm).filter((it) => this.#isGone(vm, it));
    await this.#dropDrained(vm, gone);
    const entry = this.#unlisted(vm, pathWritersOf(this.#context.storage, vm));
    if (entry === null) return;
    const own = this.#writerOf(entry);
    await this.#edit(vm, entry.epoch, (all) =>
      this.#unlisted(vm, all) === entry ? [...without(all, [own]), own] : all,
    );
  }

  /** A guest that an older release has started, or whose host was wrongly confirmed as off. */
  #unlisted(vm: VmId, listed: readonly PathWriter[]): LocalVm | null {
    const entry = this.#vms.get(vm);
    if (entry === undefined || entry.isLost || !entry.life.is('running', 'paused')) return null;
    const own = this.#writerOf(entry);
    const isListed = listed.some((writer) => isSameWriter(writer, own) && !writer.isOff);
    return isListed || own.disks.length === 0 ? null : entry;
  }

  async #dropDrained(vm: VmId, gone: readonly PathWriter[]): Promise<void> {
    const areDrained = await Promise.all(gone.map((writer) => this.#isDrained(vm, writer)));
    const ended = gone.filter((_, index) => areDrained[index]);
    await editPathWriters(this.#context, vm, (all) => without(all, ended));
  }

  /** For a writer whose process is gone. Unless its holder has waited for its writes to NFS, a read of each file must. */
  async #isDrained(vm: VmId, writer: PathWriter): Promise<boolean> {
    if (this.#drained.get(vm) === writer.epoch) return true;
    const { storage, guests } = this.#context;
    const disks = endangeredBy(writer, storage.vm(vm)?.spec ?? { disks: [] }).filter(mayBeOnNfs);
    for (const { path } of disks) if (!(await guests.isPathDrained(path))) return false;
    return true;
  }

  /** Only this installation can tell. A VM has one entry in the table, which stays until its process is gone. */
  #isGone(vm: VmId, writer: PathWriter): boolean {
    if (!this.#hasAdopted || !this.#isOwn(writer)) return false;
    const lock = this.#context.storage.vm(vm)?.lock;
    // The record lists an incoming guest a moment before the table does.
    const isIncoming = this.#vms.isIncoming(vm) && lock?.epoch === writer.epoch;
    return !isIncoming && this.#vms.get(vm)?.epoch !== writer.epoch;
  }

  async #stateHere(vm: VmId, writer: PathWriter): Promise<WriterState> {
    if (this.#isGone(vm, writer)) {
      const read = this.#isDrained(vm, writer);
      const hasReturned = await settlesWithin(this.#context.clock, readWaitMs, read);
      return hasReturned && (await read) ? 'ended' : 'ending';
    }
    const entry = this.#isOwn(writer) ? this.#vms.get(vm) : undefined;
    return entry === undefined || entry.life.is('stopping') ? 'ending' : 'alive';
  }

  /** A host that does not answer proves nothing, like one whose guest hangs in the kernel. */
  async #state(vm: VmId, writer: PathWriter, takenAt?: Epoch): Promise<WriterState> {
    if (writer.host === this.#context.self) return this.#stateHere(vm, writer);
    const request = { vm, writer, ...(takenAt !== undefined && { takenAt }) };
    const timeoutMs = askTimeoutMs + (takenAt === undefined ? 0 : endWaitMs);
    return this.#network
      .askOnAll(writer.host, 'runner.pathWriter', request, timeoutMs)
      .catch(() => 'ending');
  }

  async #end(vm: VmId, writer: PathWriter, takenAt: Epoch): Promise<void> {
    const { clock } = this.#context;
    const untilMs = clock.now() + endWaitMs;
    while (this.#isOwn(writer) && !this.#isGone(vm, writer) && clock.now() < untilMs) {
      this.onSuperseded(vm, takenAt);
      await pause(clock, endPollMs);
    }
  }

  /** By the name of each disk that is fenced. */
  async #locks(spec: VmSpec): Promise<ReadonlyMap<string, PathLock>> {
    const { guests } = this.#context;
    const disks = pathDisks(spec.disks).filter(({ unfenced }) => !unfenced);
    const probes = disks.map(async (it) => [it.name, await guests.pathLock(it.path)] as const);
    return new Map(await Promise.all(probes));
  }

  /** Why NFS 4 locks that this host takes now would not shut these writers out; null if they would. */
  #lockObstacle(
    writers: readonly PathWriter[],
    spec: VmSpec,
    locks: ReadonlyMap<string, PathLock>,
  ): WriterObstacle | null {
    const unlocked = writers.filter((writer) => unlockedDisks(writer, spec).length > 0);
    if (unlocked.length > 0) return obstacleOf(unlocked, spec);
    const disks = writers.flatMap((writer) => endangeredBy(writer, spec));
    const plain = disks.find(({ name }) => locks.get(name)?.fences !== true);
    if (plain !== undefined) return this.#withoutLock(writers, plain.path);
    return disks.some(({ name }) => locks.get(name)?.isHeld) ? obstacleOf(writers, spec) : null;
  }

  #withoutLock(writers: readonly PathWriter[], path: string): WriterObstacle {
    const former = `its former guest on ${writers[0]?.host} may still write to ${path}`;
    return { writers, text: `${former}, and ${this.#context.self} gets no NFS 4 lock there` };
  }

  #isOwn({ host, installation }: PathWriter): boolean {
    return host === this.#context.self && installation === this.#context.installation;
  }

  #writer(epoch: Epoch, { disks }: Pick<VmSpec, 'disks'>, fenced: readonly string[]): PathWriter {
    const { self: host, installation } = this.#context;
    const names = pathDisks(disks).map(({ name }) => name);
    return { host, installation, epoch, disks: names, locked: names.filter(isIn(fenced)) };
  }

  #writerOf({ vm, epoch, guest }: LocalVm): PathWriter {
    const spec = this.#context.storage.vm(vm)?.spec ?? { disks: [] };
    return this.#writer(epoch, spec, guest?.fencedDisks ?? []);
  }

  #edit(vm: VmId, epoch: Epoch, edit: Parameters<typeof editPathWriters>[2]): Promise<void> {
    return editPathWriters(this.#context, vm, edit, epoch);
  }
}

const isIn = (names: readonly string[]) => (name: string) => names.includes(name);

function mayBeOnNfs({ path, identity }: PathDisk): boolean {
  return !path.startsWith('/dev/') && (identity?.some((id) => id.startsWith('nfs:')) ?? true);
}

function without(all: readonly PathWriter[], some: readonly PathWriter[]): PathWriter[] {
  return all.filter((writer) => !some.some((other) => isSameWriter(writer, other)));
}

/** The disks that a host which is off still has locked. Only an NFS 4 server ends such a lock by itself. */
function staleLocks(listed: readonly PathWriter[], locks: ReadonlyMap<string, PathLock>): string[] {
  const names = listed.flatMap(({ isOff, disks }) => (isOff ? disks : []));
  return names.filter((name) => locks.get(name)?.isHeld && !locks.get(name)?.fences);
}

function locklessDisks({ disks }: VmSpec, stale: readonly string[]): string[] {
  return pathDisks(disks).flatMap(({ name, unfenced }) =>
    unfenced || stale.includes(name) ? [name] : [],
  );
}

function obstacleOf(writers: readonly PathWriter[], spec: VmSpec): WriterObstacle {
  return { writers, text: writers.map((writer) => writerText(writer, spec)).join(', and ') };
}

function refusal(name: string, { writers, text }: WriterObstacle): HoldfastError {
  return new HoldfastError('storage-unavailable', aboutVm(name, text), {
    hint: confirmOffHint(writers),
  });
}

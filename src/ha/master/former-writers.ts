// Finds out for the master whether a VM's former guests can still write to its disks at paths, and has their hosts
// switched off if nothing else will prove that they cannot. See docs/internals/protocols/shared-disks.md.

import { isError } from '../../model/errors.ts';
import { excludesHost } from '../../model/ha/affinity.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import {
  isSameWriter,
  type PathWriter,
  type WriterObstacle,
} from '../../model/storage/path-writers.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import type { Log } from '../../ports/log.ts';
import type { ListedWriter } from '../../storage/api/path-writer-lists.ts';
import type { StorageCatalog } from '../../storage/api/storage.ts';
import { haLimits } from '../limits.ts';
import type { HaMessages } from '../messages.ts';
import type { HaOptions } from '../options.ts';
import type { PartitionVmAccess } from './partition-vm-access.ts';

interface Options extends Pick<HaOptions, 'fenceAgents' | 'hostSites' | 'installationOf' | 'peer'> {
  readonly storage: StorageCatalog;
  readonly log: Log;
}

type Lists = Pick<PartitionVmAccess, 'unprovenWriters' | 'allWriters' | 'markOff'>;

export class FormerWriters {
  readonly #options: Options;
  readonly #lists: Lists;
  readonly #peer: TypedPeer<HaMessages>;
  readonly #switchingOff = new Set<HostId>();
  /** The writers that have lost their power, but whose records could not be changed. Their host may be booting again, and
   * be the voter that those records lack. */
  readonly #unrecorded = new Map<HostId, readonly ListedWriter[]>();

  constructor(options: Options, lists: Lists) {
    this.#lists = lists;
    this.#options = options;
    this.#peer = typedPeer(options.peer);
  }

  /** By the directory of this host or of a proxy agent. If that lags, the start finds out. */
  of(vm: VmId): readonly PathWriter[] {
    return this.#lists.unprovenWriters(vm);
  }

  /** Those of the targets that the VM's affinity allows. */
  allowed(vm: VmId, targets: readonly HostId[]): HostId[] {
    const { storage, hostSites } = this.#options;
    const affinity = storage.vm(vm)?.spec.affinity;
    const sites = hostSites?.();
    return targets.filter((host) => !excludesHost(affinity, host, sites?.siteOf(host) ?? null));
  }

  /** Resolves with null as soon as one of the targets has a proof in sight, or if there is no target. Never rejects. */
  ask(vm: VmId, targets: readonly HostId[]): Promise<WriterObstacle | null> {
    if (this.of(vm).length === 0 || targets.length === 0) return Promise.resolve(null);
    const { promise, resolve } = Promise.withResolvers<WriterObstacle | null>();
    const answers = targets.map(async (host) => {
      const answer = await this.#peer.ask(host, 'ha.writers', { vm }, haLimits.writersTimeoutMs);
      if (answer === null) resolve(null);
      return answer;
    });
    void Promise.allSettled(answers).then((all) => {
      const given = all.flatMap((one) => (one.status === 'fulfilled' && one.value) || []);
      // A target that does not reach the VM's record may name the writers of an earlier run.
      const isCurrent = ({ writers }: WriterObstacle) => writers.some((it) => this.#listed(vm, it));
      const first = given.find(isCurrent) ?? given[0];
      const errors = all.flatMap((one) => (one.status === 'rejected' ? one.reason : []));
      const text = errors.every((it) => isError(it, 'inaccessible'))
        ? 'no host that may run it reaches its objects'
        : 'no host can tell whether its former guest has ended';
      resolve(first ?? { writers: [], text });
    });
    return promise;
  }

  /** The hosts whose fence agents would end the VM's wait. An NFS 4 server gets time to do without that. */
  dueHosts(vm: VmId, { writers }: WriterObstacle, waitedMs: number): HostId[] {
    const { fenceAgents } = this.#options;
    return writers.flatMap((writer) => {
      const { host, locked } = writer;
      const listed = this.#listed(vm, writer);
      if (listed === undefined || !this.#isPresent(writer)) return [];
      const lacksLock = listed.disks.some((disk) => !locked.includes(disk));
      const isDue = lacksLock || waitedMs >= haLimits.nfsLockWaitMs;
      return isDue && fenceAgents?.has(host) && !this.#switchingOff.has(host) ? host : [];
    });
  }

  /** Whether a proof would let one of the targets start the VM, given room. */
  hasTaker(vm: VmId, targets: readonly HostId[]): Promise<boolean> {
    const answers = targets.map((host) =>
      this.#peer.ask(host, 'ha.checkStart', { vm }, haLimits.writersTimeoutMs),
    );
    return Promise.any(answers).then(
      () => true,
      () => false,
    );
  }

  /** Fences the host, and marks its writers as off. The agent runs only if one of its VMs still `isWaiting` by then. Never rejects. */
  async switchOff(host: HostId, isWaiting: (vm: VmId) => boolean): Promise<void> {
    const { fenceAgents, log } = this.#options;
    if (this.#switchingOff.has(host)) return;
    // Only a writer that is listed before the agent runs is known to have lost its power.
    const listed = this.#lists
      .allWriters()
      .filter(({ writer }) => writer.host === host && this.#isPresent(writer));
    let off = this.#unrecorded.get(host) ?? [];
    const needsAgent = ({ vm, writer }: ListedWriter): boolean =>
      isWaiting(vm) &&
      this.#isPresent(writer) &&
      this.#listed(vm, writer) !== undefined &&
      !off.some((it) => it.vm === vm && isSameWriter(it.writer, writer));
    const isWanted = () => listed.some(needsAgent);
    this.#switchingOff.add(host);
    try {
      if (fenceAgents !== undefined && isWanted()) {
        await fenceAgents.switchOff(host, isWanted);
        off = listed;
      }
      const marks = await Promise.allSettled(off.map((one) => this.#lists.markOff(one)));
      this.#unrecorded.set(
        host,
        off.filter((_, index) => marks[index]?.status === 'rejected'),
      );
    } catch (error) {
      log.debug(`${host} is not switched off: ${String(error)}`);
    } finally {
      this.#switchingOff.delete(host);
    }
  }

  #listed(vm: VmId, writer: PathWriter): PathWriter | undefined {
    return this.of(vm).find((it) => isSameWriter(it, writer));
  }

  /** The agent of a name does not reach the machine that had the name before. */
  #isPresent({ host, installation }: PathWriter): boolean {
    return this.#options.installationOf?.(host) === installation;
  }
}

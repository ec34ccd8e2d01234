// Finds out for the master whether a VM's former guests can still write to its disks at paths, and has their hosts
// switched off if nothing else will prove that they cannot. See docs/internals/protocols/shared-disks.md.

import { excludesHost } from '../../model/ha/affinity.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import {
  isSameWriter,
  type PathWriter,
  unlockedDisks,
  unproven,
  type WriterObstacle,
} from '../../model/storage/path-writers.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import {
  allPathWriters,
  type ListedWriter,
  markOff,
  pathWritersOf,
} from '../../storage/api/path-writer-lists.ts';
import type { StorageCatalog, StorageMetadata } from '../../storage/api/storage.ts';
import { haLimits } from '../limits.ts';
import type { HaMessages } from '../messages.ts';
import type { HaOptions } from '../options.ts';

interface Options extends Pick<HaOptions, 'fenceAgents' | 'hostSites' | 'installationOf' | 'peer'> {
  readonly storage: StorageCatalog & StorageMetadata;
  readonly clock: Clock;
  readonly log: Log;
}

export class FormerWriters {
  readonly #options: Options;
  readonly #peer: TypedPeer<HaMessages>;
  readonly #switchingOff = new Set<HostId>();
  /** The writers that have lost their power, but whose records could not be changed. Their host may be booting again, and
   * be the voter that those records lack. */
  readonly #unrecorded = new Map<HostId, readonly ListedWriter[]>();

  constructor(options: Options) {
    this.#options = options;
    this.#peer = typedPeer(options.peer);
  }

  /** By this host's directory. If that lags, the start finds out. */
  of(vm: VmId): PathWriter[] {
    const { storage } = this.#options;
    const listed = pathWritersOf(storage, vm);
    return listed.length === 0 ? [] : unproven(listed, storage.vm(vm)?.spec ?? { disks: [] });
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
      const first = all.find((one) => one.status === 'fulfilled')?.value;
      resolve(
        first ?? { writers: [], text: 'no host can tell whether its former guest has ended' },
      );
    });
    return promise;
  }

  /** The hosts whose fence agents would end the VM's wait. An NFS 4 server gets time to do without that. */
  dueHosts(vm: VmId, { writers }: WriterObstacle, waitedMs: number): HostId[] {
    const { storage, fenceAgents } = this.#options;
    const spec = storage.vm(vm)?.spec ?? { disks: [] };
    return writers.flatMap((writer) => {
      const { host } = writer;
      const isDue = unlockedDisks(writer, spec).length > 0 || waitedMs >= haLimits.nfsLockWaitMs;
      const isListed = this.of(vm).some((it) => it.host === host && this.#isPresent(it));
      return isDue && isListed && fenceAgents?.has(host) && !this.#switchingOff.has(host)
        ? host
        : [];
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

  /** Gives up if none of the host's VMs `isWaiting` any more when the hosts have agreed. Never rejects. */
  async switchOff(host: HostId, isWaiting: (vm: VmId) => boolean): Promise<void> {
    const { storage, fenceAgents, log } = this.#options;
    if (this.#switchingOff.has(host)) return;
    // Only a writer that is listed before the agent runs is known to have lost its power.
    const listed = allPathWriters(storage).filter(
      ({ writer }) => writer.host === host && this.#isPresent(writer),
    );
    let off = this.#unrecorded.get(host) ?? [];
    const needsAgent = ({ vm, writer }: ListedWriter): boolean =>
      isWaiting(vm) &&
      this.#isPresent(writer) &&
      this.of(vm).some((it) => isSameWriter(it, writer)) &&
      !off.some((it) => it.vm === vm && isSameWriter(it.writer, writer));
    const isWanted = () => listed.some(needsAgent);
    this.#switchingOff.add(host);
    try {
      if (fenceAgents !== undefined && isWanted()) {
        await fenceAgents.switchOff(host, isWanted);
        off = listed;
      }
      const marks = await Promise.allSettled(off.map((one) => markOff(this.#options, one)));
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

  /** The agent of a name does not reach the machine that had the name before. */
  #isPresent({ host, installation }: PathWriter): boolean {
    return this.#options.installationOf?.(host) === installation;
  }
}

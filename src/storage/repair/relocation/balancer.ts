// Carries out the plan of `balance-plan.ts`, one relocation at a time: once on request, or continually if
// `balancing.disks` is set. Only the member with the lowest name does so. That takes no election, because nothing is
// rebalanced unless all members are reachable.

import { asHoldfastError, HoldfastError } from '../../../model/errors.ts';
import type { HostId, ObjectId } from '../../../model/ids.ts';
import { replicaCount } from '../../../model/policy.ts';
import { components, type DiskRecord } from '../../../model/record.ts';
import { isDisarmed } from '../../../model/settings/settings.ts';
import { pause } from '../../../ports/clock.ts';
import { flatMapOf, inSlices, type Work } from '../../../ports/slices.ts';
import type { BalanceRequest, DiskBalance } from '../../api/relocation.ts';
import { isSupported } from '../../directory/needs.ts';
import { devicesAt } from '../../placement/offers.ts';
import { hasPolicyLayout } from '../layout-step.ts';
import { type PlannedRelocation, planBalance, type RelocatableDisk } from './balance-plan.ts';
import type { RelocationContext } from './context.ts';
import type { RelocationOrder } from './messages.ts';
import { isSettled, responsibleFor } from './rules.ts';

/** As parts of `repairDelay`: the pause between two automatic relocations, and how long the same devices must have been
 * in use before the first. By default a minute, and six minutes. */
const pauseShare = 1 / 60;
const settleShare = 1 / 10;
/** How often the end of a relocation is polled for in this host's directory, after the responsible host has reported
 * it. */
const lagPolls = 3;

export class Balancer {
  readonly #context: RelocationContext;
  /** The relocations that are left; empty while nothing is carried out. */
  #queue: readonly PlannedRelocation[] = [];
  #error: string | null = null;
  /** The automatic mode leaves a disk alone for `repairDelay` after its relocation has failed. */
  readonly #failedAtMs = new Map<ObjectId, number>();
  #steady = { devices: '', sinceMs: 0 };

  constructor(context: RelocationContext) {
    const { peer, clock, relocations } = context;
    this.#context = context;
    peer.serve('storage.balance', (request) => inSlices(clock, this.#answer(request)));
    peer.on('storage.isMoving', (_from, { disk }, _payload, reply) =>
      reply.ok(relocations.isOrdered(disk)),
    );
    peer.on('storage.moveReplica', (_from, order, _payload, reply) => {
      relocations.order(order);
      reply.ok(null);
    });
  }

  start(): void {
    const { settings, jobs, timings } = this.#context;
    const isWanted = (): boolean => {
      const isOn = settings?.get('balancing')?.disks === true;
      if (!isOn) this.#steady = { devices: '', sinceMs: 0 };
      return isOn;
    };
    const job = jobs.start('disk-balancing', {
      intervalMs: Math.max(timings.repairIntervalMs, timings.repairDelayMs * pauseShare),
      isOptional: true,
      isWanted,
      run: (job) => job.inSlices(this.#automaticRun()),
    });
    settings?.onChange(() => job.wake());
  }

  async request(request: BalanceRequest): Promise<DiskBalance> {
    const { peer, clock, timings } = this.#context;
    const coordinator = this.#coordinator();
    if (coordinator === peer.self) return inSlices(clock, this.#answer(request));
    if (peer.isConnected(coordinator)) {
      return peer.ask(coordinator, 'storage.balance', request, timings.componentTimeoutMs);
    }
    return { moves: [], isRunning: false, blocker: `${coordinator} is unreachable`, error: null };
  }

  #coordinator(): HostId {
    const { members, peer } = this.#context;
    return members().toSorted()[0] ?? peer.self;
  }

  *#answer({ apply, cancel }: BalanceRequest): Work<DiskBalance> {
    if (cancel) this.#queue = this.#queue.slice(0, 1);
    const blocker = this.#queue.length > 0 ? null : this.#blocker();
    const fresh = this.#queue.length === 0 && blocker === null ? yield* this.#plan() : [];
    // Another plan may have begun between two slices.
    const wasRunning = this.#queue.length > 0;
    const plan = wasRunning ? this.#queue : fresh;
    if (apply && !wasRunning) void this.#run(plan);
    const moves = plan.map(({ relocation }) => relocation);
    return { moves, isRunning: this.#queue.length > 0, blocker, error: this.#error };
  }

  *#automaticRun(): Work<Promise<void>> {
    const { settings, clock, timings, peer, placementHosts } = this.#context;
    const nowMs = clock.now();
    const devices = placementHosts()
      .flatMap(devicesAt)
      .map(({ store }) => store)
      .join();
    if (devices !== this.#steady.devices) this.#steady = { devices, sinceMs: nowMs };
    for (const [disk, atMs] of this.#failedAtMs) {
      if (nowMs - atMs >= timings.repairDelayMs) this.#failedAtMs.delete(disk);
    }
    const isDue = (): boolean =>
      settings?.get('balancing')?.disks === true &&
      !isDisarmed(settings, clock.wallTime()) &&
      this.#coordinator() === peer.self &&
      this.#queue.length === 0 &&
      nowMs - this.#steady.sinceMs >= timings.repairDelayMs * settleShare;
    const plan = isDue() && this.#blocker() === null ? yield* this.#plan(this.#failedAtMs) : [];
    return this.#run(isDue() ? plan.slice(0, 1) : []);
  }

  /** Repair comes first, and the shares of the devices mean little while replicas are being copied. */
  #blocker(): string | null {
    const { members, placementHosts, settings, directory, exclusions } = this.#context;
    if (settings?.get('shutdown') != null) return 'the cluster is shutting down';
    const hosts = placementHosts();
    for (const member of members()) {
      if (exclusions.now.hosts.has(member)) continue;
      const host = hosts.find((one) => one.host === member);
      if (host === undefined) return `${member} is unreachable, or its store is unusable`;
      if (host.maintenance !== undefined) return `${member} is in maintenance`;
    }
    for (const { record } of directory.entries()) {
      if (record.kind === 'disk' && isBeingCopied(record)) {
        return `${this.#nameOf(record)} is being repaired or moved`;
      }
    }
    return null;
  }

  *#plan(skipped: ReadonlyMap<ObjectId, unknown> = new Map()): Work<PlannedRelocation[]> {
    const { directory, placementHosts, sites } = this.#context;
    const disks = yield* flatMapOf(directory.entries(), ({ record }): RelocatableDisk[] => {
      if (record.kind !== 'disk' || record.pinned === true || skipped.has(record.id)) return [];
      const vm = directory.namespace(record.vm);
      if (vm?.lifecycle !== 'ready' || ![vm, record].every(isSupported) || !isSettled(record))
        return [];
      const runsOn = vm.lock.use === undefined ? vm.lock.holder : null;
      return [{ record, name: this.#nameOf(record), runsOn }];
    });
    return yield* planBalance(placementHosts(), disks, sites);
  }

  #nameOf({ vm, name }: DiskRecord): string {
    return `${this.#context.directory.namespace(vm)?.name ?? vm}/${name}`;
  }

  /** Never rejects. It ends at the first relocation that fails, because the later ones were planned on its success. */
  async #run(plan: readonly PlannedRelocation[]): Promise<void> {
    if (plan.length === 0) return;
    this.#error = null;
    for (this.#queue = plan; this.#queue[0] !== undefined; this.#queue = this.#queue.slice(1)) {
      const { order, relocation } = this.#queue[0];
      try {
        const blocker = this.#blocker();
        if (blocker !== null) throw new HoldfastError('conflict', blocker);
        await this.#relocation(order);
      } catch (error) {
        this.#error = `${relocation.disk} was not moved to ${relocation.to}: ${asHoldfastError(error).message}`;
        this.#failedAtMs.set(order.disk, this.#context.clock.now());
        if (!this.#context.jobs.isStopped) this.#context.log.warn(this.#error);
        break;
      }
    }
    this.#queue = [];
  }

  async #relocation(order: RelocationOrder): Promise<void> {
    const { peer, clock, timings, directory } = this.#context;
    const { disk, from } = order;
    const host = this.#responsibleFor(disk);
    await peer.ask(host, 'storage.moveReplica', order, timings.componentTimeoutMs);
    for (let endedPolls = 0; endedPolls < lagPolls; ) {
      await pause(clock, timings.repairIntervalMs / 2);
      if (this.#context.jobs.isStopped)
        throw new HoldfastError('stopped', 'the daemon is stopping');
      const record = directory.disk(disk);
      if (record === null) return;
      const hasLeft = components(record.blueprint).every(({ id }) => !from.includes(id));
      if (hasLeft && hasPolicyLayout(record)) return;
      const isMoving = await peer.ask(
        host,
        'storage.isMoving',
        { disk },
        timings.componentTimeoutMs,
      );
      if (!isMoving) endedPolls += 1;
    }
    const why =
      this.#responsibleFor(disk) === host
        ? `${host} has given the move up; see its log`
        : 'its VM has changed its host meanwhile';
    throw new HoldfastError('conflict', why);
  }

  #responsibleFor(disk: ObjectId): HostId {
    const { directory, isStoreReachable } = this.#context;
    const record = directory.disk(disk);
    const vm = record === null ? null : directory.namespace(record.vm);
    if (vm === null) throw new HoldfastError('unknown-vm', 'its VM was removed');
    const host = responsibleFor(vm, isStoreReachable);
    if (host === undefined) throw new HoldfastError('inaccessible', 'its VM is inaccessible');
    return host;
  }
}

function isBeingCopied({ blueprint, next, inSync, policy }: DiskRecord): boolean {
  return (
    next !== undefined ||
    blueprint.mirrors.length > replicaCount(policy) ||
    components(blueprint).some(({ id }) => !inSync.includes(id))
  );
}

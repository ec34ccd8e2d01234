// Each host's part in holding the cluster address. It takes the lock when that is free, carries the lease to the guard,
// and releases the lock only after the guard has ended. Nothing runs here while no address is set.

import { isEqual } from 'es-toolkit/predicate';
import { readClusterAddress } from '../../../model/cluster-address.ts';
import { drainText } from '../../../model/ha/drain.ts';
import type { Epoch, VmId } from '../../../model/ids.ts';
import { parseInterfaceAddress } from '../../../model/network/address-range.ts';
import { pause, settlesWithin } from '../../../ports/clock.ts';
import type { AddressGuard, InterfaceAddress } from '../../../ports/floating-address.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import type { HostContext } from '../../context/host.ts';
import type { Fitness } from './messages.ts';
import { survey } from './messages.ts';
import { addressRecord, claimedRecords, collectGarbage, wantedAddress } from './record.ts';

/** How often the holder looks at its interfaces, or for a healthier host. */
const reviewMs = 2000;
/** How often the others check a holder that they reach: it may be unable to release a lock that it does not use. */
const auditMs = 15_000;
const backOffMs = 5000;
/** Hosts take turns, so that they seldom compete for the lock. */
const turnMs = 250;
/** The request that moves the address may have come through it, and still gets its reply. */
const replyMs = 500;
const stopMs = 2000;

interface Tenure extends InterfaceAddress {
  readonly vm: VmId;
  readonly ip: string;
  readonly guard: AddressGuard;
  /** Why it ends; null until then. */
  reason: string | null;
}

export class AddressHolder {
  readonly #context: HostContext;
  readonly #listeners = new Set<() => void>();
  #tenure: Tenure | null = null;
  #heldIp: string | null = null;
  #unlocked: Promise<void> = Promise.resolve();
  #failure: { address: string; text: string; untilMs: number } | null = null;
  #checkedAtMs = Number.NEGATIVE_INFINITY;

  constructor(context: HostContext) {
    this.#context = context;
    const end = (vm: VmId): void => {
      if (this.#tenure?.vm === vm) this.#release('its lease has lapsed');
    };
    context.storage.onLease({
      extended: (vm, deadlineMs) => {
        if (this.#tenure?.vm === vm) this.#tenure.guard.extend(deadlineMs);
      },
      lapsed: end,
      regained: end,
      lost: end,
    });
    const job = context.jobs.start('cluster-address', {
      intervalMs: context.timings.heartbeatIntervalMs,
      atTick: true,
      mayFail: true,
      isWanted: () => this.#tenure !== null || claimedRecords(context).length > 0,
      run: () => this.#step(),
    });
    context.settings.onChange(() => job.wake());
    context.onStop(async () => {
      if (this.#tenure === null) return;
      this.#release('its daemon is stopping');
      await settlesWithin(context.clock, stopMs, this.#unlocked);
    });
  }

  /** The address at which this host is to serve now. */
  get heldIp(): string | null {
    return this.#heldIp;
  }

  /** Listeners learn of a release before the address goes, so they can still close their connections. */
  onChange(listener: () => void): void {
    this.#listeners.add(this.#context.jobs.listener('address-listener', listener));
  }

  fitness(address: string): Fitness {
    const failure = this.#failure;
    if (failure?.address === address && this.#context.clock.now() < failure.untilMs)
      return { device: null, problem: failure.text };
    const fitness = fitnessFor(this.#context, address, this.#tenure?.ip ?? null);
    if (addressRecord(this.#context)?.accessible.accessible !== false) return fitness;
    return { ...fitness, problem: fitness.problem ?? 'it reaches too few voters of the address' };
  }

  async #step(): Promise<void> {
    const { self, storage } = this.#context;
    if (this.#tenure !== null) return this.#review(this.#tenure);
    const record = addressRecord(this.#context);
    const address = record?.spec.clusterAddress ?? null;
    const reachable = storage.reachableHosts().sort();
    if (record === undefined || address === null)
      return reachable[0] === self ? collectGarbage(this.#context) : undefined;
    const { holder } = record.lock;
    const seemsHeld = holder !== null && holder !== self && reachable.includes(holder);
    if (!record.accessible.accessible || (seemsHeld && !this.#isDue(auditMs))) return;
    await this.#compete(record, address, reachable.indexOf(self));
  }

  #isDue(intervalMs: number): boolean {
    const nowMs = this.#context.clock.now();
    if (nowMs - this.#checkedAtMs < intervalMs) return false;
    this.#checkedAtMs = nowMs;
    return true;
  }

  async #hasHealthierHost(address: string): Promise<boolean> {
    return (await survey(this.#context, address)).some(({ problem }) => problem === null);
  }

  async #review(tenure: Tenure): Promise<void> {
    const reason = await this.#reasonToLeave(tenure);
    if (reason === null) return;
    await pause(this.#context.clock, replyMs);
    this.#release(reason);
  }

  async #reasonToLeave({ address, device }: Tenure): Promise<string | null> {
    const wanted = wantedAddress(this.#context);
    if (wanted !== address) return `the address was ${wanted === null ? 'removed' : 'changed'}`;
    if (reluctance(this.#context) === null && !this.#isDue(reviewMs)) return null;
    const now = this.fitness(address);
    if (now.device !== device) return now.problem ?? 'the subnet is on another interface';
    if (now.problem === null || (await this.#hasHealthierHost(address))) return now.problem;
    await pause(this.#context.clock, reviewMs);
    return null;
  }

  async #compete({ vm }: VmView, address: string, rank: number): Promise<void> {
    const { storage, clock, timings } = this.#context;
    const { device, problem } = this.fitness(address);
    if (device === null) return;
    const before = await storage.lockStatus(vm);
    if (before.remainingMs > 2 * timings.heartbeatIntervalMs) return;
    if (problem !== null && (await this.#hasHealthierHost(address))) return;
    await pause(clock, before.remainingMs + turnMs * Math.log2(1 + rank));
    if (this.#context.isStopping() || storage.vm(vm)?.lock.epoch !== before.epoch) return;
    const epoch = await storage.lock(vm, { use: 'serve' });
    this.#unlocked = this.#hold(vm, epoch, { device, address })
      .then(() => storage.unlock(vm, epoch))
      .catch(() => {}); // The store repeats a failed release.
  }

  /** Resolves when the address is gone from this host. */
  async #hold(vm: VmId, epoch: Epoch, place: InterfaceAddress): Promise<void> {
    const { self, storage, clock, log, emit, floatingAddress } = this.#context;
    const { address, device } = place;
    const deadlineMs = storage.leaseDeadline(vm);
    if (deadlineMs === null || floatingAddress === undefined || this.#context.isStopping()) return;
    if (wantedAddress(this.#context) !== address) return;
    const { ip } = readClusterAddress(address);
    const data = { address, device, epoch };
    let wasHeld = false;
    const guard = floatingAddress.hold(place, deadlineMs, () => {
      if (tenure.reason !== null) return;
      wasHeld = true;
      this.#setHeld(ip);
      emit(
        'address.taken',
        `${self} holds the cluster address ${ip} on ${device}`,
        undefined,
        data,
      );
    });
    const tenure: Tenure = { ...place, vm, ip, guard, reason: null };
    this.#tenure = tenure;
    const failure = await guard.ended;
    this.#tenure = null;
    this.#setHeld(null);
    if (failure !== null) {
      if (failure !== this.#failure?.text) log.warn(`cannot hold the cluster address: ${failure}`);
      this.#failure = { address, text: failure, untilMs: clock.now() + backOffMs };
    }
    const reason = failure ?? tenure.reason ?? 'its guard has removed it';
    const text = `${self} has released the cluster address ${ip}: ${reason}`;
    if (wasHeld) emit('address.released', text, undefined, data);
  }

  #release(reason: string): void {
    if (this.#tenure?.reason !== null) return;
    this.#tenure.reason = reason;
    this.#setHeld(null);
    this.#tenure.guard.release();
  }

  #setHeld(ip: string | null): void {
    if (ip === this.#heldIp) return;
    this.#heldIp = ip;
    for (const listener of this.#listeners) listener();
  }
}

/** Why this host should leave the address to another one; null if it is healthy. */
function reluctance({ runner, storage, ha }: HostContext): string | null {
  const drain = runner.drain();
  if (drain !== null) return `it ${drainText(drain)}`;
  if (ha.state === 'networkIsolated') return 'it is isolated on the HA network';
  return storage.linkHealth().quarantine?.reason ?? null;
}

/** `heldIp` is on an interface only because this host holds it. */
function fitnessFor(context: HostContext, address: string, heldIp: string | null): Fitness {
  const { self, storage, runner, floatingAddress } = context;
  const unfit = (problem: string): Fitness => ({ device: null, problem });
  const { ip, subnet } = readClusterAddress(address);
  const own = (floatingAddress?.interfaces() ?? [])
    .map((one) => ({ device: one.device, ...parseInterfaceAddress(one.address) }))
    .filter((one) => one.ip !== heldIp);
  if (own.some((one) => one.ip === ip))
    return { ...unfit(`${ip} is its own address`), isOwnAddress: true };
  if (context.isWitness(self)) return unfit('it is a witness');
  if (runner.hasLeft) return unfit('it was removed from the cluster');
  if (!storage.hasStore()) return unfit('its store has failed');
  // With another prefix length the address would get a route of its own, and be the source of the host's traffic.
  const found = own.find((one) => isEqual(one.subnet, subnet));
  if (found === undefined) return unfit('it has no working interface in that subnet');
  return { device: found.device, problem: reluctance(context) };
}

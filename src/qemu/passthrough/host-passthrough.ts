// The PCI and USB devices of this host, and their only allocator. It keeps no table of its own: a device is taken while the
// launch record of a guest that has not exited, or a start in progress, claims it. Every choice follows a new scan, and
// is claimed before anything else can run. See docs/internals/protocols/passthrough.md.

import { aboutVm, HoldfastError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import type { PoolCounts } from '../../model/passthrough/counts.ts';
import type {
  DeviceObstacle,
  HostDevice,
  PoolMember,
} from '../../model/passthrough/host-device.ts';
import { DeviceReservations } from '../../model/passthrough/reservations.ts';
import { Mutex } from '../../model/primitives/mutex.ts';
import { atTick, inTime, type Timer } from '../../ports/clock.ts';
import type { GuestLaunch } from '../../ports/guests.ts';
import type { Passthrough } from '../../ports/hypervisor/passthrough.ts';
import type { DriverEnvironment } from '../environment.ts';
import { type Assignment, type Claim } from '../machine-launch.ts';
import {
  assign,
  countByPool,
  type FoundDevice,
  freeDevices,
  heldDevice,
  locate,
} from './assignments.ts';
import { addressesOf, bindTimeoutMs, HostDrivers } from './drivers.ts';
import { findHostUses, type UseSearch } from './host-uses.ts';
import { scanDevices } from './inventory.ts';
import { DeviceNames } from './names.ts';
import { pciFolder } from './pci-cards.ts';
import { SystemTree } from './system-tree.ts';

type Holders = () => Iterable<{ readonly vm: VmId; readonly assignments: readonly Assignment[] }>;

const scanIntervalMs = 5000;
const scanTimeoutMs = 20_000;
/** How long a device that could not be passed is not offered, so that HA tries another host. */
const failureKeptMs = 60_000;
/** A running guest's optional request waits this long for a free device, so that a VM that needs it comes first. */
const idleBeforeOptionalMs = 30_000;

export class HostPassthrough implements Passthrough {
  readonly tree: SystemTree;
  readonly #options: DriverEnvironment;
  readonly #guests: Holders;
  readonly #drivers: HostDrivers;
  readonly #names: DeviceNames;
  readonly #scans = new Mutex();
  readonly #starting = new Map<VmId, readonly Assignment[]>();
  readonly #reservations = new DeviceReservations();
  /** By address. One without an end lasts until a driver responds. */
  readonly #failures = new Map<string, { readonly detail: string; readonly untilMs: number }>();
  /** By address: since when each free device is free. */
  #freeSinceMs = new Map<string, number>();
  /** Null until the settings are known. */
  #members: readonly PoolMember[] | null = null;
  #devices: readonly FoundDevice[] = [];
  #diskPaths: () => readonly string[] = () => [];
  #isAdopted = false;
  #isInRound = false;
  #nextRound: Timer | null = null;
  #isLate = false;

  constructor(options: DriverEnvironment, guests: Holders) {
    this.#options = options;
    this.#guests = guests;
    this.tree = new SystemTree(options.systemRoot);
    this.#drivers = new HostDrivers(this.tree, options.runDir);
    this.#names = new DeviceNames(this.tree);
  }

  setMembers(members: readonly PoolMember[]): void {
    this.#members = members;
    this.#watch();
  }

  protectDisks(paths: () => readonly string[]): void {
    this.#diskPaths = paths;
  }

  /** The guests of earlier daemons are known from now on. */
  adopted(): void {
    this.#isAdopted = true;
    this.#watch();
  }

  async list(): Promise<HostDevice[]> {
    const devices = await this.#scan(true);
    const absent = (this.#members ?? []).filter((member) => !locate(member, devices));
    await this.#names.load([...devices, ...absent]);
    const users = new Map<string, VmId>();
    for (const { vm, assignments } of this.#holders()) {
      for (const one of assignments) {
        const claim = heldDevice(one, devices, this.#held())?.claim;
        for (const address of claim ? addressesOf(claim) : []) users.set(address, vm);
      }
    }
    const present = devices.map((found) => {
      const { claim: _, hasTwin: _twin, ...device } = this.#withFailure(found);
      const usedBy = users.get(device.address) ?? null;
      const name = device.name || this.#names.nameOf(device);
      return { ...device, name, usedBy, obstacle: usedBy === null ? device.obstacle : null };
    });
    const unknown = { deviceClass: 'other', driver: null, iommuGroup: null, functions: [] };
    const gone = absent.map(({ pool: _, ...member }) => ({
      ...member,
      ...unknown,
      name: this.#names.nameOf(member),
      reachesOutside: member.bus === 'pci',
      obstacle: absenceOf(member, devices),
      usedBy: null,
    }));
    return [...present, ...gone];
  }

  /** See `HostCapabilities.poolDevices`. Undefined on a host that has nothing to do with pools. */
  counts(): Record<string, number> | undefined {
    const counts = countByPool(this.#members ?? [], this.#current(), this.#held());
    return Object.keys(counts).length === 0 ? undefined : counts;
  }

  async countsWithout(vm: VmId): Promise<Record<string, number>> {
    await this.#scan(false).catch(() => undefined); // no device is free then
    const others = [...this.#holders()].flatMap((it) => (it.vm === vm ? [] : it.assignments));
    return countByPool(this.#members ?? [], this.#current(), others);
  }

  /** Chooses and takes the devices of a start. They are claimed until `started`, also if this rejects. */
  async allocate(
    { vm, name, reservations }: Pick<GuestLaunch, 'vm' | 'name' | 'reservations'>,
    wanted: readonly Assignment[],
  ): Promise<readonly Assignment[]> {
    const { host, clock } = this.#options;
    this.#reservations.set(vm, reservations, clock.now());
    await this.#scan(false).catch((error: Error) => {
      if (wanted.every(({ isOptional }) => isOptional)) return; // it starts without them
      throw new HoldfastError('path-unusable', aboutVm(name, error.message));
    });
    const taken = new Set<Claim>();
    for (let chosen = wanted, failure: string | null = null; ;) {
      chosen = assign(chosen, this.#free(), this.#reservedAgainst(vm));
      const unmet = chosen.find(({ claim, isOptional }) => claim === null && !isOptional);
      if (unmet !== undefined) {
        const text = `${host} has no free ${unmet.bus.toUpperCase()} device in pool ${unmet.pool}`;
        const why = failure ?? this.#whyNotFree(unmet.pool);
        const code = failure === null ? 'no-capacity' : 'path-unusable';
        throw new HoldfastError(code, aboutVm(name, why === null ? text : `${text} (${why})`));
      }
      this.#starting.set(vm, chosen);
      const claim = chosen.find((one) => one.claim !== null && !taken.has(one.claim))?.claim;
      if (claim == null) return chosen;
      try {
        await this.take(claim);
        taken.add(claim);
      } catch (error) {
        failure = `${claim.address}: ${(error as Error).message}`;
        chosen = this.giveUp(vm, [claim]);
      }
    }
  }

  /** The devices of a start in progress that have been `refused`. */
  refusedTo(vm: VmId): Claim[] {
    const claims = (this.#starting.get(vm) ?? []).flatMap(({ claim }) => claim ?? []);
    return claims.filter(({ address }) => this.#hasFailed(address));
  }

  /** Ends these claims of a start in progress, which no process may have. Returns what is to be allocated next. */
  giveUp(vm: VmId, claims: readonly Claim[]): readonly Assignment[] {
    // A required request may need the device that an optional one has got.
    const isKept = (one: Assignment) => !one.isOptional && !claims.some((it) => it === one.claim);
    const left = (this.#starting.get(vm) ?? []).map((one) =>
      isKept(one) ? one : { ...one, claim: null },
    );
    this.#starting.set(vm, left);
    return left;
  }

  /** The start has ended: its guest's launch record has the claims, or no process of it is left. */
  started(vm: VmId): void {
    this.#starting.delete(vm);
  }

  /** Scans, so that `replacementFor` knows the devices as they are now. */
  async refresh(): Promise<void> {
    await this.#scan(false);
  }

  /** The device that a running guest can get for a USB request that has none plugged in. The caller must put it into its
   * launch record before it awaits anything. */
  replacementFor(vm: VmId, one: Assignment, isNew: boolean): Claim | null {
    if (this.#starting.has(vm)) return null; // its launch record does not count yet
    const devices = this.#current();
    const own = heldDevice(one, devices, this.#held());
    if (own !== undefined) return own.obstacle === null ? own.claim : null;
    const members = this.#members?.filter(({ pool }) => pool === one.pool);
    const isMember = (claim: Claim) => members?.some((member) => locate(member, [claim])) !== false;
    if (one.claim !== null && isMember(one.claim)) return null;
    const nowMs = this.#options.clock.now();
    const isIdle = ({ address }: FoundDevice): boolean =>
      nowMs - (this.#freeSinceMs.get(address) ?? nowMs) >= idleBeforeOptionalMs;
    const free = this.#free().filter((device) => isNew || !one.isOptional || isIdle(device));
    const reserved = isNew ? undefined : this.#reservedAgainst(vm);
    return assign([{ ...one, claim: null }], free, reserved)[0]?.claim ?? null;
  }

  /** Takes a claimed device from the host's drivers. */
  take(claim: Claim): Promise<void> {
    return this.#change(claim.address, this.#drivers.take(claim));
  }

  /** The device could not be passed. For a while it is not offered, and others are chosen. */
  refused(address: string, detail: string): void {
    if (this.#hasFailed(address)) return;
    this.#failures.set(address, { detail, untilMs: this.#options.clock.now() + failureKeptMs });
  }

  async #change(address: string, work: Promise<void>): Promise<void> {
    const { clock, log } = this.#options;
    const late = 'its driver does not respond; the host may need a reboot';
    const settled = work.then(
      () => void this.#failures.delete(address),
      (error: Error) => {
        this.#failures.set(address, {
          detail: error.message,
          untilMs: clock.now() + failureKeptMs,
        });
        log.warn(`cannot change the driver of ${address}: ${error.message}`);
        throw error;
      },
    );
    await inTime(clock, bindTimeoutMs, settled, () => {
      this.#failures.set(address, { detail: late, untilMs: Number.POSITIVE_INFINITY });
      return new Error(late);
    });
  }

  #holders(): ReturnType<Holders> {
    const starting = [...this.#starting].map(([vm, assignments]) => ({ vm, assignments }));
    return [...[...this.#guests()].filter(({ vm }) => !this.#starting.has(vm)), ...starting];
  }

  #reservedAgainst(vm: VmId): PoolCounts | undefined {
    return this.#reservations.toLeave(vm, [...this.#holders()], this.#options.clock.now());
  }

  #held(): Assignment[] {
    return [...this.#holders()].flatMap(({ assignments }) => assignments);
  }

  #hasFailed(address: string): boolean {
    return (this.#failures.get(address)?.untilMs ?? 0) > this.#options.clock.now();
  }

  #withFailure(device: FoundDevice): FoundDevice {
    const failed = addressesOf(device.claim).find((address) => this.#hasFailed(address));
    const detail = this.#failures.get(failed ?? '')?.detail;
    return detail === undefined ? device : { ...device, obstacle: { kind: 'unknown', detail } };
  }

  #current(): readonly FoundDevice[] {
    return this.#failures.size === 0
      ? this.#devices
      : this.#devices.map((it) => this.#withFailure(it));
  }

  #free(): ReturnType<typeof freeDevices> {
    return freeDevices(this.#members ?? [], this.#current(), this.#held());
  }

  #whyNotFree(pool: string): string | null {
    const devices = this.#current();
    const reasons = (this.#members ?? []).flatMap((member) => {
      const device = locate(member, devices);
      const obstacle = device === undefined ? absenceOf(member, devices) : device.obstacle;
      return member.pool === pool && obstacle ? [`${member.address}: ${obstacle.detail}`] : [];
    });
    return reasons[0] ?? null;
  }

  get #search(): UseSearch {
    return { tree: this.tree, guardPath: this.#options.guardPath, diskPaths: this.#diskPaths };
  }

  /** Scans take turns, so one that hangs on a device occupies only one of the daemon's file threads. */
  async #scan(isComplete: boolean): Promise<readonly FoundDevice[]> {
    const { host, clock } = this.#options;
    const late = () => new Error('a device does not respond');
    const scan = async (): Promise<FoundDevice[]> => {
      const held = this.#held();
      const devices = await scanDevices(this.#search, {
        members: this.#members ?? [],
        wanted: [...(this.#members ?? []), ...held.flatMap(({ claim }) => claim ?? [])],
        held: held.flatMap(({ claim, isPulled }) => (isPulled === true ? [] : (claim ?? []))),
        earlier: this.#devices,
        isComplete,
      }).finally(() => {
        this.#isLate = false;
      });
      this.#adopt(devices);
      return devices;
    };
    try {
      if (this.#isLate) throw late();
      return await inTime(clock, scanTimeoutMs, this.#scans.run(scan), () => {
        this.#isLate = true;
        return late();
      });
    } catch (cause) {
      this.#devices = [];
      const text = `the PCI and USB devices of ${host} cannot be read: ${(cause as Error).message}`;
      throw new HoldfastError('path-unusable', text, { cause });
    }
  }

  #adopt(devices: readonly FoundDevice[]): void {
    const nowMs = this.#options.clock.now();
    this.#devices = devices;
    const since = this.#free().map(
      ({ address }) => [address, this.#freeSinceMs.get(address) ?? nowMs] as const,
    );
    this.#freeSinceMs = new Map(since);
  }

  /** Scans now, and then for as long as there are members, or devices to give back. */
  #watch(): void {
    const { clock, log } = this.#options;
    const members = this.#members;
    if (this.#isInRound || members === null || !this.#isAdopted) return;
    this.#nextRound?.cancel();
    this.#isInRound = true;
    void this.#round()
      .catch((error: unknown) => log.debug(`cannot examine the devices of pools: ${String(error)}`))
      .then((isOver) => {
        this.#isInRound = false;
        if (members !== this.#members) this.#watch();
        else if (isOver !== true)
          this.#nextRound = atTick(clock, scanIntervalMs, () => this.#watch());
      });
  }

  async #round(): Promise<boolean> {
    const taken = await this.#drivers.taken();
    if (this.#members?.length === 0 && taken.length + this.#held().length === 0) return true;
    await this.#scan(false);
    for (const address of taken) {
      if (this.#isNeeded(address) || this.#hasFailed(address)) continue;
      // Unbinding would wait for another program's guest, and make it eject the device.
      const path = await this.tree.resolved(pciFolder(address));
      const uses = path === null ? [] : await findHostUses(this.#search, [path]);
      const mayBeOpen = uses.some(
        (use) => ['in-use', 'unknown'].includes(use.kind) && use.path === path,
      );
      if (mayBeOpen || this.#isNeeded(address)) continue;
      this.#failures.set(address, {
        detail: 'it is returning to the host',
        untilMs: Number.POSITIVE_INFINITY,
      });
      await this.#change(address, this.#drivers.giveBack(address));
    }
    return false;
  }

  /** Whether it is in a pool or a guest has it, as a device or as a function of one. */
  #isNeeded(address: string): boolean {
    const members = this.#members ?? [];
    const claims = [
      ...members.map((member) => locate(member, this.#devices)?.claim),
      ...this.#held().map(({ claim }) => claim),
    ];
    return (
      members.some((member) => member.address === address) ||
      claims.some((claim) => claim && addressesOf(claim).includes(address))
    );
  }
}

function absenceOf(
  member: Omit<PoolMember, 'pool'>,
  devices: readonly FoundDevice[],
): DeviceObstacle {
  const other = devices.find(
    ({ bus, address }) => bus === member.bus && address === member.address,
  );
  if (other === undefined || member.serial !== undefined) {
    return { kind: 'missing', detail: 'it is not plugged in' };
  }
  const ids = ({ vendor, product }: typeof member) => `${vendor}:${product}`;
  return { kind: 'other-device', detail: `its address now has ${ids(other)}, not ${ids(member)}` };
}

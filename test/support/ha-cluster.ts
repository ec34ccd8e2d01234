// A cluster of HA modules on virtual time. The object store and the runners are fakes that the test controls: what is
// accessible to whom, how long leases last, how a start ends.

import type { Ha, HaStorage } from '../../src/ha/api.ts';
import { createHa } from '../../src/ha/ha.ts';
import { ClusterClock } from '../../src/ha/membership/cluster-clock.ts';
import { type ErrorCode, HoldfastError } from '../../src/model/errors.ts';
import type { ClusterEvent } from '../../src/model/events.ts';
import { protectionKey, readProtection } from '../../src/model/ha/protection.ts';
import { attemptsKey, type RestartReason } from '../../src/model/ha/restart.ts';
import {
  type Epoch,
  epoch,
  type HostId,
  hostId,
  objectId,
  type VmId,
  vmId,
} from '../../src/model/ids.ts';
import type { JsonValue } from '../../src/model/json.ts';
import { timings } from '../../src/model/limits.ts';
import { healthyLink } from '../../src/model/link-health.ts';
import type { RestartPriority } from '../../src/model/vm/vm.ts';
import { createPeer, type Peer } from '../../src/peer/peer.ts';
import type { Log } from '../../src/ports/log.ts';
import { noProbe } from '../../src/ports/probe.ts';
import type {
  IncomingVm,
  Migrations,
  PowerListener,
  RunningVm,
  StartOptions,
  VmRunner,
} from '../../src/runner/api.ts';
import type { Accessibility, ValueOfVm, VmView } from '../../src/storage/api/storage.ts';
import { memorySettings } from './memory-settings.ts';
import { SeededRandom } from './seeded-random.ts';
import { TestNetwork, VirtualClock } from './virtual-ports.ts';

const MiB = 2 ** 20;

interface FakeVm {
  readonly vm: VmId;
  readonly name: string;
  readonly memoryBytes: number;
  readonly isProtected: boolean;
  readonly priority: RestartPriority;
  dataHosts: HostId[];
  holder: HostId | null;
  epoch: number;
  protection: JsonValue | undefined;
  attempts: JsonValue | undefined;
  /** Given with the last start by HA. */
  proof: RestartReason | null;
  /** Hosts that cannot reach all objects of the VM. */
  readonly hiddenFrom: Set<HostId>;
  revision: number;
}

interface Watcher {
  readonly host: HostId;
  readonly access: ((vms: readonly VmId[]) => void)[];
  readonly metadata: ((vms: readonly VmId[]) => void)[];
}

export interface FakeHost {
  readonly host: HostId;
  ha: Ha & { start(): void; stop(): void };
  readonly runner: FakeRunner;
  readonly peer: Peer;
  readonly events: ClusterEvent[];
  kill(): void;
  clock: ReturnType<typeof freezable>;
}

/** Starts the VMs that it is told to, after a delay, unless the test has other plans for its next starts. */
export class FakeRunner implements VmRunner {
  readonly host: HostId;
  startDelayMs = 100;
  readyDelayMs = 500;
  memoryBytes = 8192 * MiB;
  /** How the next starts end; `hang` never answers. */
  plans: (ErrorCode | 'hang')[] = [];
  starts: VmId[] = [];
  /** Guests that were ended because they hung. */
  ended: VmId[] = [];
  inFlight = new Map<VmId, number>();
  mostInFlight = 0;
  readonly vms = new Map<VmId, RunningVm>();
  readonly #cluster: HaCluster;
  readonly #listeners: (() => void)[] = [];
  readonly #onListeners: PowerListener[] = [];
  readonly #offListeners: PowerListener[] = [];

  constructor(host: HostId, cluster: HaCluster) {
    this.host = host;
    this.#cluster = cluster;
  }

  /** Its guests do not migrate. */
  readonly migrations: Migrations = {
    start: () => Promise.reject(new HoldfastError('conflict', 'This runner migrates no VMs')),
    cancel: () => Promise.reject(new HoldfastError('conflict', 'This runner migrates no VMs')),
    list: () => [],
    onChange() {},
  };

  incoming(): readonly IncomingVm[] {
    return [];
  }

  offer(): undefined {
    return undefined;
  }

  async start(vm: VmId, options: StartOptions): Promise<Epoch> {
    if (this.#cluster.isWitness(this.host)) {
      throw new HoldfastError('no-capacity', `${this.host} is a witness and runs no VMs`);
    }
    const fake = this.#cluster.vm(vm);
    this.starts.push(vm);
    const flying = (this.inFlight.get(vm) ?? 0) + 1;
    this.inFlight.set(vm, flying);
    this.mostInFlight = Math.max(
      this.mostInFlight,
      [...this.inFlight.values()].reduce((a, b) => a + b, 0),
    );
    if (flying > 1 && options.byHa)
      this.#cluster.violations.push(`two starts of ${vm} on ${this.host}`);
    try {
      await this.#cluster.sleep(this.startDelayMs / 2);
      const plan = this.plans.shift();
      if (plan === 'hang') await new Promise(() => {});
      if (plan !== undefined)
        throw new HoldfastError(plan as ErrorCode, `${this.host} says ${plan}`);
      if (fake.hiddenFrom.has(this.host)) throw new HoldfastError('inaccessible', 'no majority');
      if (this.#cluster.remainingMs(fake) > 0)
        throw new HoldfastError('lock-held', `${fake.holder} holds it`);
      if (options.byHa && readProtection(fake.protection)?.protected !== true) {
        throw new HoldfastError('not-protected', 'switched off');
      }
      fake.holder = this.host;
      fake.epoch += 1;
      fake.revision += 1;
      if (options.proof !== undefined) fake.proof = options.proof;
      const at = epoch(fake.epoch);
      this.#set({ ...this.#row(fake, at), state: 'starting' });
      await this.#cluster.sleep(this.startDelayMs / 2);
      if (this.#cluster.isDown(this.host)) throw new HoldfastError('stopped', 'dead');
      this.#set({ ...this.#row(fake, at), state: 'running' });
      void this.#cluster.sleep(this.readyDelayMs).then(() => {
        const now = this.vms.get(vm);
        if (now?.epoch === at) this.#set({ ...now, ready: true, wasHeard: true });
      });
      for (const listener of this.#onListeners) listener(vm, at);
      return at;
    } finally {
      this.inFlight.set(vm, (this.inFlight.get(vm) ?? 1) - 1);
    }
  }

  /** Does what a user's power-off does: the lock is given back and the protection cleared in one change. */
  powerOff(vm: VmId): void {
    const fake = this.#cluster.vm(vm);
    for (const listener of this.#offListeners) listener(vm, epoch(fake.epoch));
    fake.holder = null;
    fake.revision += 1;
    fake.protection = {
      protected: false,
      epoch: fake.epoch,
      priority: 'medium',
      memoryBytes: 1,
      cpus: 1,
    };
    this.vms.delete(vm);
    this.#cluster.notifyMetadata(vm);
    this.changed();
  }

  /** The guest's process ends; the lock is given back, the protection stays. */
  guestExits(vm: VmId): void {
    const fake = this.#cluster.vm(vm);
    if (this.vms.delete(vm)) fake.holder = null;
    this.changed();
  }

  /** The guest hangs, or is heard again. */
  hangs(vm: VmId, hung: boolean): void {
    const row = this.vms.get(vm);
    if (row !== undefined) this.#set({ ...row, hung });
  }

  drain(): null {
    return null;
  }

  diskWaits = () => [];
  assertResources = async () => {};
  probeStorages = async () => {};
  reachesImages = async () => true;
  completedOnCeph = async () => null;
  recordPowerOff = async () => false;

  async killHung(vm: VmId, at: Epoch): Promise<void> {
    const row = this.vms.get(vm);
    if (row?.hung !== true || row.epoch !== at) {
      throw new HoldfastError('conflict', `${vm} does not hang here`);
    }
    this.ended.push(vm);
    this.guestExits(vm);
  }

  /** The guest is paused because it has no lease, or goes on. */
  stands(vm: VmId, isPaused: boolean): void {
    const row = this.vms.get(vm);
    if (row !== undefined) this.#set({ ...row, state: isPaused ? 'paused' : 'running' });
  }

  running = (): RunningVm[] => [...this.vms.values()];
  capacity = () => ({ cpus: 4, memoryBytes: this.memoryBytes });
  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }
  onPoweredOn(listener: PowerListener): void {
    this.#onListeners.push(listener);
  }
  onPoweredOff(listener: PowerListener): void {
    this.#offListeners.push(listener);
  }
  changed(): void {
    for (const listener of this.#listeners) listener();
  }

  #row(fake: FakeVm, at: Epoch): RunningVm {
    const { vm, name, memoryBytes } = fake;
    return {
      vm,
      name,
      epoch: at,
      state: 'starting',
      ready: false,
      wasHeard: false,
      hung: false,
      cpus: 1,
      memoryBytes,
    };
  }

  #set(row: RunningVm): void {
    this.vms.set(row.vm, row);
    this.changed();
  }
}

export class HaCluster {
  readonly clock = new VirtualClock();
  readonly random: SeededRandom;
  readonly network: TestNetwork;
  readonly hosts = new Map<HostId, FakeHost>();
  readonly violations: string[] = [];
  readonly log: string[] = [];
  /** Groups of hosts that the storage network separates; hosts in no group reach all others. */
  storageGroups: HostId[][] = [];
  leaseMs = 4000;
  /** How the next SETs end: with this error, or after so many milliseconds. */
  setPlans: (ErrorCode | number)[] = [];
  sets: string[] = [];
  /** VMs with an undecided change on a voter: that their user switches them off. */
  readonly halfOff = new Set<VmId>();
  gets = 0;
  readonly #vms = new Map<VmId, FakeVm>();
  readonly settings = memorySettings();
  readonly #watchers = new Map<HostId, Watcher>();
  readonly #diedAt = new Map<HostId, number>();
  /** Hosts that are alive but cannot renew their leases, and since when. */
  readonly #cutOffAt = new Map<HostId, number>();
  readonly #names: HostId[];
  readonly #witnesses: ReadonlySet<HostId>;

  constructor(
    names: readonly string[],
    options: { seed?: number; witnesses?: readonly string[] } = {},
  ) {
    this.random = new SeededRandom(options.seed ?? 1);
    this.network = new TestNetwork(this.clock, this.random.stream('network'));
    this.#names = names.map(hostId);
    this.#witnesses = new Set((options.witnesses ?? []).map(hostId));
  }

  host(name: string): FakeHost {
    const host = this.hosts.get(hostId(name));
    if (host === undefined) throw new Error(`no host ${name}`);
    return host;
  }

  boot(...names: string[]): void {
    for (const name of names.length === 0 ? this.#names : names.map(hostId)) this.#boot(name);
  }

  #boot(host: HostId): void {
    this.#diedAt.delete(host);
    for (const fake of this.#vms.values()) {
      if (fake.holder === host) fake.holder = null; // as a host releases what it does not run
    }
    const process = this.clock.process();
    const clock = freezable(process);
    const log = this.#logOf(host);
    const transport = this.network.attach(host);
    const peer = createPeer({ self: host, network: 'ha', transport, clock, log });
    const runner = new FakeRunner(host, this);
    const events: ClusterEvent[] = [];
    this.#watchers.set(host, { host, access: [], metadata: [] });
    const ha = createHa({
      self: host,
      kind: this.isWitness(host) ? 'witness' : 'full',
      members: () => this.#names,
      peer,
      clock: new ClusterClock(clock, host, () => this.#names),
      random: this.random.stream(`${host}/${this.clock.now()}`),
      log,
      probe: noProbe,
      timings,
      storage: this.#storageOf(host),
      runner,
      settings: this.settings,
      emit: (event) => void events.push(event),
    });
    peer.start();
    transport.setPeers(new Map(this.#names.filter((it) => it !== host).map((it) => [it, it])));
    ha.start();
    const kill = () => {
      process.kill();
      this.network.detach(host);
      this.#watchers.delete(host);
      this.#diedAt.set(host, this.clock.now());
      runner.vms.clear();
      this.hosts.delete(host);
    };
    this.hosts.set(host, { host, ha, runner, peer, events, kill, clock });
  }

  addVm(
    name: string,
    options: {
      memoryMiB?: number;
      isProtected?: boolean;
      priority?: RestartPriority;
      data?: string[];
    } = {},
  ): VmId {
    const vm = vmId(name);
    this.#vms.set(vm, {
      vm,
      name,
      memoryBytes: (options.memoryMiB ?? 1024) * MiB,
      isProtected: options.isProtected ?? true,
      priority: options.priority ?? 'medium',
      dataHosts: (options.data ?? []).map(hostId),
      holder: null,
      epoch: 0,
      protection: undefined,
      attempts: undefined,
      proof: null,
      hiddenFrom: new Set(),
      revision: 1,
    });
    return vm;
  }

  vm(vm: VmId): FakeVm {
    const fake = this.#vms.get(vm);
    if (fake === undefined) throw new Error(`no VM ${vm}`);
    return fake;
  }

  /** Powers the VM on as a user, on that host. */
  async powerOn(vm: VmId, on: string): Promise<void> {
    await this.clock.wait(this.host(on).runner.start(vm, { byHa: false }));
  }

  /** Makes a VM's objects inaccessible to these hosts, and accessible to all others. */
  hide(vm: VmId, from: readonly string[]): void {
    const fake = this.vm(vm);
    const before = new Set(fake.hiddenFrom);
    fake.hiddenFrom.clear();
    for (const host of from) fake.hiddenFrom.add(hostId(host));
    for (const host of before) {
      if (fake.hiddenFrom.has(host)) continue;
      for (const listener of this.#watchers.get(host)?.access ?? []) listener([vm]);
    }
  }

  runsOn(vm: VmId): string[] {
    return [...this.hosts.values()].filter((it) => it.runner.vms.has(vm)).map((it) => it.host);
  }

  masters(): string[] {
    return [...this.hosts.values()]
      .filter((it) => it.ha.master() === it.host)
      .map((it) => it.host)
      .sort();
  }

  run(ms: number): Promise<void> {
    return this.clock.run(ms);
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.clock.after(ms, resolve));
  }

  isWitness(host: HostId): boolean {
    return this.#witnesses.has(host);
  }

  isDown(host: HostId): boolean {
    return this.#diedAt.has(host);
  }

  errors(): string[] {
    return this.log.filter((line) => line.includes(' error '));
  }

  remainingMs(fake: FakeVm): number {
    if (fake.holder === null) return 0;
    const diedAt = this.#diedAt.get(fake.holder) ?? this.#cutOffAt.get(fake.holder);
    if (diedAt === undefined) return this.hosts.has(fake.holder) ? this.leaseMs : 0;
    return Math.max(0, diedAt + this.leaseMs - this.clock.now());
  }

  /** From now on the host cannot renew its leases. */
  leaseEnds(host: HostId): void {
    this.#cutOffAt.set(host, this.clock.now());
  }

  notifyMetadata(vm: VmId): void {
    for (const watcher of this.#watchers.values()) {
      if (this.vm(vm).hiddenFrom.has(watcher.host)) continue;
      this.clock.after(1, () => {
        for (const listener of watcher.metadata) listener([vm]);
      });
    }
  }

  reaches(a: HostId, b: HostId): boolean {
    if (a === b) return true;
    if (!this.hosts.has(b)) {
      const diedAt = this.#diedAt.get(b);
      return diedAt !== undefined && this.clock.now() - diedAt < timings.failAfterMs;
    }
    const group = this.storageGroups.find((it) => it.includes(a));
    return (
      group === undefined || group.includes(b) || !this.storageGroups.some((it) => it.includes(b))
    );
  }

  #access(host: HostId, vm: VmId): Accessibility {
    if (!this.vm(vm).hiddenFrom.has(host)) return { accessible: true };
    return {
      accessible: false,
      object: objectId(`${vm}-ns`),
      hosts: [],
      text: `${vm} lacks a majority`,
    };
  }

  #view(host: HostId, fake: FakeVm): VmView {
    const { vm, name, memoryBytes, isProtected, priority, dataHosts, holder } = fake;
    const spec = {
      name,
      cpus: 1,
      memoryBytes,
      boot: 'disk',
      disks: [],
      protected: isProtected,
      priority,
    };
    const lock = { holder, epoch: epoch(fake.epoch) };
    const accessible = this.#access(host, vm);
    const detached: string[] = [];
    return {
      vm,
      name,
      spec,
      activeSpec: spec,
      needs: [],
      lifecycle: 'ready',
      lock,
      repairedBy: null,
      accessible,
      dataHosts,
      detached,
      revision: fake.revision,
    };
  }

  async #set(
    host: HostId,
    vm: VmId,
    key: string,
    value: JsonValue,
    at: number | undefined,
  ): Promise<void> {
    const fake = this.vm(vm);
    const plan = key === protectionKey ? this.setPlans.shift() : undefined;
    if (key === protectionKey) this.sets.push(`${vm} by ${host}`);
    await this.sleep(typeof plan === 'number' ? plan : 5);
    if (typeof plan === 'string') throw new HoldfastError(plan, 'as planned');
    if (fake.hiddenFrom.has(host))
      throw new HoldfastError('inaccessible', `${vm} lacks a majority`);
    if (at !== undefined && (fake.holder === null || fake.epoch !== at)) {
      throw new HoldfastError('conflict', `${vm} is not held at epoch ${at}`);
    }
    if (key === attemptsKey) fake.attempts = value;
    else fake.protection = value;
    fake.revision += 1;
    this.notifyMetadata(vm);
  }

  #storageOf(host: HostId): HaStorage {
    const unused = () => {
      throw new Error('not used by HA');
    };
    return {
      caughtUp: async () => {},
      changeSpec: unused,
      newVmId: unused,
      trialPlacement: unused,
      setMetadata: (vm, _service, key, value, condition) =>
        this.#set(host, vm, key, value, condition?.heldAtEpoch),
      getMetadata: (_service, key) => {
        if (key === protectionKey) this.gets += 1;
        const values: ValueOfVm[] = [];
        const lastKnown: ValueOfVm[] = [];
        for (const { vm, attempts, protection, hiddenFrom } of this.#vms.values()) {
          const value = key === attemptsKey ? attempts : protection;
          if (value !== undefined) (hiddenFrom.has(host) ? lastKnown : values).push({ vm, value });
        }
        return { values, lastKnown, objectReads: 0 };
      },
      accessibility: (vms = [...this.#vms.values()].map(({ vm }) => vm)) =>
        new Map(vms.map((vm) => [vm, this.#access(host, vm)])),
      watchAccessibility: (listener) => void this.#watchers.get(host)?.access.push(listener),
      watchMetadata: (_service, listener) => void this.#watchers.get(host)?.metadata.push(listener),
      reachableHosts: () => this.#names.filter((it) => this.reaches(host, it)),
      linkHealth: () => healthyLink,
      dropsLargeFrames: () => false,
      silentForMs: () => null,
      delayEvictions: () => {},
      siteOf: () => null,
      prepareTakeover: () => {},
      hosts: () => [],
      vms: () => [...this.#vms.values()].map((fake) => this.#view(host, fake)),
      vmIds: () => [...this.#vms.keys()],
      vm: (vm) => {
        const fake = this.#vms.get(vm);
        return fake === undefined ? null : this.#view(host, fake);
      },
      lockStatus: async (vm) => {
        const fake = this.vm(vm);
        await this.sleep(2);
        if (fake.hiddenFrom.has(host))
          throw new HoldfastError('inaccessible', `${vm} lacks a majority`);
        return {
          holder: fake.holder,
          epoch: epoch(fake.epoch),
          isProtected: readProtection(fake.protection)?.protected === true && !this.halfOff.has(vm),
          remainingMs: this.remainingMs(fake),
        };
      },
      vmsNamed: () => [],
      leaseDeadline: () => null,
      hasStore: () => true,
      withhold: unused,
      objects: () => [],
      object: () => null,
      setAllMetadata: async () => [],
      exportEntries: unused,
      importEntries: unused,
      onLease: () => {},
      createVm: unused,
      removeVm: unused,
      lock: unused,
      adopt: unused,
      unlock: unused,
    };
  }

  #logOf(host: HostId): Log {
    const write = (level: string) => (message: string) => {
      this.log.push(`${(this.clock.now() / 1000).toFixed(3)}s ${host} ${level} ${message}`);
    };
    const log: Log = {
      debug: write('debug'),
      info: write('info'),
      warn: write('warn'),
      error: write('error'),
      child: () => log,
    };
    return log;
  }
}

/** A clock of a process whose timers do not fire while `frozen`, but late. */
function freezable(process: ReturnType<VirtualClock['process']>) {
  const clock = {
    now: () => process.now(),
    wallTime: () => process.wallTime(),
    frozen: false,
    after(delayMs: number, callback: () => void) {
      const late = (): void => {
        if (clock.frozen) process.after(50, late);
        else callback();
      };
      return process.after(delayMs, late);
    },
    defer: (callback: () => void) => void clock.after(0, callback),
  };
  return clock;
}

/** A cluster whose hosts have all run for this long. */
export async function bootedCluster(
  runMs: number,
  ...how: ConstructorParameters<typeof HaCluster>
): Promise<HaCluster> {
  const it = new HaCluster(...how);
  it.boot();
  await it.run(runMs);
  return it;
}

/** Adds VMs, and starts them on this host. */
export async function runningVms(
  it: HaCluster,
  count: number,
  on: string,
  memoryMiB = 512,
): Promise<VmId[]> {
  const vms = Array.from({ length: count }, (_, index) =>
    it.addVm(`${on}-v${index}`, { memoryMiB }),
  );
  for (const vm of vms) await it.powerOn(vm, on);
  await it.run(1000);
  return vms;
}

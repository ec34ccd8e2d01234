// The fixture of the cluster tests: a small simulated cluster of equal hosts, with calls that advance virtual time. A
// test fails at its end if an invariant of the simulator was violated, unless it calls `allowViolation`.

import { crc32 } from 'node:zlib';
import { onTestFailed, onTestFinished } from 'vitest';
import type { Host } from '../../src/host/create-host.ts';
import type { VmRequest } from '../../src/manager/api.ts';
import { type Build, formatLevelFile, oldestLevel } from '../../src/model/feature-level.ts';
import { type HostId, hostId } from '../../src/model/ids.ts';
import { type Timings, timings } from '../../src/model/limits.ts';
import { isPathDisk } from '../../src/model/vm/vm.ts';
import { inOwnTurn, settlePromises } from '../../src/platform/promises.ts';
import type { Point } from '../../src/ports/probe.ts';
import { scenarioCeph } from '../../src/scenario/cluster.ts';
import { Invariants } from '../../src/simulator/checkers/invariants.ts';
import type { InvariantName } from '../../src/simulator/checkers/violation.ts';
import { cephDefinition } from '../../src/simulator/world/ceph/ceph.ts';
import type { PoolShape } from '../../src/simulator/world/ceph/rados.ts';
import type { DeviceSize } from '../../src/simulator/world/disk/devices.ts';
import type { VirtualGuest } from '../../src/simulator/world/guest/guest.ts';
import type { Machine as VirtualMachine } from '../../src/simulator/world/machine.ts';
import { World, type WorldOptions } from '../../src/simulator/world/world.ts';

export const MiB = 2 ** 20;
export const GiB = 2 ** 30;
/** Size of each disk on storage that all hosts see. */
const sharedDiskBytes = 4 * MiB;

/** A second device for each host, and a policy that puts two replicas on such devices. */
export const fastDevices = [{ name: 'nvme', class: 'fast', diskBytes: 1000 * MiB }] as const;
export const fastPolicy = { failuresToTolerate: 1, stripes: 1, deviceClass: 'fast' } as const;

export interface ClusterOptions {
  readonly hosts: number;
  readonly seed?: number;
  /** What comes before a host's number in its name; by default `host-`. */
  readonly hostPrefix?: string;
  /** The memory of each host, and the size of its main device. */
  readonly memoryBytes?: number;
  readonly diskBytes?: number;
  /** Names of the hosts that only vote. */
  readonly witnesses?: readonly string[];
  /** The site of each host, in their order. */
  readonly sites?: readonly string[];
  /** The number of CPUs of each host, in their order. */
  readonly cpus?: readonly number[];
  /** The number of I/O workers of each host, in their order. */
  readonly workers?: readonly number[];
  /** Further devices of each host, beside its main one. */
  readonly devices?: readonly DeviceSize[];
  /** The hosts have keepers. Otherwise the other hosts treat a silent daemon like a dead host. */
  readonly keepers?: true;
  readonly timings?: Partial<Timings>;
  readonly parts?: WorldOptions['parts'];
  /** Guests can open images on `world.ceph`, which has this shape; `true`: 3 OSDs, `size` 3 and `min_size` 2. */
  readonly ceph?: true | PoolShape;
  /** The cluster is of the last release, and its hosts run that until a test gives them another build. */
  readonly isLastRelease?: boolean;
  /** See `Probe.forcesQcow2`. */
  readonly forcesQcow2?: boolean;
  /** The pause between two writes of a guest. A longer one makes a long test faster. */
  readonly writeIntervalMs?: number;
}

export const lastRelease: Build = { version: '0.8.0', supportedLevel: oldestLevel };

export class Cluster {
  readonly world: World;
  readonly machines: readonly Machine[];
  readonly log: string[] = [];
  readonly points: Point[] = [];
  readonly #invariants: Invariants;
  readonly #allowed = new Set<InvariantName>();
  readonly #writes = new Map<string, number>();
  readonly #boots = new Map<string, number>();
  readonly #known = new Set<VirtualGuest>();
  /** The workload of all guests. A test may change it at any time. */
  readonly workload = { intervalMs: 200, blocks: 4, forcesQcow2: false };

  /** A cluster whose hosts are up and have a master. */
  static async started(options: ClusterOptions): Promise<Cluster> {
    const cluster = new Cluster(options);
    await cluster.start();
    return cluster;
  }

  constructor(options: ClusterOptions) {
    if (options.writeIntervalMs !== undefined) this.workload.intervalMs = options.writeIntervalMs;
    this.workload.forcesQcow2 = options.forcesQcow2 === true;
    const nameOf = (index: number) => `${options.hostPrefix ?? 'host-'}${index + 1}`;
    this.world = new World({
      seed: options.seed ?? 1,
      hosts: Array.from({ length: options.hosts }, (_, index) => ({
        name: nameOf(index),
        kind: options.witnesses?.includes(nameOf(index)) === true ? 'witness' : 'full',
        site: options.sites?.[index] ?? null,
        drift: 0,
        cpus: options.cpus?.[index] ?? 8,
        ...(options.workers && { workers: options.workers[index] ?? 0 }),
        memoryBytes: options.memoryBytes ?? 8 * GiB,
        diskBytes: options.diskBytes ?? 64 * GiB,
        devices: options.devices ?? [],
      })),
      networks: 'separate',
      loss: { storage: 0, ha: 0 },
      ...(options.ceph === undefined
        ? {}
        : { ceph: options.ceph === true ? scenarioCeph : options.ceph }),
      timings: { ...timings, ...options.timings },
      workload: this.workload,
      ...(options.parts && { parts: options.parts }),
      settle: settlePromises(),
      crc32,
      log: (line) => this.log.push(line),
    });
    for (const machine of options.isLastRelease === true ? this.world.machines : []) {
      machine.build = lastRelease;
      machine.config.levelFile = formatLevelFile({ floor: oldestLevel, level: oldestLevel });
    }
    if (options.keepers) for (const machine of this.world.machines) machine.installKeeper();
    this.machines = this.world.machines.map((machine) => new Machine(this, machine));
    this.#invariants = new Invariants(this.world);
    onTestFinished(() => {
      this.#invariants.finish();
      this.assertSafe();
    });
    onTestFailed(() => console.log(this.log.slice(-80).join('\n')));
    this.world.begin();
    this.world.observe({
      reached: (_, point) => this.points.push(point),
      emitted: (machine, { type, vmName, vm }) => {
        if (vmName === undefined) return;
        // The world knows VMs by their names, so a renamed one is new to it.
        if (type !== 'vm.created' && (type !== 'vm.changed' || this.world.hasVm(vmName))) return;
        const disks = machine.host?.manager.vm(vm ?? vmName).spec.disks ?? [];
        this.world.addVm(
          vmName,
          disks.map((disk) => (isPathDisk(disk) ? sharedDiskBytes : disk.sizeBytes)),
        );
      },
      acknowledged: (_, guest) => count(this.#writes, guest.name),
      guestChanged: (_, guest) => {
        if (this.#known.has(guest) || guest.hasMigratedIn) return;
        this.#known.add(guest);
        count(this.#boots, guest.name);
      },
    });
  }

  machine(name: string): Machine {
    const found = this.machines.find((one) => one.name === name);
    if (found === undefined) throw new Error(`no machine ${name}`);
    return found;
  }

  /** Defines `world.ceph` as a storage on all hosts, without the checks of `storage add`. */
  async addCeph(name: string = scenarioCeph.storage): Promise<void> {
    const host = this.world.answering()?.host;
    if (host == null) throw new Error('no daemon is up');
    await this.wait(host.settings.set('storage', cephDefinition, name));
  }

  /** Makes the VM `web` with these disks, by default on the first three hosts. All hosts have heard of it when this
   * resolves. */
  async makeWeb(
    request: Pick<VmRequest, 'disks'> & Partial<VmRequest>,
    by = 'host-1',
  ): Promise<void> {
    const { manager } = this.machine(by);
    const hosts = this.machines.slice(0, 3).map(({ name }) => name);
    await this.wait(manager.createVm({ name: 'web', memoryBytes: 96 * MiB, hosts, ...request }));
    await this.run(1000);
  }

  /** Like `makeWeb`, but also starts the VM on host-1, where its guest writes. */
  async runWeb(request: Parameters<Cluster['makeWeb']>[0]): Promise<void> {
    await this.makeWeb(request);
    await this.machine('host-1').startVm('web');
    await this.run(3000);
  }

  /** Makes the file systems of all hosts hide their holes, for a test in which copying an empty disk has to take time. */
  hideHoles(): void {
    for (const { virtual } of this.machines) {
      for (const { disk } of [virtual, ...virtual.devices]) disk.reportsHoles = false;
    }
  }

  now(): number {
    return this.world.nowMs();
  }

  async start(): Promise<void> {
    for (const machine of this.machines) machine.virtual.powerOn();
    await this.until(
      () => this.machines.every((one) => one.host?.manager.status().master != null),
      15_000,
    );
  }

  /** Lets time pass. */
  run(ms: number): Promise<void> {
    return inOwnTurn(() => this.world.time.advance(ms));
  }

  wait<T>(promise: Promise<T>): Promise<T> {
    promise.catch(() => undefined); // it may be rejected before anybody waits for it
    return inOwnTurn(() => this.world.time.await(promise));
  }

  async until(condition: () => boolean, limitMs: number, everyMs?: number): Promise<void> {
    const isSo = await inOwnTurn(() => this.world.time.advanceUntil(condition, limitMs, everyMs));
    if (!isSo) throw new Error(`still not so after ${limitMs} ms of virtual time`);
  }

  /** The hosts on which the VM runs (and is not paused) now. */
  running(name: string): HostId[] {
    return this.machines.flatMap((machine) => (machine.isRunning(name) ? [machine.name] : []));
  }

  /** Number of writes of the VM's guests that were acknowledged. */
  writes(name: string): number {
    return this.#writes.get(name) ?? 0;
  }

  /** Number of guests of the VM that were started. */
  boots(name: string): number {
    return this.#boots.get(name) ?? 0;
  }

  /** The committed records. */
  get ledger(): Invariants['ledger'] {
    return this.#invariants.ledger;
  }

  /** Exempts invariants, for a test that loses data on purpose. Say why in a comment at the call. */
  allowViolation(...invariants: InvariantName[]): void {
    for (const invariant of invariants) this.#allowed.add(invariant);
  }

  /** Throws if an invariant has been violated. Runs by itself at the end of each test. */
  assertSafe(): void {
    // By the counts: the list of violations is capped, and allowed ones may have filled it.
    const broken = this.#invariants
      .results()
      .find(({ name, violations }) => violations > 0 && !this.#allowed.has(name));
    if (broken === undefined) return;
    const first = this.#invariants.violations.find(({ invariant }) => invariant === broken.name);
    throw new Error(`Invariant ${broken.name} violated: ${first?.text ?? ''}`);
  }
}

/** One machine of the world, with calls that wait. */
export class Machine {
  readonly virtual: VirtualMachine;
  readonly events: { readonly text: string }[] = [];
  readonly #cluster: Cluster;

  constructor(cluster: Cluster, virtual: VirtualMachine) {
    this.#cluster = cluster;
    this.virtual = virtual;
    cluster.world.observe({
      emitted: (machine, event) => {
        if (machine === virtual) this.events.push(event);
      },
    });
  }

  get name(): HostId {
    return this.virtual.name;
  }

  get disk() {
    return this.virtual.disk;
  }

  get guests() {
    return this.virtual.guests;
  }

  get host(): Host | null {
    return this.virtual.host;
  }

  get manager() {
    if (this.host === null) throw new Error(`${this.name} is down`);
    return this.host.manager;
  }

  isRunning(name: string): boolean {
    return this.virtual.guest(name)?.state === 'running';
  }

  guest(name: string): VirtualGuest {
    const guest = this.virtual.guest(name);
    if (guest === null) throw new Error(`${name} is not on ${this.name}`);
    return guest;
  }

  /** Asks this host to start the VM, by default on itself. */
  startVm(name: string, on: string = this.name) {
    return this.#cluster.wait(this.manager.startVm(name, { on: hostId(on) }));
  }

  /** Switches the machine on, or starts its daemon, and waits until that is up. */
  async boot(): Promise<void> {
    this.virtual.powerOn();
    this.virtual.startDaemon();
    await this.#cluster.until(() => this.host !== null, 10_000);
  }

  /** Kills the daemon (kill -9); its guests run on until their deadlines. */
  killDaemon(): void {
    this.virtual.killDaemon();
  }

  /** Cuts the power: daemon, guards and guests end, and writes that were not synced may be lost. */
  crash(): void {
    this.virtual.cutPower();
  }
}

function count(counts: Map<string, number>, name: string): void {
  counts.set(name, (counts.get(name) ?? 0) + 1);
}

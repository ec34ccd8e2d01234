// The simulated world: machines that run the production code, two networks between them, and virtual time. The options
// and the seed determine everything that happens. Observers see all of it and may inject faults; the hosts do not know
// of them.

import type { Member } from '../../host/members.ts';
import type { Manager } from '../../manager/api.ts';
import { type Ballot, compareBallots } from '../../model/ballot.ts';
import type { HostKind } from '../../model/host.ts';
import { type HostId, hostId, type VmId } from '../../model/ids.ts';
import type { NamespaceRecord } from '../../model/record.ts';
import { hasSecondPath } from '../../model/settings/settings.ts';
import { isPathDisk, specOf } from '../../model/vm/vm.ts';
import { poisonFreeBuffers } from '../../ports/buffers.ts';
import type { Point } from '../../ports/probe.ts';
import { directionsBetween, type NetworkChoice, type SitePair } from '../../scenario/cluster.ts';
import { VirtualCeph } from './ceph/ceph.ts';
import type { PoolShape } from './ceph/rados.ts';
import { Copies } from './copies/copies.ts';
import { Imports } from './copies/imports.ts';
import { KeptBackups } from './copies/kept-backups.ts';
import { followRestore, setAsideFormerDisks } from './copies/restore-truth.ts';
import { createDaemon } from './daemon.ts';
import { followReturn, keepBinned } from './disk/binned-disks.ts';
import type { DiskWatcher } from './disk/disk.ts';
import { diskRenewals } from './disk/disk-renewals.ts';
import { SharedDisk } from './disk/shared-disk.ts';
import { blockBytes, DiskTruth } from './guest/disk-truth.ts';
import { GuestLoad } from './guest/load.ts';
import type { DisksOfVm } from './guest/program.ts';
import { numberOf } from './guest/program.ts';
import { guestSurroundings, programSurroundings } from './guest-surroundings.ts';
import { followSnapshots } from './layers/snapshot-truth.ts';
import {
  Machine,
  type MachineOptions,
  type MachineSize,
  type News,
  type Observer,
  type Surroundings,
} from './machine.ts';
import { type Line, VirtualNetwork } from './network.ts';
import { SeededRandom } from './random.ts';
import { VirtualTime } from './time.ts';
import { Names } from './trace.ts';

export interface WorldHost extends MachineSize {
  readonly name: string;
  readonly kind: HostKind;
  readonly site?: string | null;
  /** How much faster its clock runs, as a fraction. */
  readonly drift: number;
}

export interface WorldOptions extends MachineOptions {
  readonly hosts: readonly WorldHost[];
  /** `shared`: a fault of one network also affects the other. */
  readonly networks: 'separate' | 'shared';
  readonly loss: { readonly storage: number; readonly ha: number };
  /** Absent: Ceph has the shape that scenarios use, and the hosts' guests cannot open images. */
  readonly ceph?: PoolShape;
}

interface WorldVm {
  readonly random: SeededRandom;
  readonly diskBytes: readonly number[];
  readonly load: GuestLoad;
}

export class World implements Surroundings {
  readonly options: WorldOptions;
  readonly wiring = { createDaemon, guestSurroundings, programSurroundings };
  readonly time: VirtualTime;
  readonly random: SeededRandom;
  readonly storageNetwork: VirtualNetwork;
  readonly haNetwork: VirtualNetwork;
  readonly ceph: VirtualCeph;
  readonly copies: Copies = new Copies(this);
  readonly imports: Imports = new Imports(this);
  readonly kept: KeptBackups;
  members: readonly Member[];
  readonly machines: readonly Machine[];
  /** The true time of time 0; null until then. */
  #zeroMs: number | null = null;
  readonly #observers: Observer[] = [
    {
      reached: (_, point) => this.#renewDisks(point),
      emitted: (_, event) => this.copies.emitted(event),
      guestChanged: (_, guest) => this.imports.guestChanged(guest),
    },
  ];
  readonly #vms = new Map<string, WorldVm>();
  /** By VM id, because a later VM of the same name has other disks; by name for disks at a path. */
  readonly #truths = new Map<string, DiskTruth>();
  readonly #records = new Map<VmId, { ballot: Ballot; record: NamespaceRecord }>();
  readonly #sharedDisks = new Map<string, SharedDisk>();
  readonly #names = new Names(() => this.machines.flatMap(({ host }) => host?.manager ?? []));

  constructor(options: WorldOptions) {
    poisonFreeBuffers();
    this.options = options;
    this.time = new VirtualTime(options.settle);
    this.kept = new KeptBackups(this.time);
    this.random = new SeededRandom(options.seed);
    const { loss } = options;
    const stream = (name: string) => this.random.stream(name);
    this.storageNetwork = new VirtualNetwork(this.time, stream('storage network'));
    this.haNetwork = new VirtualNetwork(this.time, stream('HA network'));
    this.ceph = new VirtualCeph(this.time, stream('Ceph'), options.ceph);
    this.storageNetwork.manners.loss = loss.storage;
    this.haNetwork.manners.loss = loss.ha;
    this.members = options.hosts.map(({ name, kind, site = null }) => ({
      name: hostId(name),
      kind,
      storageAddress: `${name}:1`,
      haAddress: `${name}:2`,
      ...(site === null ? {} : { site }),
    }));
    this.machines = options.hosts.map((host, index) => {
      const machine = new Machine(this, this.members[index] as Member, host, host.drift);
      if (options.ceph !== undefined) {
        machine.capabilities = { ...machine.capabilities, hasRbdDriver: true };
      }
      const watcher: DiskWatcher = {
        wrote: (...write) => this.notify('wrote', machine, ...write),
        erasing: (erasure) => this.notify('erasing', machine, erasure),
      };
      for (const disk of machine.disks) disk.watcher = watcher;
      return machine;
    });
  }

  observe(observer: Observer): void {
    this.#observers.push(observer);
  }

  notify<Event extends keyof Observer>(event: Event, ...news: News<Event>): void {
    for (const one of this.#observers)
      (one[event] as ((...news: News<Event>) => void) | undefined)?.(...news);
  }

  machine(name: string): Machine {
    const found = this.machines.find((one) => one.name === name);
    if (found === undefined) throw new Error(`there is no machine ${name}`);
    return found;
  }

  /** A machine whose daemon can answer: the one named by `via`, or the first that is up. */
  answering(via: string | null = null): Machine | null {
    const machines = via === null ? this.machines : [this.machine(via)];
    return machines.find((one) => one.host !== null && !one.isFrozen) ?? null;
  }

  manager(via: string | null = null): Manager | null {
    return this.answering(via)?.host?.manager ?? null;
  }

  /** Registers the world's side of a VM; guests of that name find it here. */
  addVm(name: string, diskBytes: readonly number[]): void {
    this.#vms.set(name, {
      random: this.random.stream(`guest ${name}`),
      diskBytes,
      load: new GuestLoad(),
    });
  }

  hasVm(name: string): boolean {
    return this.#vms.has(name);
  }

  load(name: string): GuestLoad {
    return this.#vmNamed(name).load;
  }

  #vmNamed(name: string): WorldVm {
    const found = this.#vms.get(name);
    if (found === undefined) throw new Error(`there is no VM ${name}`);
    return found;
  }

  vm({ vm, name, disks }: DisksOfVm): WorldVm & { readonly truth: DiskTruth } {
    // The content of a disk at a path outlives its VM.
    const key = disks.some((disk) => 'path' in disk) ? name : vm;
    return { ...this.#vmNamed(name), truth: this.truthOf(key) };
  }

  truthOf(key: string): DiskTruth {
    return this.#truths.getOrInsertComputed(key, () => new DiskTruth(this.#truths.size + 1));
  }

  /** The blocks that any VM has used of its disk of this number. */
  usedBlocks(disk: number): number[] {
    return [...new Set([...this.#truths.values()].flatMap((truth) => truth.usedBlocks(disk)))];
  }

  /** A new disk reads as zeros, whatever its name has held. `Removals` checks that the former one was not wanted. */
  #renewDisks(point: Point): void {
    if (point.at !== 'register.committed' || point.record.kind !== 'namespace') return;
    const { ballot, record } = point;
    const known = this.#records.get(record.vm);
    if (known !== undefined && compareBallots(ballot, known.ballot) <= 0) return;
    this.#records.set(record.vm, { ballot, record });
    if (known !== undefined) this.#followChange(known.record, record);
    this.#truths.get(record.vm)?.noteInstant(false);
  }

  #followChange(before: NamespaceRecord, record: NamespaceRecord): void {
    const truth = () =>
      this.truthOf(specOf(record).disks?.some(isPathDisk) === true ? record.name : record.vm);
    keepBinned(before, record, truth);
    followSnapshots(before, record, () => this.truthOf(record.vm));
    setAsideFormerDisks(before, record, () => this.truthOf(record.vm));
    for (const { name, after } of diskRenewals(before, record)) {
      const sizeBytes = after !== undefined && 'sizeBytes' in after ? after.sizeBytes : blockBytes;
      truth().renew(numberOf(name), { epoch: record.lock.epoch, sizeBytes });
    }
    followRestore(before, record, this.kept, (vm) => this.truthOf(vm));
    followReturn(before, record, truth);
  }

  sharedDisk(path: string, vm?: VmId): SharedDisk {
    const disk = this.#sharedDisks.getOrInsertComputed(path, () => {
      const random = this.random.stream(`shared disk ${path}`);
      const onStaleWrite = (text: string) => this.notify('staleWrite', path, text);
      return new SharedDisk(this.time, random, onStaleWrite, path);
    });
    if (vm !== undefined) disk.passTo(vm);
    return disk;
  }

  linkSharedDisk(path: string, name: string): void {
    this.#sharedDisks.set(name, this.sharedDisk(path));
  }

  /** The cable of the storage network also leads to the shared storage. It counts as pulled if it reaches no other host. */
  reachesSharedStorage(host: HostId): boolean {
    const others = this.machines.filter(({ name }) => name !== host);
    const isPulled = others.every(({ name }) => !this.#hasCable('storage', host, name));
    return this.machine(host).isPowered && (others.length === 0 || !isPulled);
  }

  /** Marks time 0: the set-up is complete. */
  begin(): void {
    this.#zeroMs = this.time.now();
  }

  /** Milliseconds since time 0; before that, milliseconds of true time. */
  nowMs(): number {
    return this.time.now() - (this.#zeroMs ?? 0);
  }

  /** Runs everything that is due up to a time counted from time 0. */
  advanceTo(atMs: number): void {
    this.time.advanceTo(atMs + (this.#zeroMs ?? 0));
  }

  // ---- the networks -------------------------------------------------------------------------------

  networks(choice: NetworkChoice): readonly VirtualNetwork[] {
    const all = [this.storageNetwork, this.haNetwork];
    if (choice === 'both' || this.options.networks === 'shared') return all;
    return choice === 'storage' ? [this.storageNetwork] : [this.haNetwork];
  }

  /** Cuts all links between hosts of different groups, and heals all others. */
  partition(choice: NetworkChoice, groups: readonly (readonly string[])[]): void {
    const groupOf = new Map(groups.flatMap((group, index) => group.map((name) => [name, index])));
    for (const network of this.networks(choice)) {
      for (const { name: a } of this.machines) {
        for (const { name: b } of this.machines) {
          if (a === b) continue;
          if (groupOf.get(a) === groupOf.get(b)) network.heal(a, b);
          else network.cut(a, b);
        }
      }
    }
  }

  isolate(choice: NetworkChoice, host: string): void {
    for (const { name } of this.machines) {
      if (name === host) continue;
      this.block(choice, host, name);
      this.block(choice, name, host);
    }
  }

  /** Cuts one direction only. */
  block(choice: NetworkChoice, from: string, to: string): void {
    for (const network of this.networks(choice)) network.cut(hostId(from), hostId(to));
  }

  /** Cuts or restores all paths between the hosts of two sites. */
  setLink(choice: NetworkChoice, sites: SitePair, isUp: boolean): void {
    for (const network of this.networks(choice)) {
      for (const [from, to] of directionsBetween(this.members, sites))
        if (isUp) network.heal(from, to);
        else network.cut(from, to);
    }
  }

  slowLink(choice: NetworkChoice, sites: SitePair, line: Line): void {
    for (const network of this.networks(choice)) {
      for (const [from, to] of directionsBetween(this.members, sites))
        network.setLine(from, to, line);
    }
  }

  /** Makes the host's port an MTU black hole. */
  dropLargeFrames(choice: NetworkChoice, host: string): void {
    for (const network of this.networks(choice)) network.dropLargeFrames(hostId(host));
  }

  heal(choice: NetworkChoice): void {
    for (const network of this.networks(choice)) network.healAll();
  }

  /** Whether the traffic of the network can pass between the two hosts, if need be on the second path. */
  areLinked(choice: 'storage' | 'ha', a: HostId, b: HostId): boolean {
    if (this.#hasCable(choice, a, b)) return true;
    const mayDetour = (from: HostId, to: HostId): boolean => {
      const { host } = this.machine(from);
      return host !== null && (hasSecondPath(host.settings) || host.isDetoured(to));
    };
    return this.#hasCable('ha', a, b) && (mayDetour(a, b) || mayDetour(b, a));
  }

  /** Opens a connection for a migration, and returns whether it works. It stays on its network. */
  streamBetween(from: HostId, to: HostId): () => boolean {
    const choice = this.machine(from).host?.isDetoured(to) === true ? 'ha' : 'storage';
    return () => this.#hasCable(choice, from, to);
  }

  #hasCable(choice: 'storage' | 'ha', a: HostId, b: HostId): boolean {
    const [network] = this.networks(choice);
    return a === b || (network?.isCut(a, b) === false && network.isCut(b, a) === false);
  }

  // ---- the trace ----------------------------------------------------------------------------------

  logged(machine: Machine, room: string, message: string): void {
    this.#line(room === '' ? machine.name : `${machine.name}/${room}`, message);
  }

  /** Adds a line to the trace that no host logs. */
  tell(message: string): void {
    this.#line('world', message);
  }

  #line(who: string, message: string): void {
    if (this.#zeroMs !== null)
      this.options.log?.(
        `${(this.nowMs() / 1000).toFixed(3)}s ${who}: ${this.#names.inText(message)}`,
      );
  }
}

// Watches all invariants from the start of a run. Routes everything that the machines report to the checkers concerned,
// and records their violations with the time.
//
// The checkers are independent of the implementation: they share its types, but none of its protocol code.

import type { ClusterEvent } from '../../model/events.ts';
import type { ObjectId, VmId } from '../../model/ids.ts';
import type { ObjectRecord, Voting } from '../../model/record.ts';
import type { Point } from '../../ports/probe.ts';
import type { StepKind } from '../../scenario/scenario.ts';
import { keepsHostsInTouch } from '../../scenario/steps/steps.ts';
import type { CopiedBlock, Stamp } from '../world/guest/disk-truth.ts';
import type { VirtualGuest } from '../world/guest/guest.ts';
import type { DiskWriter } from '../world/guest/program.ts';
import { type Machine, type Observer } from '../world/machine.ts';
import type { World } from '../world/world.ts';
import { Bystanders } from './bystanders.ts';
import type { Watch } from './checker.ts';
import { isLossy } from './checker.ts';
import { Disarm } from './disarm.ts';
import { Grace } from './grace.ts';
import { Guests } from './guests.ts';
import { HardRules } from './hard-rules.ts';
import { Kills } from './kills.ts';
import { Ledger } from './ledger.ts';
import { Passthrough } from './passthrough.ts';
import { PortRules } from './port-rules.ts';
import { Protection } from './protection.ts';
import { Quotas } from './quotas.ts';
import { RecycleBin } from './recycle-bin.ts';
import { isUnused, Removals } from './removals.ts';
import { Services } from './services.ts';
import { SnapshotExpiries } from './snapshot-expiries.ts';
import { Disks } from './storage/disks.ts';
import { Images } from './storage/images.ts';
import { LastCopies } from './storage/last-copies.ts';
import { Registers } from './storage/registers.ts';
import { Replicas } from './storage/replicas.ts';
import { SpoiledCopies } from './storage/spoiled-copies.ts';
import { Votes } from './storage/votes.ts';
import { Undo } from './undo.ts';
import { type InvariantName, invariantNames, type Violation } from './violation.ts';

export type { Violation };

/** A run that breaks an invariant breaks it again and again, so only the first violations are kept. */
const keptViolations = 200;

export class Invariants implements Observer {
  readonly violations: Violation[] = [];
  /** Called at the moment of the violation; a run may stop itself here. */
  onViolation: ((violation: Violation) => void) | null = null;
  readonly ledger = new Ledger();
  /** Set by `watchLastCopies`. */
  spoiled: SpoiledCopies | null = null;
  readonly rules: HardRules;
  readonly images: Images;
  readonly services: Services;
  readonly portRules: PortRules;
  readonly #passthrough: Passthrough;
  readonly #quotas: Quotas;
  readonly #bystanders: Bystanders;
  readonly #disarm: Disarm;
  readonly #watch: Watch;
  readonly #counts = new Map<InvariantName, number>();
  readonly #registers: Registers;
  readonly #votes: Votes;
  readonly #guests: Guests;
  readonly #kills: Kills;
  readonly #disks: Disks;
  readonly #protection: Protection;
  readonly #removals: Removals;
  readonly #bin: RecycleBin;
  #undo: Undo | null = null;
  #expiries: SnapshotExpiries | null = null;
  readonly #lastAcknowledgedMs = new WeakMap<DiskWriter, number>();
  readonly #removedVms = new Set<VmId>();

  constructor(world: World) {
    const report = (name: InvariantName, text: string) => this.#violated(name, text);
    const { ledger } = this;
    const watch = { world, ledger, report };
    this.#watch = watch;
    const machines = new Map(world.machines.map((machine) => [machine.name, machine]));
    const copies = new Replicas((host, file) => machines.get(host)?.diskThatHad(file) ?? null);
    this.#registers = new Registers(report);
    this.#votes = new Votes(report);
    this.#guests = new Guests(watch);
    this.#kills = new Kills(watch);
    this.#disks = new Disks(ledger, copies, (vm) => this.#guests.readEpoch(vm), report);
    this.rules = new HardRules(watch);
    this.images = new Images(watch);
    this.services = new Services(watch);
    this.portRules = new PortRules(watch);
    this.#passthrough = new Passthrough(watch);
    this.#quotas = new Quotas(watch);
    this.#bystanders = new Bystanders(watch);
    this.#disarm = new Disarm(watch);
    this.#removals = new Removals(report);
    this.#bin = new RecycleBin(watch);
    this.#protection = new Protection(watch, (vm, epoch) => this.#guests.aliveAt(vm, epoch));
    world.observe(this);
  }

  /** Adds `last-copy-kept`, which needs a world in which only the guests' workload writes to disks. */
  watchLastCopies(world: World): void {
    this.spoiled = new SpoiledCopies(world, this.ledger);
    world.observe(this.spoiled);
    world.observe(new LastCopies(this.#watch, this.spoiled));
  }

  /** Adds `undo-kept` and the check of snapshots' expiries, which need a world in which each request is a step. */
  watchUndo(): void {
    this.#undo = new Undo(this.#watch);
    this.#expiries = new SnapshotExpiries(this.#watch);
  }

  /** Adds the two invariants of keepers, unless lost packets can delay anything. */
  watchKeepers(world: World): void {
    if (!isLossy(world)) world.observe(new Grace(this.#watch));
  }

  results(): { readonly name: InvariantName; readonly violations: number }[] {
    return invariantNames.map((name) => ({ name, violations: this.#counts.get(name) ?? 0 }));
  }

  /** Checks the whole history: each acknowledged protection must be in the newest record. */
  finish(): void {
    for (const record of this.ledger.namespaces()) this.#protection.committed(record, null);
  }

  /** When a write of the VM was last acknowledged, from time 0; null: never. */
  lastAcknowledgedMs(guest: DiskWriter): number | null {
    return this.#lastAcknowledgedMs.get(guest) ?? null;
  }

  voting(object: ObjectId): Voting | null {
    return this.ledger.voting(object);
  }

  // ---- what the world shows -----------------------------------------------------------------------

  reached(machine: Machine, point: Point): void {
    const host = machine.name;
    switch (point.at) {
      case 'register.invoked':
        return this.#registers.invoked(host, point.object, point.call);
      case 'register.accepting':
        this.ledger.proposed(point.ballot, point.record);
        return this.#registers.accepting(host, point.object, point.record);
      case 'acceptor.accepted':
        return this.#votes.accepted(point.voter, point.object, point.ballot, point.record);
      case 'register.committed':
        this.#registers.committed(point.object, point.ballot, point.record);
        this.#votes.committed(point.object, point.ballot, point.record);
        return this.#committed(point.record, this.ledger.committed(point.ballot, point.record));
      case 'register.abandoned':
        return this.#committed(point.record, this.ledger.committed(point.ballot, point.record));
      case 'register.returned':
        this.#registers.returned(host, point);
        if (point.record?.kind === 'disk') this.#disks.returned(host, point.record);
        return;
      case 'disk.opened':
        return this.#disks.opened(point.object, point.epoch);
      case 'resync.unmarked':
        if (this.#watch.world.machines.some(({ disks }) => disks.some((disk) => disk.wasDamaged)))
          return;
        if (this.spoiled?.mayLookTorn(point.object).length) return;
        return this.#violated('marks-cover-differences', `${point.component} lacked a write`);
      case 'disk.inSyncChanged':
        return this.#disks.inSyncChanged(host, point);
      case 'lock.taken':
        if (point.byHa) this.#protection.takenByHa(point.vm, point.epoch);
        return this.rules.lockTaken(point.vm, point.byHa);
      case 'ha.restarting': {
        const name = this.ledger.namespace(point.vm)?.name ?? point.vm;
        return this.#disarm.restarting(machine, point.vm, name);
      }
      case 'migration.yielded': {
        const guest = machine.guests.get(point.vm);
        return guest === undefined ? undefined : this.#disks.yielded(point.vm, guest.epoch);
      }
      case 'guest.hung':
        this.services.killed(machine, point.vm, false);
        return this.#guests.takenForHung(point.vm, point.epoch);
      case 'guest.failing':
        return this.services.killed(machine, point.vm, true);
      case 'bin.yielding':
        return this.#undo?.yielding(machine, point);
      case 'ha.elected':
        return this.services.countAnew();
      case 'protection.set':
        return this.#protection.set(point.vm, point.protected, point.epoch);
      default:
    }
  }

  /** Null: the world is changed by something else than a step. */
  stepApplied(step: StepKind | null): void {
    this.#bystanders.stepApplied(step);
    this.#quotas.stepApplied(step);
    this.#undo?.stepApplied(step);
    this.#expiries?.stepApplied(step);
    if (step !== null && !keepsHostsInTouch(step)) this.services.countAnew();
    if (step?.kind === 'removeDisk') this.#removals.askedForDisk(step.vm, step.disk);
    if (step?.kind === 'replaceLive' || step?.kind === 'cancelRestore')
      this.#removals.askedForExchange(step.vm, step.kind);
  }

  guestChanged(machine: Machine, guest: VirtualGuest): void {
    this.#bystanders.guestChanged(guest);
    this.#guests.changed(machine.name, guest);
    this.#kills.guestChanged(machine, guest);
    this.rules.guestChanged(machine, guest);
    this.portRules.guestChanged(machine, guest);
    this.#passthrough.guestChanged(machine, guest);
  }

  daemonEnded(machine: Machine): void {
    this.#undo?.daemonEnded(machine);
  }

  resumedStale(machine: Machine, { name, epoch }: DiskWriter, problem: string): void {
    this.#violated('no-stale-memory', `${name} on ${machine.name} (epoch ${epoch}): ${problem}`);
  }

  misread(machine: Machine, reader: DiskWriter, problem: string, read?: CopiedBlock): void {
    const disks = this.ledger.disks().filter(({ vm }) => vm === reader.vm);
    if (read && disks.some((disk) => this.spoiled?.looksTorn(disk, read.block, read.bytes))) return;
    const who = `${reader.name} on ${machine.name} (epoch ${reader.epoch})`;
    this.#violated('no-lost-write', `${who}: ${problem}`);
  }

  wrote(machine: Machine, file: string, offset: number, bytes: Uint8Array): void {
    this.#disks.wrote(machine.name, file, offset, bytes);
  }

  acknowledged(_machine: Machine, writer: DiskWriter, stamp: Stamp, isDurable: boolean): void {
    // A host that was stalled may only now learn of a write that completed before the removal.
    if (this.#removedVms.has(writer.vm)) return;
    this.#lastAcknowledgedMs.set(writer, this.#watch.world.nowMs());
    this.#disarm.sample(this.#watch.world.nowMs());
    this.#removals.used(writer.vm);
    this.#bin.ran(writer.vm, writer.epoch);
    this.#guests.hasRead(writer.vm, writer.epoch);
    if (!writer.bypassesStore(stamp.disk)) this.#disks.acknowledged(writer, stamp, isDurable);
  }

  flushed({ vm }: DiskWriter, stamp: Stamp): void {
    if (!this.#removedVms.has(vm)) this.#disks.flushed(vm, stamp);
  }

  emitted(machine: Machine, event: ClusterEvent): void {
    const { type, vm } = event;
    this.#kills.emitted(machine, event);
    if (type === 'vm.created' && vm !== undefined) this.#removals.made(vm);
  }

  removing(vm: VmId, isUnderWay: () => boolean): void {
    this.#removals.asked(vm, isUnderWay);
  }

  badCopy(problem: string): void {
    this.#violated('copy-is-one-instant', problem);
  }

  staleWrite(path: string, problem: string): void {
    this.#violated('no-stale-write', `${path}: ${problem}`);
  }

  daemonFailed({ name }: Machine, error: unknown): void {
    this.#violated('no-unexpected-error', `the daemon of ${name}: ${String(error)}`);
  }

  /** `before`: the record that this one replaces as the newest; null: it is the first; undefined: it is not the
   * newest. */
  #committed(record: ObjectRecord, before: ObjectRecord | null | undefined): void {
    if (before === undefined) return;
    if (record.kind === 'namespace') {
      this.#guests.lockCommitted(record.vm, record.lock.epoch);
      const former = before?.kind === 'namespace' ? before : null;
      this.#protection.committed(record, former);
      this.#quotas.committed(former, record);
      this.portRules.committed(former, record);
      if (former !== null) {
        this.#bin.committed(former, record);
        this.#undo?.committed(former, record);
        this.#expiries?.committed(former, record);
        this.#removals.committed(former, record, (disk) => this.#usersOf(record.vm, disk));
      }
    } else if (record.kind === 'disk') {
      this.#disks.committed(record);
    } else if (record.kind === 'tombstone') {
      const isSpare = before?.kind === 'disk' && isUnused(before, this.ledger.namespace(before.vm));
      if (before !== null && before.kind !== 'tombstone' && !isSpare)
        this.#removals.removed(before);
      if (before?.kind === 'namespace') {
        this.#removedVms.add(before.vm);
        this.#protection.removed(before.vm);
      }
      if (before?.kind === 'disk') {
        this.#bin.deleted(before);
        this.#disks.removed(before);
      }
    }
  }

  #usersOf(vm: VmId, disk: string): string[] {
    return this.#watch.world.machines.flatMap(({ name, guests }) => {
      const guest = guests.get(vm);
      return guest?.state === 'running' && guest.diskNames.includes(disk) ? [name] : [];
    });
  }

  #violated(invariant: InvariantName, text: string): void {
    this.#counts.set(invariant, (this.#counts.get(invariant) ?? 0) + 1);
    const violation = { atMs: this.#watch.world.nowMs(), invariant, text };
    if (this.violations.length < keptViolations) this.violations.push(violation);
    this.onViolation?.(violation);
  }
}

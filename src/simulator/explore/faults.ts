// Executes the faults of a plan, as far as the budget admits: steps at their times, and fault points when a host
// reaches them. Records what actually happened, and when.

import { append } from '../../model/primitives/multimap.ts';
import type { Point } from '../../ports/probe.ts';
import type { ScenarioVm, StepKind } from '../../scenario/scenario.ts';
import type { OnDevice } from '../../scenario/steps/stage.ts';
import type { Ledger } from '../checkers/ledger.ts';
import { Replicas } from '../checkers/storage/replicas.ts';
import { apply } from '../run/steps.ts';
import type { VirtualDisk } from '../world/disk/disk.ts';
import { stampAt } from '../world/guest/disk-truth.ts';
import type { VirtualGuest } from '../world/guest/guest.ts';
import { type Machine, type Observer } from '../world/machine.ts';
import type { World } from '../world/world.ts';
import { Budget } from './budget.ts';
import { type FaultPoint, stepsOf } from './fault-points/actions.ts';
import { noCopyHits, ReplicaCopies } from './fault-points/copies.ts';
import { isMigrationPoint, type Migrating } from './fault-points/migration.ts';
import type { Plan } from './plan.ts';

export interface Done {
  /** Milliseconds from time 0; not a whole number for a fault point. */
  readonly atMs: number;
  readonly step: StepKind;
  /** The probe point that triggered the fault; null: it was a step of the plan. */
  readonly struckAt: FaultPoint['point'] | null;
}

interface Armed {
  readonly faultPoint: FaultPoint;
  seen: number;
}

const afterwardsMs = 3000;

export class Faults implements Observer {
  readonly done: Done[] = [];
  readonly midCopy = noCopyHits();
  readonly #copies: ReplicaCopies | null;
  readonly #world: World;
  readonly #vms: readonly ScenarioVm[];
  readonly #budget: Budget;
  readonly #armed = new Map<FaultPoint['point'], Armed[]>();
  /** Names of VMs, by id. */
  readonly #names = new Map<string, string>();
  #isOn = false;

  constructor(world: World, plan: Plan, ledger: Ledger) {
    this.#copies = plan.faultBound === 'beyond' ? new ReplicaCopies(world, ledger) : null;
    this.#world = world;
    this.#vms = plan.scenario.vms;
    this.#budget = new Budget(world, plan.faultBound);
    for (const faultPoint of plan.faultPoints) {
      append(this.#armed, faultPoint.point, { faultPoint, seen: 0 });
    }
    world.observe(this);
  }

  /** Hosts whose main disks are lost, or that were removed, and further devices that are lost. */
  get lostDisks(): ReadonlySet<string> {
    return this.#budget.lostDisks;
  }

  /** From now on fault points may fire. */
  begin(): void {
    this.#isOn = true;
  }

  /** The faults have stopped; steps that would have ended one of them later are dropped. */
  end(): void {
    this.#isOn = false;
  }

  apply(step: StepKind, struckAt: FaultPoint['point'] | null = null): void {
    // The administrator has looked at the machine.
    if (step.kind === 'confirmOff' && this.#world.machine(step.host).isPowered) return;
    const admitted = this.#budget.admit(this.#aimed(step));
    if (admitted === null) return;
    this.done.push({ atMs: this.#world.nowMs(), step: admitted, struckAt });
    void apply(this.#world, admitted, this.#vms);
  }

  /** Damage to a host's replicas goes to the drive that has most of them, which a plan cannot know. */
  #aimed(step: StepKind): StepKind {
    if (step.kind !== 'corruptDisk' && step.kind !== 'damageReplica') return step;
    const { disk, devices } = this.#world.machine(step.host);
    if (step.device !== undefined || replicasOn(disk) > 0) return step;
    const [most] = devices.toSorted((a, b) => replicasOn(b.disk) - replicasOn(a.disk));
    return most === undefined ? step : { ...step, device: most.name };
  }

  guestChanged(_machine: Machine, { vm, name }: VirtualGuest): void {
    this.#names.set(vm, name);
  }

  reached(machine: Machine, point: Point): void {
    if (point.at === 'register.committed' && point.record.kind === 'disk')
      this.#copies?.committed(point.record);
    for (const faultPoint of this.#due(point.at)) {
      const migrating = this.#migratingAt(point);
      const ends = { source: migrating?.from, target: migrating?.to };
      const host = (faultPoint.victim && ends[faultPoint.victim]) ?? machine.name;
      this.#fire(machine, faultPoint, { host }, migrating);
    }
  }

  wrote(machine: Machine, file: string, _offset: number, bytes: Uint8Array): void {
    const component = this.#copies && Replicas.componentOf(file);
    const copying = component && stampAt(bytes, 0) && this.#copies?.to(component);
    if (!copying) return;
    for (const faultPoint of this.#due(`copying.${copying.kind}`)) {
      this.midCopy[copying.kind] += 1;
      const victim = copying[faultPoint.victim ?? 'writer'];
      // The drive is still taking the write.
      this.#world.time.after(0, () => this.#fire(machine, faultPoint, victim, null));
    }
  }

  /** Counts one occurrence of the point, and returns the fault points that have waited for it. */
  #due(at: FaultPoint['point']): FaultPoint[] {
    const due: FaultPoint[] = [];
    for (const one of this.#armed.get(at) ?? []) {
      if (!this.#isOn || this.#world.nowMs() < one.faultPoint.fromMs) continue;
      one.seen += 1;
      if (one.seen === one.faultPoint.occurrence) due.push(one.faultPoint);
    }
    return due;
  }

  #fire(
    machine: Machine,
    faultPoint: FaultPoint,
    victim: OnDevice,
    migrating: Migrating | null,
  ): void {
    const world = this.#world;
    const at = faultPoint.point;
    world.tell(`fault point: ${machine.name} reaches ${at}`);
    const others = world.machines.filter((one) => one.name !== victim.host && !one.isFrozen);
    const names = others.map((one) => one.name);
    const steps = stepsOf(faultPoint, victim, names, migrating);
    const { begin, end = [], endAfterMs = faultPoint.lastsMs, afterwards = [] } = steps;
    for (const step of begin) this.apply(step, at);
    this.#later(endAfterMs, end, at);
    this.#later(endAfterMs + afterwardsMs, afterwards, at);
  }

  #later(delayMs: number, steps: readonly StepKind[], at: FaultPoint['point']): void {
    if (steps.length === 0) return;
    this.#world.time.after(delayMs, () => {
      if (this.#isOn) for (const step of steps) this.apply(step, at);
    });
  }

  #migratingAt(point: Point): Migrating | null {
    if (!isMigrationPoint(point)) return null;
    const { vm, from, to } = point;
    return { vm: this.#names.get(vm) ?? vm, from, to };
  }
}

function replicasOn({ files }: VirtualDisk): number {
  return [...files.keys()].filter((file) => Replicas.componentOf(file)).length;
}

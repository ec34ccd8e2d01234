// Executes the faults of a plan, as far as the budget admits: steps at their times, and fault points when a host
// reaches them. Records what actually happened, and when.

import { append } from '../../model/primitives/multimap.ts';
import type { Point } from '../../ports/probe.ts';
import type { ScenarioVm, StepKind } from '../../scenario/scenario.ts';
import { apply } from '../run/steps.ts';
import type { VirtualGuest } from '../world/guest/guest.ts';
import { type Machine, type Observer } from '../world/machine.ts';
import type { World } from '../world/world.ts';
import { Budget } from './budget.ts';
import { type FaultPoint, stepsOf } from './fault-points/actions.ts';
import { isMigrationPoint, type Migrating } from './fault-points/migration.ts';
import type { Plan } from './plan.ts';

export interface Done {
  /** Milliseconds from time 0; not a whole number for a fault point. */
  readonly atMs: number;
  readonly step: StepKind;
  /** The probe point that triggered the fault; null: it was a step of the plan. */
  readonly struckAt: Point['at'] | null;
}

interface Armed {
  readonly faultPoint: FaultPoint;
  seen: number;
  isSpent: boolean;
}

const afterwardsMs = 3000;

export class Faults implements Observer {
  readonly done: Done[] = [];
  readonly #world: World;
  readonly #vms: readonly ScenarioVm[];
  readonly #budget: Budget;
  readonly #armed = new Map<Point['at'], Armed[]>();
  /** Names of VMs, by id. */
  readonly #names = new Map<string, string>();
  #isOn = false;

  constructor(world: World, plan: Plan) {
    this.#world = world;
    this.#vms = plan.scenario.vms;
    this.#budget = new Budget(world, plan.faultBound);
    for (const faultPoint of plan.faultPoints) {
      append(this.#armed, faultPoint.point, { faultPoint, seen: 0, isSpent: false });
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

  apply(step: StepKind, struckAt: Point['at'] | null = null): void {
    const admitted = this.#budget.admit(step);
    if (admitted === null) return;
    this.done.push({ atMs: this.#world.nowMs(), step: admitted, struckAt });
    void apply(this.#world, admitted, this.#vms);
  }

  guestChanged(_machine: Machine, { vm, name }: VirtualGuest): void {
    this.#names.set(vm, name);
  }

  reached(machine: Machine, point: Point): void {
    if (!this.#isOn) return;
    const armed = this.#armed.get(point.at);
    if (armed === undefined) return;
    const now = this.#world.nowMs();
    for (const one of armed) {
      if (one.isSpent || now < one.faultPoint.fromMs) continue;
      one.seen += 1;
      if (one.seen < one.faultPoint.occurrence) continue;
      one.isSpent = true;
      this.#fire(machine, one.faultPoint, point);
    }
  }

  #fire(machine: Machine, faultPoint: FaultPoint, point: Point): void {
    const world = this.#world;
    const { at } = point;
    world.tell(`fault point: ${machine.name} reaches ${at}`);
    const migrating = this.#migratingAt(point);
    const ends = { source: migrating?.from, target: migrating?.to };
    const victim = (faultPoint.victim && ends[faultPoint.victim]) ?? machine.name;
    const others = world.machines.filter((one) => one.name !== victim && !one.isFrozen);
    const names = others.map((one) => one.name);
    const steps = stepsOf(faultPoint, victim, names, migrating);
    const { begin, end = [], endAfterMs = faultPoint.lastsMs, afterwards = [] } = steps;
    for (const step of begin) this.apply(step, at);
    this.#later(endAfterMs, end, at);
    this.#later(endAfterMs + afterwardsMs, afterwards, at);
  }

  #later(delayMs: number, steps: readonly StepKind[], at: Point['at']): void {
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

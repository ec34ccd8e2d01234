// A guest follows its disks. A host can keep a VM's lock and lose its disk, and then no master sees a failure. So the
// host reports such a guest to all others, and evacuates it once one of them has steadily answered that it could run it.
// Otherwise the guest stays, and the report says why. See docs/internals/protocols/stuck-guests.md.

import type { HostId, VmId } from '../../model/ids.ts';
import { append } from '../../model/primitives/multimap.ts';
import type { Lock } from '../../model/record.ts';
import { namesText } from '../../model/text/names-text.ts';
import { objectDisks, restartPriorities } from '../../model/vm/vm.ts';
import type { RunningVm } from '../../runner/api.ts';
import type { ObjectView } from '../../storage/api/storage.ts';
import type { StuckGuest } from '../api.ts';
import { isServed } from '../quarantine/evacuation.ts';
import type { StuckContext } from './context.ts';
import { diskStalls } from './disk-stalls.ts';
import { outOfReach, type TakeoverAnswer } from './messages.ts';
import { obstacleToLeaving } from './obstacle.ts';
import { StuckReports } from './reports.ts';

const sampleMs = 1000;
const reportMs = 2000;
/** Another host must be able to run the VM for this long. When a replica returns, hosts notice that seconds apart. */
const confirmMs = 10_000;
/** How long after its question an answer may be acted on. */
const freshMs = 6000;

interface Stuck {
  row: RunningVm;
  cause: string;
  obstacle: string | null;
  /** When the first and the last report of an unbroken series were sent to which some host has agreed. */
  agreed: { readonly firstMs: number; readonly lastMs: number } | null;
}

/** One guest, or those of a `together` group. */
type Unit = readonly Stuck[];

export class StuckGuests {
  readonly #context: StuckContext;
  readonly #sampleStalls: ReturnType<typeof diskStalls>;
  readonly #reports: StuckReports;
  readonly #stuck = new Map<VmId, Stuck>();
  #sampleAtMs = 0;
  #reportAtMs = 0;
  /** The last report had guests, so another must follow even if it has none. */
  #hasReported = false;

  constructor(context: StuckContext) {
    this.#context = context;
    this.#sampleStalls = diskStalls(context);
    this.#reports = new StuckReports(context);
  }

  /** The VM's current guest, on whichever host, if it is stuck. */
  of(vm: VmId, { holder, epoch }: Pick<Lock, 'holder' | 'epoch'>): StuckGuest | null {
    if (holder === null) return null;
    const own = holder === this.#context.self ? this.#stuck.get(vm) : undefined;
    const guest = own === undefined ? this.#reports.of(holder, vm) : this.#describe(own);
    return guest?.epoch === epoch ? guest : null;
  }

  advance(nowMs: number): void {
    if (nowMs < this.#sampleAtMs) return;
    this.#sampleAtMs = nowMs + sampleMs;
    this.#sample(nowMs);
    if (this.#stuck.size === 0 && !this.#hasReported) return;
    const units = this.#unitsThatMayLeave(nowMs);
    // Only a few guests are on offer at once. Those that start after others must not keep these from leaving.
    const follows = (unit: Unit) =>
      unit.some(({ row }) => this.#context.storage.vm(row.vm)?.spec.after?.length);
    for (const unit of units.toSorted((a, b) => Number(follows(a)) - Number(follows(b)))) {
      if (!unit.every((it) => isConfirmed(it, nowMs))) continue;
      const rows = unit.map(({ row }) => row);
      this.#context.evacuation.offer(rows, `${this.#context.self} cannot reach its disks`, nowMs);
    }
    if (nowMs >= this.#reportAtMs) void this.#report(units, nowMs);
  }

  #sample(nowMs: number): void {
    const { self, runner, evacuation, emit } = this.#context;
    const rows = runner
      .running()
      .filter((row) => evacuation.holdsLease(row) || evacuation.isOnOffer(row, nowMs));
    const causes = this.#sampleStalls(rows);
    const before = new Map(this.#stuck);
    this.#stuck.clear();
    for (const row of rows) {
      const { vm, name, epoch } = row;
      const known = before.get(vm)?.row.epoch === epoch ? before.get(vm) : undefined;
      const cause = causes.get(vm);
      if (cause !== undefined) {
        // After `vm.resumed`, the history takes the guest for healthy.
        const isNews = !known || (known.row.state === 'paused' && row.state === 'running');
        this.#stuck.set(
          vm,
          Object.assign(known ?? { obstacle: null, agreed: null }, { row, cause }),
        );
        if (isNews) emit('vm.stuck', `VM ${name} is stuck on ${self}: ${cause}.`, { id: vm, name });
      } else if (known && row.state === 'running') {
        emit('vm.unstuck', `VM ${name} no longer waits for its disks.`, { id: vm, name });
      }
    }
  }

  /** Returns them in the order in which they get memory, and notes the obstacle of each other guest. */
  #unitsThatMayLeave(nowMs: number): Unit[] {
    const { storage, targets, evacuation, runner } = this.#context;
    const views = [...this.#stuck.keys()].flatMap((vm) => storage.vm(vm) ?? []);
    const subjects = views
      .map(({ vm, spec }) => ({ ...spec, vm }))
      .sort(
        (a, b) => restartPriorities.indexOf(a.priority) - restartPriorities.indexOf(b.priority),
      );
    const rules = targets.rules(subjects, nowMs);
    const here = new Set(runner.running().map(({ vm }) => vm));
    const seen = new Set<VmId>();
    const units: Unit[] = [];
    for (const { vm } of subjects) {
      if (seen.has(vm)) continue;
      const members = rules.migratingWith(vm).filter((it) => here.has(it));
      for (const member of members) seen.add(member);
      const unit = members.flatMap((it) => this.#stuck.get(it) ?? []);
      const obstacles = unit.map(({ row }) => this.#obstacleHere(row, nowMs));
      if (unit.length === members.length && obstacles.every((it) => it === null)) units.push(unit);
      else {
        for (const [index, stuck] of unit.entries()) {
          stuck.obstacle = obstacles[index] ?? 'it must run together with a VM that stays';
          stuck.agreed = null;
        }
      }
    }
    const isLeaving = (unit: Unit) => unit.some(({ row }) => evacuation.isOnOffer(row, nowMs));
    return units.sort((a, b) => Number(isLeaving(b)) - Number(isLeaving(a)));
  }

  #obstacleHere(row: RunningVm, nowMs: number): string | null {
    const context = this.#context;
    return context.evacuation.isOnOffer(row, nowMs) ? null : obstacleToLeaving(context, row, nowMs);
  }

  async #report(units: readonly Unit[], askedAtMs: number): Promise<void> {
    this.#reportAtMs = Number.POSITIVE_INFINITY;
    this.#hasReported = this.#stuck.size > 0;
    const answers = await this.#reports.send({
      guests: [...this.#stuck.values()].map((it) => this.#describe(it)),
      units: units.map((unit) => unit.map(({ row }) => row.vm)),
    });
    this.#reportAtMs = askedAtMs + reportMs;
    for (const [index, unit] of units.entries()) {
      const obstacle = this.#obstacleElsewhere(unit, index, answers);
      for (const stuck of unit) {
        const { agreed } = stuck;
        const firstMs = agreed && askedAtMs - agreed.lastMs <= freshMs ? agreed.firstMs : askedAtMs;
        stuck.agreed = obstacle === null ? { firstMs, lastMs: askedAtMs } : null;
        stuck.obstacle = obstacle;
      }
    }
  }

  /** The other host may not know yet that this one has evicted a replica, so this host's records must agree. */
  #obstacleElsewhere(unit: Unit, index: number, answers: readonly TakeoverAnswer[]): string | null {
    const objects = unit.flatMap(({ row }) => this.#requiredObjects(row.vm));
    const refusing = new Map<string, HostId[]>();
    for (const { host, reaches, refusals } of answers) {
      const refusal = refusals[index];
      if (refusal === null && objects.every((it) => isServed(it, new Set(reaches)))) return null;
      append(refusing, refusal ?? outOfReach, host);
    }
    const texts = [...refusing].map(([text, hosts]) => `on ${namesText(hosts.sort())}, ${text}`);
    return texts.join('; ') || 'no other host that runs VMs answers';
  }

  #requiredObjects(vm: VmId): ObjectView[] {
    const { storage } = this.#context;
    const required = objectDisks(storage.vm(vm)?.spec.disks ?? []).flatMap((disk) =>
      disk.required === false ? [] : disk.name,
    );
    return storage
      .objects(vm)
      .filter((it) => it.kind === 'namespace' || required.includes(it.name));
  }

  #describe({ row: { vm, epoch }, cause, obstacle }: Stuck): StuckGuest {
    return { vm, host: this.#context.self, epoch, cause, obstacle };
  }
}

function isConfirmed({ agreed }: Stuck, nowMs: number): boolean {
  if (agreed === null) return false;
  return agreed.lastMs - agreed.firstMs >= confirmMs && nowMs - agreed.lastMs <= freshMs;
}

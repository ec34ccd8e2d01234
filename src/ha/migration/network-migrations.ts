// Automatic migrations: the master migrates running VMs away from faulty guest networks, and empties a host that has
// lost its storage link. `network-escape.ts` decides. It also reviews the migrations that a fault has overtaken.

import { asHoldfastError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import { faultsOn, faultText, networksOf } from '../../model/network/guest-networks.ts';
import { restartPriorities } from '../../model/vm/vm.ts';
import type { VmView } from '../../storage/api/storage.ts';
import { type Path, storageLink } from '../networks/fault-history.ts';
import type { Target } from '../placement/placement.ts';
import type { MigrationContext } from './context.ts';
import { migrationLimits } from './limits.ts';
import { escapeOf, faultyPaths, pathsOf } from './network-escape.ts';
import { isQueued, type MigrationOrder } from './order.ts';
import type { MigrationPlanner } from './planner.ts';
import type { MigrationQueue } from './queue.ts';
import type { MigrationTable } from './table.ts';

export class NetworkMigrations {
  readonly #context: MigrationContext;
  readonly #table: MigrationTable;
  readonly #queue: MigrationQueue;
  /** When the request for each of the affected VMs was last refused. */
  #refusedAtMs = new Map<VmId, number>();
  #checkAtMs = 0;
  #isChecking = false;

  constructor(context: MigrationContext, table: MigrationTable, queue: MigrationQueue) {
    this.#context = context;
    this.#table = table;
    this.#queue = queue;
  }

  /** `mayMove`: false while a failover is under way. */
  advance(nowMs: number, mayMove: boolean): void {
    if (!mayMove || this.#isChecking || nowMs < this.#checkAtMs) return;
    this.#checkAtMs = nowMs + migrationLimits.reportMs;
    if (!this.#context.faults.hasAny()) return;
    this.#isChecking = true;
    this.#check(nowMs)
      .catch((error: unknown) =>
        this.#context.log.error(`the network check failed: ${String(error)}`),
      )
      .finally(() => (this.#isChecking = false));
  }

  /** Planning is costly, so a check ends after a few refusals, and those that have waited longest go first. */
  async #check(nowMs: number): Promise<void> {
    const before = this.#refusedAtMs;
    const refusedAtMs = ({ vm }: VmView): number => before.get(vm) ?? -migrationLimits.ruleCheckMs;
    const rank = ({ spec }: VmView): number => restartPriorities.indexOf(spec.priority);
    const affected = this.#affected().sort(
      (a, b) => refusedAtMs(a) - refusedAtMs(b) || rank(a) - rank(b),
    );
    this.#refusedAtMs = new Map(affected.map((view) => [view.vm, refusedAtMs(view)]));
    const planner = this.#queue.planner();
    if (this.#queue.isInformed(nowMs))
      for (const order of this.#table.active()) this.#review(order, planner, nowMs);
    let refusals = 0;
    for (const view of affected) {
      const { vm, name } = view;
      if (refusals >= migrationLimits.forRulesAtOnce) return;
      if (nowMs - refusedAtMs(view) < migrationLimits.ruleCheckMs) return;
      const escape = escapeOf(this.#context, planner, vm);
      if (escape === null || !('among' in escape)) continue;
      try {
        await this.#queue.request({ vm, reason: 'network', request: {}, among: escape.among });
      } catch (error) {
        refusals += 1;
        this.#refusedAtMs.set(vm, nowMs);
        this.#context.log.debug(`${name} stays: ${asHoldfastError(error).message}`);
      }
    }
  }

  /** Calls off a migration whose target has got a fault, and hastens one that ends its guest's outage. */
  #review(order: MigrationOrder, planner: MigrationPlanner, nowMs: number): void {
    const { storage, faults } = this.#context;
    const { vm, from, to } = order.migration;
    const view = storage.vm(vm);
    const [source, target] = [from, to].map((it) =>
      planner.targets().find(({ host }) => host === it),
    );
    if (view === null || source === undefined || target === undefined) return;
    const paths = pathsOf([view]);
    const [here, there] = [faultyPaths(source, paths), faultyPaths(target, paths)];
    const escape = here.length === 0 ? null : escapeOf(this.#context, planner, vm);
    const due = escape !== null && 'due' in escape ? escape.due : [];
    // A fault that both hosts have matters only if a third host would help.
    const harm = there.find(
      (it) => faults.isDue(to, it, nowMs) && (!here.includes(it) || due.length > 0),
    );
    if (harm !== undefined && mayCallOff(order)) this.#queue.callOff(order, harmText(target, harm));
    else if (due.some((it) => it !== storageLink && faultyPaths(target, [it]).length === 0))
      this.#queue.hasten(order);
  }

  /** The VMs that a fault of their host concerns, and that are not migrating. */
  #affected(): VmView[] {
    const { storage, targets } = this.#context;
    const moving = new Set(this.#table.active().map(({ migration }) => migration.vm));
    return targets()
      .filter(({ offer, hasLostLink }) => hasLostLink || offer?.networkFaults !== undefined)
      .flatMap(({ running, offer, hasLostLink }) =>
        running
          .flatMap(({ vm }) => (moving.has(vm) ? [] : (storage.vm(vm) ?? [])))
          .filter(
            (it) => hasLostLink || faultsOn(offer, networksOf(it.activeSpec.nics)).length > 0,
          ),
      );
  }
}

/** A queued migration that may go elsewhere chooses again when its turn comes, and a host that shuts down cannot wait. */
function mayCallOff(order: MigrationOrder): boolean {
  const { wasTargetSound, isPinned, migration } = order;
  if (wasTargetSound !== true) return false;
  return isPinned || (!isQueued(order) && migration.reason !== 'shutdown');
}

function harmText({ host, offer }: Target, path: Path): string {
  const [fault] = path === storageLink ? [] : faultsOn(offer, [path]);
  return fault === undefined ? `${host} has lost its storage link` : faultText(fault, host);
}

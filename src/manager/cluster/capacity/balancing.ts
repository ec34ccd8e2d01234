// Balancing of VMs: proposes migrations, carries them out one at a time, and on the master does both by itself if the
// automatic mode is on.

import {
  type BalanceInput,
  migratingWith,
  overloadsOf,
  planBalance,
  suitability,
} from '../../../ha/capacity/balance.ts';
import { FailureModel } from '../../../ha/capacity/failure-model.ts';
import { relocated, takeSnapshot } from '../../../ha/capacity/snapshot.ts';
import { reserveProblem } from '../../../ha/capacity/tolerance.ts';
import { asHoldfastError, HoldfastError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import type { ReserveSize } from '../../../model/ha/capacity.ts';
import { awaitedVotersText, type Migration } from '../../../model/ha/migration.ts';
import type { HostId, VmId } from '../../../model/ids.ts';
import { isDisarmed } from '../../../model/settings/settings.ts';
import { within } from '../../../ports/clock.ts';
import { inSlices, type Work } from '../../../ports/slices.ts';
import type { BalancePlanReply } from '../../../schema/cluster/capacity.ts';
import type { VmContext } from '../../services/vm/context.ts';
import type { Loads } from './loads.ts';
import { snapshotSource } from './snapshot-source.ts';

const maxMovesPerPlan = 10;
const checkIntervalMs = 30_000;
const votersCheckMs = 5000;
/** How long an imbalance must last, and the same hosts must have been up, before the automatic mode acts. */
const lastingMs = 3 * 60_000;
/** How long the automatic mode leaves a VM alone after a migration, or an attempt at one. */
const restMs = 60 * 60_000;

export class Balancing {
  readonly #context: VmContext;
  readonly #loads: Loads;
  #isMoving = false;
  /** Since when each overload and the present set of hosts have been seen at every check. */
  #seenSince = new Map<string, number>();
  readonly #triedAtMs = new Map<VmId, number>();

  constructor(context: VmContext, loads: Loads) {
    this.#context = context;
    this.#loads = loads;
    const run = () => this.#tick();
    context.jobs.start('vm-balancing', {
      intervalMs: checkIntervalMs,
      isOptional: true,
      mayFail: true,
      run,
    });
  }

  async plan(): Promise<BalancePlanReply> {
    const { clock, settings } = this.#context;
    const plan = await inSlices(clock, planBalance((await this.#input()).input));
    return { isAutomatic: settings.get('balancing')?.vms === true, ...plan };
  }

  /** Resolves when the VM and its group run on `to`. */
  async move(nameOrId: string, to: HostId): Promise<void> {
    const { views } = this.#context;
    const { vm, name } = views.find(nameOrId);
    await this.#move(vm, name, to, () => true);
  }

  async setAutomatic(isOn: boolean): Promise<void> {
    const { settings, emit } = this.#context;
    await settings.change('balancing', (before) => ({ ...before, vms: isOn }));
    emit('balancing.changed', `Automatic balancing of VMs is ${isOn ? 'on' : 'off'}`);
  }

  async #move(vm: VmId, name: string, to: HostId, isWanted: () => boolean): Promise<void> {
    const { ha, clock } = this.#context;
    const isBusy = (): boolean => this.#migrations().some(({ reason }) => reason === 'balance');
    if (this.#isMoving || isBusy()) {
      throw new HoldfastError('conflict', 'Another migration for balancing is under way');
    }
    this.#isMoving = true;
    try {
      const obstacle = await inSlices(clock, this.#obstacle(vm, to));
      if (obstacle !== null) {
        const hint = advise`Run ${action('GET /v1/cluster/balance')} for a new plan.`;
        throw new HoldfastError('conflict', `VM ${name} is not moved to ${to}: ${obstacle}`, {
          hint,
        });
      }
      if (!isWanted()) return;
      const accepted = await ha.migrations.request(vm, 'balance', { to });
      const ended = await Promise.all(accepted.map((it) => this.#outcome(it)));
      const failed = ended.find(({ phase }) => phase !== 'completed');
      if (failed === undefined) return;
      const text = `VM ${failed.name} was not migrated to ${to}: ${failed.error ?? failed.phase}`;
      throw new HoldfastError('conflict', text);
    } finally {
      this.#isMoving = false;
    }
  }

  /** The active migrations, without those whose voters may never return. */
  #migrations(): Migration[] {
    const { migrations } = this.#context.ha;
    return migrations.active().filter(({ vm }) => !migrations.awaitsVoters(vm));
  }

  async #outcome({ id, vm, name }: Migration): Promise<Migration> {
    const { ha, clock } = this.#context;
    const end = ha.migrations.wait(id);
    for (;;) {
      const ended = await within(clock, votersCheckMs, end);
      if (ended) return ended;
      if (!ha.migrations.awaitsVoters(vm)) continue;
      const text = `The migration of VM ${name} is undecided: ${awaitedVotersText}`;
      throw new HoldfastError('outcome-unknown', text);
    }
  }

  *#obstacle(id: VmId, to: HostId): Work<string | null> {
    const refusal = this.#context.ha.migrations.refusal(id, to, 'balance');
    if (refusal !== null) return refusal;
    const model = yield* FailureModel.of(yield* takeSnapshot(snapshotSource(this.#context)));
    const vm = model.snapshot.vms.find((it) => it.vm === id);
    if (vm === undefined || !suitability(model, vm)(to))
      return 'that host suits its rules less well';
    const hosts = new Map(migratingWith(model, vm).map((it) => [it.vm, to]));
    const after = yield* FailureModel.of(relocated(model.snapshot, hosts));
    const problem = yield* reserveProblem(after, this.#reserve());
    return problem === null ? null : `that would break the failover reserve: ${problem}`;
  }

  async #input(): Promise<{ input: BalanceInput; arrived: ReadonlySet<VmId> }> {
    const { ha, clock } = this.#context;
    const reports = [...(await this.#loads.ofVms())];
    const input: BalanceInput = {
      snapshot: await inSlices(clock, takeSnapshot(snapshotSource(this.#context))),
      loads: new Map(reports.map(([host, vms]) => [host, new Map(vms.map((it) => [it.vm, it]))])),
      ...this.#reserve(),
      maxMoves: maxMovesPerPlan,
      mayMove: () => true,
      isRefused: (vm, to) => ha.migrations.refusal(vm, to, 'balance') !== null,
    };
    const recent = reports.flatMap(([, vms]) =>
      vms.filter((it) => (it.arrivedAgoMs ?? restMs) < restMs),
    );
    return { input, arrived: new Set(recent.map(({ vm }) => vm)) };
  }

  #reserve(): ReserveSize {
    return this.#context.settings.get('admission') ?? { hostFailures: 0 };
  }

  #isResponsible(): boolean {
    const { ha, settings, clock, peer } = this.#context;
    if (this.#context.isStopping() || settings.get('balancing')?.vms !== true) return false;
    if (isDisarmed(settings, clock.wallTime()) || settings.get('shutdown') !== null) return false;
    return ha.master() === peer.self;
  }

  async #tick(): Promise<void> {
    const { emit } = this.#context;
    if (!this.#isResponsible()) return this.#seenSince.clear();
    await this.#balanceOnce().catch((error: unknown) => {
      if (!this.#context.isStopping()) emit('balancing.failed', asHoldfastError(error).message);
      throw error;
    });
  }

  async #balanceOnce(): Promise<void> {
    const { ha, clock, emit } = this.#context;
    const { input, arrived } = await this.#input();
    const hosts = [...input.loads.keys()].sort().join();
    const seen = [hosts, ...(await inSlices(clock, overloadsOf(input)))];
    const nowMs = clock.now();
    this.#seenSince = new Map(seen.map((key) => [key, this.#seenSince.get(key) ?? nowMs]));
    const lasts = (key: string): boolean =>
      nowMs - (this.#seenSince.get(key) ?? nowMs) >= lastingMs;
    for (const [vm, atMs] of this.#triedAtMs)
      if (nowMs - atMs >= restMs) this.#triedAtMs.delete(vm);
    const isQuiet = (): boolean =>
      this.#isResponsible() &&
      this.#migrations().length === 0 &&
      !ha.waiting().some(({ reason }) => reason === 'lock' || reason === 'dependency');
    if (!lasts(hosts) || !isQuiet()) return;
    const mayMove: BalanceInput['mayMove'] = (vm, from, reason) =>
      !arrived.has(vm) &&
      !this.#triedAtMs.has(vm) &&
      (reason === 'locality' || lasts(`${from} ${reason}`));
    const [move] = (await inSlices(clock, planBalance({ ...input, mayMove, maxMoves: 1 }))).moves;
    if (move === undefined || !isQuiet()) return;
    this.#triedAtMs.set(move.vm, nowMs);
    emit('balancing.moving', `Balancing moves VM ${move.name} to ${move.to}: ${move.text}`, move);
    await this.#move(move.vm, move.name, move.to, isQuiet);
  }
}

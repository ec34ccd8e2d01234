// Decides when replicas are balanced, and for which goals: continually, and once on request. One host does that for the
// cluster, the reachable member with the lowest name. That takes no election: if two hosts balance at once, each disk's
// writer still accepts only one order, and checks the space itself. See docs/internals/protocols/space.md, "Balancing".

import type { HostId } from '../../../model/ids.ts';
import { recordName } from '../../../model/names.ts';
import { replicaCount } from '../../../model/policy.ts';
import { components, type DiskRecord } from '../../../model/record.ts';
import { balancesDisks, isDisarmed } from '../../../model/settings/settings.ts';
import { inSlices } from '../../../ports/slices.ts';
import type { BalanceRequest, DiskBalance, ReplicaRelocation } from '../../api/relocation.ts';
import { devicesAt, isLastChoice, type PlacementHost } from '../../placement/offers.ts';
import { type Goal, goals, toleratedGap } from './balance-goals.ts';
import { type PlannedRelocation, planBalance } from './balance-plan.ts';
import { BalanceRunner } from './balance-runner.ts';
import { BalanceSurvey } from './balance-survey.ts';
import type { RelocationContext } from './context.ts';
import { MoveHistory } from './move-history.ts';

/** As parts of `repairDelay`: the time between two automatic plans, and how long the same devices must have been in use
 * before any but a critical device is relieved. By default a minute, and six minutes. */
const pauseShare = 1 / 60;
const settleShare = 1 / 10;

export class Balancer {
  readonly #context: RelocationContext;
  readonly #survey: BalanceSurvey;
  readonly #runner: BalanceRunner;
  #steady = { devices: '', sinceMs: 0 };

  constructor(context: RelocationContext) {
    const { peer, relocations } = context;
    const history = new MoveHistory();
    this.#context = context;
    this.#survey = new BalanceSurvey(context, history);
    this.#runner = new BalanceRunner(context, history, () => this.#blocker());
    peer.serve('storage.balance', (request) => this.#answer(request));
    peer.on('storage.isMoving', (_from, { disk }, _payload, reply) =>
      reply.ok(relocations.isOrdered(disk)),
    );
    peer.serve('storage.moveReplica', async (order) => {
      relocations.order(order);
      return null;
    });
  }

  start(): void {
    const { jobs, timings } = this.#context;
    jobs.start('disk-balancing', {
      intervalMs: Math.max(timings.repairIntervalMs, timings.repairDelayMs * pauseShare),
      isOptional: true,
      run: () => this.#automaticRun(),
    });
  }

  async request(request: BalanceRequest): Promise<DiskBalance> {
    const { peer, timings } = this.#context;
    const coordinator = this.#coordinator();
    if (coordinator === peer.self) return this.#answer(request);
    if (peer.isConnected(coordinator)) {
      return peer.ask(coordinator, 'storage.balance', request, 3 * timings.componentTimeoutMs);
    }
    return { moves: [], isRunning: false, blocker: `${coordinator} is unreachable`, error: null };
  }

  #coordinator(): HostId {
    const { members, peer } = this.#context;
    const isAble = (host: HostId) => host === peer.self || peer.isConnected(host);
    return members().toSorted().find(isAble) ?? peer.self;
  }

  async #answer({ apply, cancel, withPlan }: BalanceRequest): Promise<DiskBalance> {
    const runner = this.#runner;
    if (cancel) runner.waiting = [];
    const needsPlan = () =>
      runner.waiting.length === 0 && (apply || withPlan === true || runner.running.length === 0);
    const blocker = this.#blocker();
    const fresh = needsPlan()
      ? await this.#plan(blocker === null ? goals.requested : null, false)
      : [];
    // Another plan may have begun meanwhile.
    const plan = needsPlan() ? fresh.filter(({ order }) => !runner.has(order.disk)) : [];
    if (apply) runner.add(plan);
    const moves = [...runner.moves, ...(apply ? [] : plan)].map((move): ReplicaRelocation => {
      const isAutomatic = withPlan && (!plan.includes(move) || this.#makesByItself(move));
      return { ...move.relocation, ...(isAutomatic && { isAutomatic }) };
    });
    const isRunning = runner.running.length > 0;
    return { moves, isRunning, blocker: moves.length > 0 ? null : blocker, error: runner.error };
  }

  #isOn(): boolean {
    const { settings, clock } = this.#context;
    const isPaused = settings !== undefined && isDisarmed(settings, clock.wallTime());
    return balancesDisks(settings) && !isPaused;
  }

  /** Whether `automaticRun` will come to a move that was planned on request. */
  #makesByItself({ goal, order }: PlannedRelocation): boolean {
    const isOnlyOnRequest = goal.measure === 'provisioned';
    return this.#isOn() && !isOnlyOnRequest && !this.#runner.hasFailedLately(order.disk);
  }

  async #automaticRun(): Promise<void> {
    const { clock, timings, peer, placementHosts } = this.#context;
    const isDue = (): boolean =>
      this.#isOn() && this.#coordinator() === peer.self && this.#runner.waiting.length === 0;
    if (this.#coordinator() !== peer.self) return;
    const hosts = placementHosts();
    const devices = hosts
      .flatMap(devicesAt)
      .map(({ store }) => store)
      .join();
    if (devices !== this.#steady.devices) this.#steady = { devices, sinceMs: clock.now() };
    if (!isDue() || !hosts.some(mayNeedMoves)) return;
    const isSteady = clock.now() - this.#steady.sinceMs >= timings.repairDelayMs * settleShare;
    const plan = await this.#plan(
      isSteady && this.#blocker() === null ? goals.automatic : null,
      true,
    );
    if (!isDue()) return;
    const free = plan.filter(({ order }) => !this.#runner.has(order.disk));
    this.#runner.add(free);
  }

  /** Why only critical devices are relieved now. Repair comes first, and a host that is away may bring space back. */
  #blocker(): string | null {
    const { members, placementHosts, settings, directory, exclusions } = this.#context;
    if (settings?.get('shutdown') != null) return 'the cluster is shutting down';
    const hosts = placementHosts();
    for (const member of members()) {
      if (exclusions.now.hosts.has(member)) continue;
      const host = hosts.find((one) => one.host === member);
      if (host === undefined) return `${member} is unreachable, or its store is unusable`;
      if (host.maintenance !== undefined) return `${member} is in maintenance`;
    }
    for (const { record } of directory.entries()) {
      if (record.kind !== 'disk' || !isBeingCopied(record) || this.#runner.has(record.id)) continue;
      const name = directory.namespace(record.vm)?.name ?? record.vm;
      return `${recordName(name)}/${record.name} is being repaired or moved`;
    }
    return null;
  }

  /** Without `wanted` goals, it plans only for critical devices. */
  async #plan(wanted: readonly Goal[] | null, isAutomatic: boolean): Promise<PlannedRelocation[]> {
    const { clock, placementHosts, sites, settings } = this.#context;
    if (settings?.get('shutdown') != null) return [];
    const measured = await this.#survey.measure();
    const runner = this.#runner;
    const disks = await inSlices(
      clock,
      this.#survey.disks(measured, (disk) => isAutomatic && runner.hasFailedLately(disk)),
    );
    return inSlices(
      clock,
      planBalance({
        hosts: placementHosts(),
        disks,
        sites,
        measured,
        goals: wanted ?? goals.critical,
        running: runner.running,
        isImmediate: isAutomatic,
      }),
    );
  }
}

/** The devices of a cluster that is nearly empty are not measured. */
function mayNeedMoves(host: PlacementHost): boolean {
  return devicesAt(host).some((device) => {
    const { components: count = 0, freeBytes, totalBytes = 0 } = device;
    const isUsed = freeBytes < totalBytes * (1 - toleratedGap / 2);
    return count > 0 && (isUsed || isLastChoice(host, device));
  });
}

function isBeingCopied({ blueprint, next, inSync, policy }: DiskRecord): boolean {
  return (
    next !== undefined ||
    blueprint.mirrors.length > replicaCount(policy) ||
    components(blueprint).some(({ id }) => !inSync.includes(id))
  );
}

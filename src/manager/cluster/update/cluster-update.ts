// `cluster update` on the host that the user has asked. It writes the order; each host does its own turn (turn.ts).

import { HoldfastError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import { isUpdating, type UpdateOrder, updateRefusal } from '../../../model/ha/update.ts';
import type { HostId } from '../../../model/ids.ts';
import { clusterRefusals } from '../../../model/operations/cluster-conflicts.ts';
import { AnyNetwork } from '../../../peer/any-network.ts';
import type { HostSoftware } from '../../../ports/host-software.ts';
import type {
  HostSoftwareReply,
  UpdatePlan,
  UpdateReply,
  UpdateRequest,
  UpdateResume,
} from '../../../schema/cluster/update.ts';
import type { HostContext } from '../../context/host.ts';
import type { Rivals } from '../../services/rivals/rivals.ts';
import type { Capacity } from '../capacity/capacity.ts';
import type { PlannedDowntime } from '../maintenance/planned-downtime.ts';
import { findHost } from '../maintenance/stop-check.ts';
import { faultOf } from './health.ts';
import { requestTimeoutMs, type UpdateMessages } from './messages.ts';
import { type PlanContext, planUpdate } from './plan.ts';
import { nextStepOf, progressOf, type UpdateStatus, updateStatusOf } from './status.ts';
import { UpdateTurn } from './turn.ts';

const detailTimeoutMs = 500;
const anotherUpdate = clusterRefusals('update', ['update']);
const none = { since: null, current: null, problem: null, nextStep: null, hosts: [] } as const;

export class ClusterUpdate {
  readonly #context: PlanContext;

  constructor(context: HostContext, capacity: Capacity, downtime: PlannedDowntime, rivals: Rivals) {
    const network = new AnyNetwork<UpdateMessages>(context.peers);
    this.#context = { ...context, capacity, network, rivals, maintenance: downtime.maintenance };
    rivals.watch('update', () => isUpdating(updateStatusOf(context)?.state ?? 'none'));
    const { software, runner } = context;
    const turn = software && new UpdateTurn(this.#context, downtime, software);
    watchAbsence(context);
    const own = (): HostSoftware => {
      if (software !== undefined) return software;
      throw new HoldfastError('conflict', `${context.self} has no operating system to update`);
    };
    network.serve('update.means', () => own().means());
    network.serve('update.output', () => own().output());
    network.serve('update.detail', () => turn?.detail ?? null);
    network.serve('update.software', async () => {
      const old = new Set(await own().oldGuests());
      const oldGuests = runner.running().flatMap(({ vm, name }) => (old.has(vm) ? name : []));
      return { rebootReason: await own().rebootReason(), oldGuests: oldGuests.sort() };
    });
  }

  async plan(request: UpdateRequest): Promise<UpdatePlan> {
    const plan = await planUpdate(this.#context, request);
    const state = updateStatusOf(this.#context)?.state ?? 'none';
    if (state === 'none' || state === 'done' || state === 'cancelled') return plan;
    if (isUpdating(state)) return { ...plan, refusals: anotherUpdate };
    return { ...plan, refusals: [`another update is ${state}; resume or cancel it first`] };
  }

  /** Resolves when the order is saved. */
  async begin(request: UpdateRequest): Promise<UpdateReply> {
    const { self, settings, clock, installationOf } = this.#context;
    const last = settings.get('update');
    const { hosts, refusals } = await this.plan(request);
    if (refusals.length > 0) throw updateRefusal(refusals);
    const since = clock.wallTime();
    const order: UpdateOrder = {
      id: `${self}-${since}`,
      since,
      hosts: hosts.map(({ name }) => name),
      installations: Object.fromEntries(hosts.map(({ name }) => [name, installationOf(name)])),
      state: 'running',
      attempt: 0,
      resumedAt: since,
      reboot: request.reboot ?? 'auto',
      allowDowntime: request.allowDowntime ?? false,
      ...(request.allowRestart === true && { allowRestart: true }),
    };
    await this.#context.rivals.begin({ kind: 'update' }, updateRefusal, (set) => {
      if (settings.get('update')?.id !== last?.id) throw updateRefusal(anotherUpdate);
      return set('update', order);
    });
    return this.status();
  }

  async pause(): Promise<UpdateReply> {
    return this.#change(() => ({ ...this.#open().order, state: 'paused' }));
  }

  async cancel(): Promise<UpdateReply> {
    return this.#change(() => ({ ...this.#open().order, state: 'cancelled' }));
  }

  async resume({ skip = [], allowDowntime, allowRestart }: UpdateResume): Promise<UpdateReply> {
    await this.#context.rivals.begin({ kind: 'update', isWatched: true }, updateRefusal, (set) => {
      const { order, hosts, state, current } = this.#open();
      const skipped = new Set<string>(skip.map((name) => findHost(this.#context, name)));
      const isAtWork = current !== null && isUpdating(state) && !faultOf(this.#context, current);
      if (isAtWork && skipped.has(current)) {
        const hint = advise`Wait for its turn to end, or run ${action('POST /v1/cluster/update/pause')}.`;
        throw new HoldfastError('conflict', `${current} is being updated`, { hint });
      }
      return set('update', {
        ...order,
        hosts: hosts.filter((host) => !skipped.has(host)),
        state: 'running',
        attempt: order.attempt + 1,
        resumedAt: this.#context.clock.wallTime(),
        allowDowntime: allowDowntime ?? order.allowDowntime,
        ...(allowRestart !== undefined && { allowRestart }),
      });
    });
    return this.status();
  }

  async status(): Promise<UpdateReply> {
    const context = this.#context;
    const working = updateStatusOf(context)?.current;
    const detail = await (working == null
      ? null
      : context.network
          .ask(working as HostId, 'update.detail', null, detailTimeoutMs)
          .catch(() => 'it does not answer'));
    const status = updateStatusOf(context);
    if (status === null) return { state: 'none', ...none };
    const { order, state, current, problem } = status;
    const hosts = status.hosts.map((name) => {
      const own = progressOf(context, order, name);
      const { step = 'pending', since = null, hasRebooted = false } = own ?? {};
      const isAsked = name === working && name === current && isUpdating(state);
      return { name, step, since, detail: isAsked ? detail : null, hasRebooted };
    });
    const nextStep = nextStepOf(context, status)?.hint ?? null;
    return { state, since: order.since, current, problem, nextStep, hosts };
  }

  software(): Promise<HostSoftwareReply[]> {
    const { network, upgrade, members } = this.#context;
    return Promise.all(
      [...members()].sort().map(async (name) => {
        const report = await network
          .ask(name, 'update.software', null, requestTimeoutMs)
          .catch(() => null);
        const known = { name, answered: report !== null, version: upgrade.versionOf(name) };
        return { ...known, ...(report ?? { rebootReason: null, oldGuests: [] }) };
      }),
    );
  }

  async output(name: string): Promise<{ output: string }> {
    const { network } = this.#context;
    const host = findHost(this.#context, name);
    return { output: await network.ask(host, 'update.output', null, requestTimeoutMs) };
  }

  /** The update that has not ended yet. */
  #open(): UpdateStatus {
    const status = updateStatusOf(this.#context);
    if (status !== null && status.state !== 'done' && status.state !== 'cancelled') return status;
    const hint = advise`${action('POST /v1/cluster/update')} begins one.`;
    throw new HoldfastError('conflict', 'No update is under way', { hint });
  }

  async #change(changed: () => UpdateOrder): Promise<UpdateReply> {
    await this.#context.settings.change('update', changed);
    return this.status();
  }
}

const pollMs = 10_000;

/** Raises `update.failed` for a host that cannot do so itself, because it is away or was removed. Every host derives that failure (status.ts), and the master reports it. A new master reports it again, which is better than never. */
function watchAbsence(context: HostContext): void {
  const { self, ha, settings, jobs, emit } = context;
  let reported = '';

  function look(): 'idle' | undefined {
    const status = updateStatusOf(context);
    if (status === null || status.current === null) return 'idle';
    const { order, state, current, problem } = status;
    const own = progressOf(context, order, current);
    const failure = `${order.id} ${order.attempt} ${current}`;
    if (
      problem !== null &&
      problem !== own?.problem &&
      ha.master() === self &&
      failure !== reported
    ) {
      reported = failure;
      const step = own?.step ?? 'pending';
      emit('update.failed', `The update has stopped: ${problem}`, undefined, { step });
    }
    return isUpdating(state) || state === 'failed' ? undefined : 'idle';
  }

  const isWanted = () => settings.get('update') !== null;
  const job = jobs.start('update-absence', { intervalMs: pollMs, isWanted, run: look });
  settings.onChange(() => job.wake());
}

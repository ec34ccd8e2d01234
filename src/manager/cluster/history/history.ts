// The history as users query it: the events of the whole cluster, and the timelines of VMs.

import { HoldfastError, isError } from '../../../model/errors.ts';
import { eventTypes } from '../../../model/events.ts';
import type { HostId } from '../../../model/ids.ts';
import {
  defaultPageEvents,
  type EventFilter,
  type HistoryEvent,
  isOfType,
  maxPageEvents,
} from '../../../model/monitoring/history.ts';
import { withoutBinPrefix } from '../../../model/names.ts';
import type { Peer } from '../../../peer/peer.ts';
import { inSlices } from '../../../ports/slices.ts';
import type { AvailabilityReply } from '../../../schema/monitoring/availability.ts';
import type { HistoryPage, VmTimelineReply } from '../../../schema/monitoring/history.ts';
import type { VmInfo } from '../../services/vm/info.ts';
import { auditPolicyOf, type RetentionContext } from './audit-retention.ts';
import { Coverage } from './availability/coverage.ts';
import { type PresentVm, phaseTypes } from './availability/phases.ts';
import { availabilityOf } from './availability/report.ts';
import { searchCluster } from './cluster-search.ts';
import { Follower, type HistoryListener } from './follower.ts';
import { historyLimits } from './limits.ts';
import { HistoryNetwork } from './network.ts';
import { Recorder, type RecorderOptions } from './recorder.ts';
import { matches, type Position, parseCursor, type Search } from './selection.ts';
import { inEpochOrder, stepType, TimeSteps } from './steps.ts';
import { timelineOf, timelineTypes } from './timeline/timeline.ts';
import { withUnseenPauses } from './timeline/unseen-pauses.ts';

/** A timeline is derived from a VM's newest events: it reads no further page after so many, or after this time. */
const timelineEvents = 2000;
const timelineMs = 1500;
const maxCollectedEvents = 200_000;
const defaultReportMs = 30 * 86_400_000;

export interface HistoryQuery extends EventFilter {
  /** Absent: `desc`, the newest first. */
  readonly order?: Search['order'] | undefined;
  readonly limit?: number | undefined;
  readonly cursor?: string | undefined;
}

type KnownVm = Pick<VmInfo, 'id' | 'name' | 'power' | 'migration'>;

interface HistoryOptions
  extends Omit<RecorderOptions, 'network' | 'limits' | 'audit'>,
    Pick<RetentionContext, 'settings' | 'emit'> {
  /** This host's peers, in the order of preference. */
  readonly peers: readonly Peer[];
  /** Throws `unknown-vm`, or `conflict` where several VMs have the name. */
  readonly vm: (nameOrId: string) => KnownVm;
}

export class ClusterHistory {
  readonly recorder: Recorder;
  readonly #options: HistoryOptions;
  readonly #network: HistoryNetwork;
  readonly #follower: Follower;

  constructor(options: HistoryOptions) {
    const network = new HistoryNetwork(options.peers);
    this.#options = options;
    this.#network = network;
    const audit = auditPolicyOf(options);
    this.recorder = new Recorder({ ...options, network, audit, limits: historyLimits });
    this.#follower = new Follower({ ...options, network, hosts: () => this.#hosts() });
  }

  /** Rejects with `bad-request` for an unknown type or a malformed cursor, and with `unknown-host`. */
  async search(query: HistoryQuery): Promise<HistoryPage> {
    const { order = 'desc', limit = defaultPageEvents, cursor, ...filter } = query;
    const after = cursor === undefined ? null : parseCursor(cursor);
    const search = { ...this.#resolve(filter), order, limit, after };
    return searchCluster(this.#network, this.#hosts(), search);
  }

  /** Reports the new events of all hosts until the returned function is called. Throws `bad-request`. */
  follow(filter: EventFilter, listener: HistoryListener): () => void {
    const resolved = this.#resolve(filter);
    return this.#follower.follow({
      event(event) {
        if (matches(event, resolved)) listener.event(event);
      },
      gaps: (gaps) =>
        listener.gaps(gaps.filter(({ host }) => filter.hosts?.includes(host) ?? true)),
    });
  }

  /** Also finds a VM that was removed. Rejects with `unknown-vm`. `shown` gives each event as the reader may see it. */
  async timeline(
    nameOrId: string,
    shown = (event: HistoryEvent) => event,
  ): Promise<VmTimelineReply> {
    const { clock } = this.#options;
    const known = this.#known(nameOrId);
    const query = {
      vms: [known?.id ?? nameOrId],
      types: known === null ? undefined : timelineTypes,
      limit: maxPageEvents,
    };
    const deadlineMs = clock.now() + timelineMs;
    const [steps, first] = await Promise.all([this.#steps(), this.search(query)]);
    let page = first;
    const { gaps } = page;
    const found: HistoryEvent[] = [...page.events];
    while (page.next !== null && found.length < timelineEvents && clock.now() < deadlineMs) {
      page = await this.search({ ...query, cursor: page.next });
      found.push(...page.events);
    }
    // Of the removed VMs of that name, the last.
    const vm = known?.id ?? found[0]?.vm;
    if (vm === undefined) throw new HoldfastError('unknown-vm', `There is no VM ${nameOrId}`);
    const hasFailed = found.some(({ type }) => type === 'failover.detected');
    const observed = hasFailed ? await this.#coverage(steps, gaps) : undefined;
    const now = clock.wallTime();
    const events = steps.events(found.filter((event) => event.vm === vm).map(shown));
    const entries = timelineOf(withUnseenPauses(inEpochOrder(events, now)), {
      now,
      isRunning: known?.power === 'running',
      migration: known?.migration?.id ?? null,
      observed,
    });
    const name = known?.name ?? withoutBinPrefix(found[0]?.vmName ?? nameOrId);
    return {
      vm,
      name,
      ...(known === null && { isRemoved: true }),
      entries,
      truncated: page.next !== null,
      gaps,
    };
  }

  /** All events that match, oldest first, and dated by the present clock. Those before `readSince` have expired, or were
   * too many. */
  async collect(filter: EventFilter) {
    const [steps, { events, ...rest }] = await Promise.all([
      this.#steps(),
      this.read(this.#resolve(filter)),
    ]);
    return { ...rest, events: steps.events(events), steps };
  }

  async #steps(): Promise<TimeSteps> {
    return new TimeSteps((await this.read({ types: [stepType] })).events);
  }

  /** Like `collect`, but the newest first, with their own dates, and with the marks that the filter names. */
  async read(filter: EventFilter) {
    const events: HistoryEvent[] = [];
    const gaps = new Map<string, HistoryPage['gaps'][number]>();
    let after: Position | null = null;
    do {
      const search: Search = { ...filter, order: 'desc', limit: maxPageEvents, after };
      const page = await searchCluster(this.#network, this.#hosts(), search);
      events.push(...page.events);
      for (const gap of page.gaps) gaps.set(gap.host, gap);
      after = page.next === null ? null : parseCursor(page.next);
    } while (after !== null && events.length < maxCollectedEvents);
    const oldest = this.#options.clock.wallTime() - historyLimits.retentionMs;
    const readSince = after?.at ?? oldest;
    return { events, gaps: [...gaps.values()], readSince };
  }

  /** `all`: the VMs as they are now. Rejects with `bad-request` for an empty period, and with `unknown-vm`. */
  async availability(
    all: readonly PresentVm[],
    query: Pick<EventFilter, 'since' | 'until' | 'vms'>,
  ): Promise<AvailabilityReply> {
    const { clock } = this.#options;
    const now = Math.floor(clock.wallTime());
    const until = Math.min(query.until ?? now, now);
    const { since = Math.max(0, until - defaultReportMs), vms: names } = query;
    if (since >= until) {
      throw new HoldfastError(
        'bad-request',
        'The period must begin in the past, and before its end',
      );
    }
    // Events outside the period tell the state at its edges.
    const { gaps, steps, ...found } = await this.collect({ types: phaseTypes, vms: names });
    const unknown = names?.find(
      (name) =>
        this.#known(name) === null && !found.events.some((it) => matches(it, { vms: [name] })),
    );
    if (unknown !== undefined) throw new HoldfastError('unknown-vm', `There is no VM ${unknown}`);
    const coverage = await this.#coverage(steps, gaps);
    const ids = names?.map((name) => this.#known(name)?.id);
    const vms = all.filter(({ id }) => ids?.includes(id) ?? true);
    const work = availabilityOf({ ...found, vms, coverage, now }, { from: since, to: until });
    return { since, until, vms: await inSlices(clock, work), gaps };
  }

  async #coverage(steps: TimeSteps, gaps: HistoryPage['gaps']): Promise<Coverage> {
    const sightings = await this.read({ types: ['host.failed', 'host.started'] });
    const searched = this.#hosts().filter((host) => !gaps.some((gap) => gap.host === host));
    const stretches = await Promise.all(
      searched.map((host) => this.#network.query(host, 'history.stretches', null).catch(() => [])),
    );
    return new Coverage(
      stretches.flat().map((it) => steps.stretch(it)),
      steps.events(sightings.events),
    );
  }

  #hosts(): HostId[] {
    return [...new Set([this.#options.self, ...this.#options.members()])];
  }

  #known(nameOrId: string): KnownVm | null {
    try {
      return this.#options.vm(nameOrId);
    } catch (error) {
      if (isError(error, 'unknown-vm')) return null;
      throw error;
    }
  }

  /** Checks the types, and adds the ids of the VMs, so that events from before a rename match too. */
  #resolve(filter: EventFilter): EventFilter {
    const known = Object.keys(eventTypes);
    const unknown = filter.types?.find((it) => !known.some((type) => isOfType(type, it)));
    if (unknown !== undefined) {
      const groups = [...new Set(known.map((type) => type.split('.')[0]))].join(', ');
      throw new HoldfastError('bad-request', `There is no event type "${unknown}"`, {
        hint: `Name a type such as vm.started, or a group: ${groups}.`,
      });
    }
    return { ...filter, vms: filter.vms?.flatMap((vm) => [vm, this.#known(vm)?.id ?? vm]) };
  }
}

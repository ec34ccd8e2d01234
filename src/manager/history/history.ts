// The history as users query it: the events of the whole cluster, and the timelines of VMs.

import { HoldfastError, isError } from '../../model/errors.ts';
import { eventTypes } from '../../model/events.ts';
import type { HostId } from '../../model/ids.ts';
import {
  defaultPageEvents,
  type EventFilter,
  type HistoryEvent,
  isOfType,
  maxPageEvents,
} from '../../model/monitoring/history.ts';
import type { Peer } from '../../peer/peer.ts';
import type { HistoryPage, VmTimelineReply } from '../../schema/monitoring/history.ts';
import type { VmInfo } from '../vm/info.ts';
import { searchCluster } from './cluster-search.ts';
import { Follower, type HistoryListener } from './follower.ts';
import { historyLimits } from './limits.ts';
import { HistoryNetwork } from './network.ts';
import { Recorder, type RecorderOptions } from './recorder.ts';
import { matches, parseCursor, type Search } from './selection.ts';
import { timelineOf, timelineTypes } from './timeline/timeline.ts';

/** A timeline is derived from a VM's newest events: it reads no further page after so many, or after this time. */
const timelineEvents = 2000;
const timelineMs = 1500;

export interface HistoryQuery extends EventFilter {
  /** Absent: `desc`, the newest first. */
  readonly order?: Search['order'] | undefined;
  readonly limit?: number | undefined;
  readonly cursor?: string | undefined;
}

type KnownVm = Pick<VmInfo, 'id' | 'name' | 'power' | 'migration'>;

interface HistoryOptions extends Omit<RecorderOptions, 'network' | 'limits'> {
  /** This host's peers, in the order of preference. */
  readonly peers: readonly Peer[];
  /** Throws `unknown-vm`, or `conflict` where several VMs have the name. */
  readonly vm: (nameOrId: string) => KnownVm;
}

export class ClusterHistory {
  readonly #options: HistoryOptions;
  readonly #network: HistoryNetwork;
  readonly #recorder: Recorder;
  readonly #follower: Follower;

  constructor(options: HistoryOptions) {
    const network = new HistoryNetwork(options.peers, options.level);
    this.#options = options;
    this.#network = network;
    this.#recorder = new Recorder({ ...options, network, limits: historyLimits });
    this.#follower = new Follower({ clock: options.clock, network, hosts: () => this.#hosts() });
  }

  /** Call this at the start, and when the feature level may have risen. */
  checkLevel(): void {
    this.#recorder.checkLevel();
  }

  stop(): Promise<void> {
    this.#follower.stop();
    return this.#recorder.stop();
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

  /** Also finds a VM that was removed. Rejects with `unknown-vm`. */
  async timeline(nameOrId: string): Promise<VmTimelineReply> {
    const { clock } = this.#options;
    const known = this.#known(nameOrId);
    const query = {
      vms: [known?.id ?? nameOrId],
      types: known === null ? undefined : timelineTypes,
      limit: maxPageEvents,
    };
    const deadlineMs = clock.now() + timelineMs;
    let page = await this.search(query);
    const { gaps } = page;
    const found: HistoryEvent[] = [...page.events];
    while (page.next !== null && found.length < timelineEvents && clock.now() < deadlineMs) {
      page = await this.search({ ...query, cursor: page.next });
      found.push(...page.events);
    }
    // Of the removed VMs of that name, the last.
    const vm = known?.id ?? found[0]?.vm;
    if (vm === undefined) throw new HoldfastError('unknown-vm', `There is no VM ${nameOrId}`);
    const events = found.filter((event) => event.vm === vm).reverse();
    const entries = timelineOf(events, {
      now: clock.wallTime(),
      isRunning: known?.power === 'running',
      migration: known?.migration?.id ?? null,
    });
    const name = known?.name ?? found[0]?.vmName ?? nameOrId;
    return { vm, name, entries, truncated: page.next !== null, gaps };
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
        todo: `Name a type such as vm.started, or a group: ${groups}.`,
      });
    }
    return { ...filter, vms: filter.vms?.flatMap((vm) => [vm, this.#known(vm)?.id ?? vm]) };
  }
}

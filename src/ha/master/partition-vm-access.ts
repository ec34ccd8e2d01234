// The master's view of VMs across a partition of the storage network: through its own directory where its host reaches
// them, and through proxy agents where only those do (docs/internals/protocols/ha.md, "VMs that the master's host cannot reach").
// The proxies are a few agents that together reach everything that any agent reaches and the master's host does not.
// The master polls their reachability reports.

import type { ProtectionState } from '../../model/ha/protection.ts';
import type { Attempts } from '../../model/ha/restart.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import type { PathWriter } from '../../model/storage/path-writers.ts';
import { noPayload } from '../../peer/frame.ts';
import type { TypedPeer } from '../../peer/typed-peer.ts';
import {
  allPathWriters,
  type ListedWriter,
  markOff,
  unprovenOf,
} from '../../storage/api/path-writer-lists.ts';
import type { Accessibility, LockStatus } from '../../storage/api/storage.ts';
import type { HaContext } from '../context.ts';
import { haLimits } from '../limits.ts';
import type { Member } from '../membership/membership.ts';
import type { HaMessages, ReachabilityResponse, ReportedVm } from '../messages.ts';
import type { HaStates } from '../view/protection-view.ts';
import type { SeenVm, VmAccess } from '../view/vm-access.ts';

const timeoutMs = haLimits.proxyTimeoutMs;

interface ProxyAgent {
  readonly host: HostId;
  /** Instance and version of its last answer. */
  instance: string | null;
  since: number;
  readonly vms: Map<VmId, ReportedVm>;
  isPolling: boolean;
  polledAtMs: number;
  pollAtMs: number;
}

interface PartitionVmAccessOptions
  extends Pick<HaContext, 'storage' | 'self' | 'membership' | 'clock' | 'log'> {
  readonly own: VmAccess;
  readonly peer: TypedPeer<HaMessages>;
  /** Called with VMs whose state may have changed. */
  readonly onChange: (vms: readonly VmId[]) => void;
}

export class PartitionVmAccess implements VmAccess {
  readonly #options: PartitionVmAccessOptions;
  readonly #own: VmAccess;
  readonly #proxies = new Map<HostId, ProxyAgent>();
  /** What proxies reported of VMs that this host's directory may not know. */
  readonly #remembered = new Map<VmId, ReportedVm>();
  /** The VMs that proxies reported as removed, with the highest revision that this host knew then. A later one may be
   * that of a VM which has come back from the recycle bin. */
  readonly #removed = new Map<VmId, number>();
  #lastBest: ReadonlySet<HostId> = new Set();
  #choseAtMs = Number.NEGATIVE_INFINITY;
  #isClosed = false;

  constructor(options: PartitionVmAccessOptions) {
    this.#options = options;
    this.#own = options.own;
  }

  // ---- VmAccess -----------------------------------------------------------------------------------

  states(vms: readonly VmId[] | null): HaStates {
    const own = this.#own.states(vms);
    if (this.#proxies.size === 0) return own;
    const current = new Map(own.current);
    for (const vm of vms ?? this.#reportedVms()) {
      const state = current.has(vm) ? null : this.#proxyFor(vm)?.reported.state;
      if (state != null) current.set(vm, state);
    }
    return { current, lastKnown: own.lastKnown };
  }

  vm(vm: VmId): SeenVm | null {
    const via = this.#proxyFor(vm);
    if (via !== null) return via.reported;
    const own = this.#own.vm(vm);
    if (own === null) return this.#remembered.get(vm) ?? null;
    return own.revision > (this.#removed.get(vm) ?? -1) ? own : null;
  }

  accessibility(vms: readonly VmId[]): ReadonlyMap<VmId, Accessibility> {
    const own = this.#own.accessibility(vms);
    if (this.#proxies.size === 0) return own;
    const all = new Map(own);
    for (const vm of vms) {
      const isOwn = own.get(vm)?.accessible === true;
      if (!isOwn && this.#newestReport(vm) !== null) all.set(vm, { accessible: true });
    }
    return all;
  }

  reaches(host: HostId): boolean {
    if (this.#own.reaches(host)) return true;
    return [...this.#proxies.keys()].some(
      (proxy) => this.#options.membership.member(proxy)?.list?.reaches.includes(host) === true,
    );
  }

  async lockStatus(vm: VmId): Promise<LockStatus> {
    const via = this.#proxyFor(vm);
    if (via === null) return this.#own.lockStatus(vm);
    return await this.#options.peer.ask(via.host, 'ha.lockStatus', { vm }, timeoutMs);
  }

  async protect(vm: VmId, state: ProtectionState): Promise<void> {
    const via = this.#proxyFor(vm);
    if (via === null) return this.#own.protect(vm, state);
    await this.#options.peer.ask(via.host, 'ha.setProtection', { vm, state }, timeoutMs);
  }

  async saveAttempts(vm: VmId, attempts: Attempts | null): Promise<void> {
    const via = this.#proxyFor(vm);
    if (via === null) return this.#own.saveAttempts(vm, attempts);
    await this.#options.peer.ask(via.host, 'ha.saveAttempts', { vm, attempts }, timeoutMs);
  }

  // ---- the writers of disks at paths --------------------------------------------------------------

  unprovenWriters(vm: VmId): readonly PathWriter[] {
    const via = this.#proxyFor(vm);
    return via === null ? unprovenOf(this.#options.storage, vm) : (via.reported.writers ?? []);
  }

  allWriters(): ListedWriter[] {
    const own = allPathWriters(this.#options.storage).filter(({ vm }) => !this.#proxyFor(vm));
    const reported = [...this.#reportedVms()].flatMap((vm) =>
      (this.#proxyFor(vm)?.reported.writers ?? []).map((writer) => ({ vm, writer })),
    );
    return [...own, ...reported];
  }

  async markOff(listed: ListedWriter): Promise<void> {
    const via = this.#proxyFor(listed.vm);
    if (via === null) return markOff(this.#options, listed);
    await this.#options.peer.ask(via.host, 'ha.writerOff', listed, timeoutMs);
  }

  /** The proxy to use for this VM; null if this host reaches it itself, or no proxy does. Without a store this host
   * cannot change any record, so it counts as reaching nothing. */
  #proxyFor(vm: VmId): { readonly host: HostId; readonly reported: ReportedVm } | null {
    if (this.#proxies.size === 0) return null;
    const isOwn =
      this.#options.storage.hasStore() &&
      this.#own.accessibility([vm]).get(vm)?.accessible === true;
    return isOwn ? null : this.#newestReport(vm);
  }

  /** The proxy that has reported the newest revision of the VM; null if none reaches it. */
  #newestReport(vm: VmId): { readonly host: HostId; readonly reported: ReportedVm } | null {
    let best: { host: HostId; reported: ReportedVm } | null = null;
    for (const { host, vms } of this.#proxies.values()) {
      const reported = vms.get(vm);
      if (reported !== undefined && reported.revision > (best?.reported.revision ?? -1))
        best = { host, reported };
    }
    return best;
  }

  #reportedVms(): Set<VmId> {
    return new Set([...this.#proxies.values()].flatMap(({ vms }) => [...vms.keys()]));
  }

  // ---- the proxies --------------------------------------------------------------------------------

  advance(nowMs: number): void {
    if (nowMs - this.#choseAtMs >= haLimits.reportPollMs) {
      this.#choseAtMs = nowMs;
      this.#choose(nowMs);
    }
    for (const proxy of this.#proxies.values()) {
      if (!proxy.isPolling && nowMs >= proxy.pollAtMs) this.#poll(proxy);
    }
  }

  nextWakeMs(): number {
    const idle = [...this.#proxies.values()].filter(({ isPolling }) => !isPolling);
    return Math.min(Number.POSITIVE_INFINITY, ...idle.map(({ pollAtMs }) => pollAtMs));
  }

  /** The host's reachability report has changed, so it is polled soon. */
  onReportChanged(host: HostId): void {
    const proxy = this.#proxies.get(host);
    if (proxy === undefined) return;
    const earliestMs = proxy.polledAtMs + haLimits.reportPauseMs;
    proxy.pollAtMs = Math.min(proxy.pollAtMs, Math.max(earliestMs, this.#options.clock.now()));
  }

  close(): void {
    this.#isClosed = true;
    this.#proxies.clear();
  }

  /** Chooses the hosts that were the best ones twice in a row. While hosts come or go, their lists are not consistent
   * with each other. */
  #choose(nowMs: number): void {
    const best = this.#bestProxies();
    const chosen = new Set([...best].filter((host) => this.#lastBest.has(host)));
    this.#lastBest = best;
    for (const [host, { vms }] of this.#proxies) {
      if (chosen.has(host)) continue;
      this.#proxies.delete(host);
      this.#options.log.info(`${host} is no longer a proxy agent`);
      this.#options.onChange([...vms.keys()]);
    }
    for (const host of chosen) {
      if (this.#proxies.has(host)) continue;
      const unpolled = {
        instance: null,
        since: 0,
        isPolling: false,
        polledAtMs: Number.NEGATIVE_INFINITY,
      };
      this.#proxies.set(host, { host, ...unpolled, pollAtMs: nowMs, vms: new Map() });
      this.#options.log.info(
        `${host} is the proxy agent for VMs that ${this.#options.self} cannot reach`,
      );
    }
    if (chosen.size === 0) this.#remembered.clear();
  }

  /** A greedy set cover. Agents that reach most hosts come first, and among equals those that are proxies already. Each
   * one is chosen that reaches a part of the network that those before it do not. */
  #bestProxies(): ReadonlySet<HostId> {
    const seen = [
      new Set(this.#options.storage.hasStore() ? this.#options.storage.reachableHosts() : []),
    ];
    // An agent without a store reaches hosts, but no VM.
    const able = this.#options.membership
      .linked()
      .filter(({ beat }) => beat?.master === this.#options.self && beat.reachable > 0);
    const reached = ({ list }: Member) => list?.reaches ?? [];
    const better = (a: Member, b: Member) =>
      reached(b).length - reached(a).length ||
      Number(this.#proxies.has(b.host)) - Number(this.#proxies.has(a.host)) ||
      (a.host < b.host ? -1 : 1);
    const chosen = new Set<HostId>();
    for (const member of able.sort(better)) {
      const reaches = reached(member);
      if (seen.some((others) => reaches.every((host) => others.has(host)))) continue;
      seen.push(new Set(reaches));
      chosen.add(member.host);
    }
    return chosen;
  }

  #poll(proxy: ProxyAgent): void {
    proxy.isPolling = true;
    proxy.polledAtMs = this.#options.clock.now();
    proxy.pollAtMs = proxy.polledAtMs + haLimits.reportPollMs;
    this.#options.peer.request(
      proxy.host,
      'ha.outlook',
      { instance: proxy.instance, since: proxy.since },
      noPayload,
      haLimits.reportTimeoutMs,
      (error, answer) => {
        proxy.isPolling = false;
        if (this.#isClosed || this.#proxies.get(proxy.host) !== proxy) return;
        if (error !== null) this.#options.log.debug(`proxy agent ${proxy.host}: ${error.message}`);
        else this.#receive(proxy, answer);
      },
    );
  }

  #receive(proxy: ProxyAgent, answer: ReachabilityResponse): void {
    const before = proxy.instance === answer.instance ? [] : [...proxy.vms.keys()];
    for (const vm of before) proxy.vms.delete(vm); // a new instance reports everything again
    proxy.instance = answer.instance;
    proxy.since = answer.version;
    if (answer.isMore) proxy.pollAtMs = this.#options.clock.now();
    for (const reported of answer.vms) {
      proxy.vms.set(reported.vm, reported);
      this.#remembered.set(reported.vm, reported);
      this.#removed.delete(reported.vm);
    }
    for (const vm of [...answer.gone, ...answer.removed]) proxy.vms.delete(vm);
    for (const vm of answer.removed) {
      const known = [this.#own.vm(vm), this.#remembered.get(vm)].map((it) => it?.revision ?? 0);
      this.#removed.set(vm, Math.max(...known));
      this.#remembered.delete(vm);
    }
    const changed = [
      ...before,
      ...answer.vms.map(({ vm }) => vm),
      ...answer.gone,
      ...answer.removed,
    ];
    if (changed.length > 0) this.#options.onChange(changed);
  }
}

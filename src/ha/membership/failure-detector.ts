// The timeout failure detector of the HA network. Heartbeats mark a host as linked; silence makes it suspected, then
// failed. The storage network is the second opinion that tells a partitioned host from one that is down. The results are
// host states and events. They may be wrong: only a VM's lock proves that its guest has stopped.

import type { HostId } from '../../model/ids.ts';
import type { Environment } from '../../peer/environment.ts';
import type { Emit } from '../events.ts';
import type { Heartbeat } from '../messages.ts';
import type { ElectionState } from './election-state.ts';
import type { HeartbeatSender } from './heartbeat-sender.ts';
import type { HostStates } from './host-states.ts';
import { describe, stateOf } from './host-view.ts';
import type { ConditionChange, Member, Membership } from './membership.ts';

interface FailureDetectorOptions extends Pick<Environment, 'self' | 'clock' | 'log'> {
  readonly membership: Membership;
  readonly states: HostStates;
  readonly election: ElectionState;
  readonly heartbeats: HeartbeatSender;
  /** Hosts that answer on the storage network, this one included. */
  readonly reachableHosts: () => readonly HostId[];
  readonly links: { seemsBeyond(host: HostId): boolean };
  readonly emit: Emit;
}

export class FailureDetector {
  readonly #options: FailureDetectorOptions;
  /** Failed hosts without an event so far, because other hosts report them beyond a lost link. */
  readonly #unreported = new Set<Member>();

  constructor(options: FailureDetectorOptions) {
    this.#options = options;
  }

  /** Returns whether the heartbeat has changed anything. */
  receive(from: HostId, beat: Heartbeat, nowMs: number): boolean {
    const { membership, election, heartbeats, emit } = this.#options;
    const member = membership.member(from);
    const wasLinked = member?.condition === 'linked';
    const lastInstance = member?.linkedInstance ?? null;
    const { answer, wantsList, changed } = membership.receiveHeartbeat(from, beat, nowMs);
    if (answer) heartbeats.beat([from], election.claim(), election.master(), nowMs);
    if (wantsList) heartbeats.requestList(from);
    if (!wasLinked && member?.condition === 'linked') {
      const text = `${from} is online on the HA network${absenceText(lastInstance, beat)}.`;
      emit('host.up', text, undefined, { host: from });
    }
    return changed;
  }

  /** Takes over the cluster's member list, and applies the timeouts. */
  advance(members: readonly HostId[], nowMs: number): void {
    const { membership, states } = this.#options;
    for (const host of membership.setMembers(members, nowMs)) states.forget(host);
    for (const change of membership.expire(nowMs)) this.#report(change);
  }

  /** Reports each failed host, once no lost link explains its silence. */
  reportFailures(): void {
    const { membership, links, clock, emit } = this.#options;
    for (const member of this.#unreported) {
      const { host, condition, lastHeartbeatAtMs } = member;
      if (condition === 'failed' && links.seemsBeyond(host)) continue;
      this.#unreported.delete(member);
      if (condition !== 'failed' || !membership.has(host)) continue;
      const silentMs = clock.now() - (lastHeartbeatAtMs ?? 0);
      emit(
        'host.failed',
        `${host} is marked failed: no heartbeat on the HA network for ${secondsText(silentMs)}.`,
        undefined,
        { host, lastSeenAt: Math.round(clock.wallTime() - silentMs) },
      );
    }
  }

  /** Derives the hosts' states. They depend on who is master, so call this after the election's step. */
  updateStates(): void {
    const { self, membership, states, election, reachableHosts, links } = this.#options;
    let isAnyAlive = false;
    let isAnyFailed = false;
    for (const { condition } of membership.members()) {
      if (condition === 'failed') isAnyFailed = true;
      else isAnyAlive = true;
    }
    // The storage network is only consulted about hosts that are silent on the HA network.
    const reachable = new Set(isAnyFailed || !isAnyAlive ? reachableHosts() : []);
    for (const member of membership.members()) {
      const before = states.get(member.host);
      const isUp = reachable.has(member.host) || links.seemsBeyond(member.host);
      const state = stateOf(member, before, election.master(), isUp);
      if (state !== before) states.set(member.host, state, describe(member));
    }
    if (election.role !== 'master') return;
    if (membership.count > 0 && !isAnyAlive && reachable.size <= 1) {
      states.set(self, 'networkIsolated', 'it reaches no host on either network');
    } else states.set(self, 'master', 'it reaches other hosts');
  }

  #report({ member, before }: ConditionChange): void {
    const { election, clock, log, emit } = this.#options;
    const { host, condition, lastHeartbeatAtMs } = member;
    if (lastHeartbeatAtMs === null) return; // never seen: there is nothing to report
    const silence = secondsText(clock.now() - lastHeartbeatAtMs);
    // Agents leave this to their master and log it as `debug`, unless the silent host is the master itself.
    const level = election.role === 'master' || member.beat?.role === 'master' ? 'info' : 'debug';
    log[level](`${host}: ${before} -> ${condition}, silent for ${silence}`);
    if (condition === 'suspected') {
      const text = `${host} has sent no heartbeat on the HA network for ${silence}.`;
      emit('host.suspected', text, undefined, { host });
    } else if (condition === 'failed') this.#unreported.add(member);
  }
}

const secondsText = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

/** What a host's return says about its absence: if it is the same daemon, the host was not down. `before` is the
 * instance that was last seen over a two-way link. The very last heartbeat would not do, because a new daemon sends one
 * before its link works both ways. */
function absenceText(before: string | null, { instance }: Heartbeat): string {
  if (before === null) return '';
  return before === instance
    ? ' again; its daemon kept running, so it was partitioned or stalled'
    : ' again; its daemon was restarted';
}

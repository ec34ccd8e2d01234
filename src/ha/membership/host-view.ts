// Derives another host's state and status from its heartbeats on the HA network, and from whether it is known to be up:
// it answers on the storage network, or other hosts reach it beyond a lost link.

import type { HostId } from '../../model/ids.ts';
import type { HaHostView, HostState } from '../api.ts';
import type { Claim } from './election.ts';
import type { Member } from './membership.ts';

export function stateOf(
  member: Member,
  before: HostState,
  master: HostId | null,
  isUp: boolean,
): HostState {
  const { lastHeartbeatAtMs, condition, beat } = member;
  if (condition === 'failed') {
    if (isUp) return 'networkPartitionedFromMaster';
    return lastHeartbeatAtMs === null && before === 'unknown' ? 'unknown' : 'hostDown';
  }
  if (lastHeartbeatAtMs === null || beat === null) return 'unknown';
  if (member.linkedAtMs === null) return before; // the link is still one-way
  if (beat.role === 'election') return 'election';
  if (beat.role === 'master') return 'master';
  return beat.master === master ? 'connectedToMaster' : 'networkPartitionedFromMaster';
}

export function viewOf(member: Member, state: HostState, nowMs: number): HaHostView {
  const { host, lastHeartbeatAtMs, list, beat } = member;
  return {
    host,
    state,
    silentForMs: lastHeartbeatAtMs === null ? null : nowMs - lastHeartbeatAtMs,
    running: member.condition === 'failed' ? [] : (list?.vms ?? []),
    lastRunning: member.condition === 'failed' ? list?.vms : undefined,
    offer: list?.offer,
    link: member.condition === 'failed' ? undefined : beat?.link,
    drain: member.condition === 'failed' ? undefined : beat?.drain,
    cpus: beat?.cpus ?? 0,
    memoryBytes: beat?.memoryBytes ?? 0,
  };
}

export function claimOf({ host, beat }: Member): Claim[] {
  if (beat === null) return [];
  const { kind, role, term, reachable, drain } = beat;
  return [{ host, kind, role, term, reachable, isLeaving: drain === 'shutdown' }];
}

/** Text for the log when a host's state changes. */
export function describe({ condition, beat }: Member): string {
  if (beat === null) return 'never seen';
  return `${condition}, ${beat.role}${beat.master === null ? '' : ` of ${beat.master}`}`;
}

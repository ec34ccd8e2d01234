// The master election, as a pure function. Each agent decides alone, from the heartbeats that it receives: no votes, no
// consensus. Safety comes from the locks. An election only keeps two masters from doing the same work, so it may be
// wrong for a moment, but it must converge. To that end all agents compute the same ranking, and a reachable master is
// only replaced by another master that ranks higher.

import { type HostId, type Term, term } from '../../model/ids.ts';
import type { Heartbeat } from '../messages.ts';

/** What one agent says of itself in its heartbeat. */
export interface Claim extends Pick<Heartbeat, 'kind' | 'role' | 'term' | 'reachable'> {
  readonly host: HostId;
  /** It is shutting down, and leaves the master's role to any host that is not. */
  readonly isLeaving?: boolean;
}

export interface ElectionView {
  readonly self: Claim;
  /** The master that this agent follows, if it is an agent. */
  readonly following: HostId | null;
  /** How long this agent has been in the election, and how long it must have been before it stands. */
  readonly inElectionMs: number;
  readonly waitMs: number;
  /** Claims of the members that are linked to this agent, itself not included. */
  readonly linked: readonly Claim[];
  /** How many other members there are. */
  readonly others: number;
}

export type Decision =
  | { readonly kind: 'stay' }
  | { readonly kind: 'elect'; readonly why: string }
  | { readonly kind: 'follow'; readonly master: HostId; readonly why: string }
  | { readonly kind: 'stand'; readonly term: Term; readonly why: string };

const stay: Decision = { kind: 'stay' };

/** Negative if `a` ranks higher. */
export function compareRank(
  a: Pick<Claim, 'reachable' | 'host' | 'isLeaving'>,
  b: Pick<Claim, 'reachable' | 'host' | 'isLeaving'>,
): number {
  if ((a.isLeaving === true) !== (b.isLeaving === true)) return a.isLeaving === true ? 1 : -1;
  if (a.reachable !== b.reachable) return b.reachable - a.reachable;
  return a.host < b.host ? -1 : a.host > b.host ? 1 : 0;
}

export function decide(view: ElectionView): Decision {
  const masters = view.linked.filter((claim) => claim.role === 'master');
  const best = masters.toSorted(compareRank)[0];
  switch (view.self.role) {
    case 'master':
      if (hasSuccessor(view)) return { kind: 'elect', why: 'it is shutting down' };
      if (best === undefined || compareRank(view.self, best) < 0) return stay;
      return { kind: 'follow', master: best.host, why: `${best.host} ranks higher` };
    case 'agent':
      if (masters.some((claim) => claim.host === view.following)) return stay;
      if (best !== undefined)
        return { kind: 'follow', master: best.host, why: 'its master is gone' };
      return {
        kind: 'elect',
        why: `no master is reachable; the last was ${view.following ?? 'none'}`,
      };
    case 'election':
      if (best !== undefined)
        return { kind: 'follow', master: best.host, why: 'it found a master' };
      return standing(view);
  }
}

/** Whether this host is shutting down, and another could be master in its place. */
function hasSuccessor({ self, linked }: ElectionView): boolean {
  return (
    self.isLeaving === true && linked.some((it) => it.kind === 'full' && it.isLeaving !== true)
  );
}

function standing(view: ElectionView): Decision {
  if (view.self.kind === 'witness' || hasSuccessor(view)) return stay;
  const candidates = view.linked.filter((claim) => claim.role === 'election');
  const unanimous = candidates.length === view.others;
  if (!unanimous && view.inElectionMs < view.waitMs) return stay;
  const better = candidates.some((it) => it.kind === 'full' && compareRank(it, view.self) < 0);
  if (better) return stay; // the better one stands itself, as soon as it has listened long enough
  const highest = Math.max(view.self.term, ...view.linked.map((claim) => claim.term));
  const why = unanimous
    ? 'all members take part in the election and it ranks first'
    : `it ranks first of ${candidates.length + 1} in the election`;
  return { kind: 'stand', term: term(highest + 1), why };
}

// Decides which voters an object should have: 2f+1 on distinct hosts, all that hold its data among them. Current voters
// stay as far as possible, because a voter that stays has nothing to learn. A voter is replaced, though, if a vote on
// another host would spread the votes better over the sites.

import type { HostId } from '../../model/ids.ts';
import { hostsNeeded, type StoragePolicy } from '../../model/policy.ts';
import { sameVoters, type Voter } from '../../model/record.ts';
import { canVote, type PlacementHost, placeAnother } from '../placement/placement.ts';
import { gainOf, type Sites } from '../placement/sites.ts';

interface Wanted {
  readonly policy: StoragePolicy;
  readonly voters: readonly Voter[];
  /** The joining number of voters that join. */
  readonly joined: number;
  /** Hosts with data. If one of them is to join, `hosts` has its main device. */
  readonly data: readonly Pick<Voter, 'host'>[];
  /** Hosts of the VM's other objects: if they fail, the VM is affected anyway. */
  readonly preferred: ReadonlySet<HostId>;
  /** The voter's host answers, and its store works. */
  readonly isReachable: (voter: Voter) => boolean;
  /** The host is evacuated or excluded. */
  readonly isLeaving?: (host: HostId) => boolean;
  readonly hosts: readonly PlacementHost[];
  /** Members that are down. An object with fewer than three voters gives them the votes that none of `hosts` can take. */
  readonly absent?: () => readonly PlacementHost[];
  readonly sites: Sites;
}

/** The voters are as many as the policy asks for, and each host with data is one. */
export function hasPolicyVoters({
  policy,
  voters,
  data,
}: Pick<Wanted, 'policy' | 'voters' | 'data'>) {
  return (
    voters.length === hostsNeeded(policy) &&
    data.every(({ host }) => voters.some((voter) => voter.host === host))
  );
}

/** Throws `no-capacity` if there are not enough hosts. */
export function wantedVoters(wanted: Wanted): Voter[] {
  const { data, hosts, preferred, isLeaving = () => false } = wanted;
  // A vote leaves an evacuated host after the replica, if another host can take it.
  const mustLeave = ({ host }: Voter) => isLeaving(host) && data.every((one) => one.host !== host);
  const chosen = bestVoters(wanted, mustLeave);
  const staying = hosts.filter(({ host }) => !isLeaving(host));
  for (const [index, voter] of chosen.entries()) {
    const taken = new Set(chosen.map(({ host }) => host));
    if (!mustLeave(voter) || staying.every(({ host }) => taken.has(host))) continue;
    chosen[index] = seated(wanted, placeAnother(staying, taken, null, {}, preferred));
  }
  return spread(wanted, chosen, staying);
}

/** The voter for this host and store. If it is one of the present voters, it keeps its joining number, and need not relearn the record. */
function seated({ voters, joined }: Wanted, { host, store }: Pick<Voter, 'host' | 'store'>): Voter {
  return voters.find((one) => one.host === host && one.store === store) ?? { host, store, joined };
}

/** Moves one vote after the other to a host that lowers the cost of the sites. Such a host must be steady, unless the voters change
 * anyway: waiting for it would then only cause a second change later. */
function spread(wanted: Wanted, voters: Voter[], hosts: readonly PlacementHost[]): Voter[] {
  const { policy, data, preferred, isReachable, sites } = wanted;
  const replicas = data.map(({ host }) => host);
  const present = voters.map(({ host }) => host);
  if (!sites.couldSpread({ policy, replicas, voters: present }, 'votes')) return voters;
  const isChanging = !sameVoters(voters, wanted.voters);
  const able = hosts
    .filter(({ host }) => !present.includes(host) && (isChanging || sites.isSteady(host)))
    .filter((one) => one.maintenance === undefined && canVote(one));
  const gain = ({ host }: Voter, to: PlacementHost): number =>
    replicas.includes(host) ? 0 : gainOf(sites, present, 'votes', host, to.host);
  const mostFor = (voter: Voter): number => Math.max(0, ...able.map((to) => gain(voter, to)));
  const leaving = bestOf(voters, (voter) => [
    mostFor(voter),
    -Number(isReachable(voter)),
    -Number(preferred.has(voter.host)),
  ]);
  const most = mostFor(leaving);
  if (most === 0) return voters;
  const best = able.filter((to) => gain(leaving, to) === most);
  const liked = new Set([...preferred, ...wanted.voters.map(({ host }) => host)]);
  const next = seated(wanted, placeAnother(best, new Set(), null, {}, liked));
  return spread(wanted, voters.with(voters.indexOf(leaving), next), hosts);
}

function bestVoters(wanted: Wanted, mustLeave: (voter: Voter) => boolean): Voter[] {
  const { policy, voters, joined, data, preferred, isReachable, hosts, sites } = wanted;
  const count = hostsNeeded(policy);
  const isData = (host: HostId) => data.some((one) => one.host === host);
  const beside = (host: HostId, others: readonly Pick<Voter, 'host'>[]) =>
    others.filter((one) => sites.of(one.host) === sites.of(host)).length;
  /** How much speaks for keeping the voter when `others` are kept. Higher is better, and an earlier measure outweighs all later ones. */
  const worth = (voter: Voter, others: readonly Voter[]) => [
    2 * Number(isData(voter.host)) + Number(isReachable(voter)),
    -Number(mustLeave(voter)),
    -beside(voter.host, others),
    Number(preferred.has(voter.host)),
  ];
  // A voter is named by its host's main device, whichever device its data is on.
  const join = ({ host, store }: Pick<Voter, 'host' | 'store'>): Voter => ({ host, store, joined });
  const isVoter = (host: HostId) => voters.some((voter) => voter.host === host);
  const added = hosts.filter(({ host }) => isData(host) && !isVoter(host)).map(join);
  const kept: Voter[] = [];
  while (kept.length < Math.min(voters.length, count - added.length)) {
    const others = [...kept, ...added];
    const left = voters.filter((voter) => !kept.includes(voter));
    kept.push(bestOf(left, (voter) => worth(voter, others)));
  }
  const chosen = [...voters.filter((voter) => kept.includes(voter)), ...added];
  const another = () => {
    const taken = new Set(chosen.map(({ host }) => host));
    // A group that survives a failure already is not exchanged for one that has no vote to spare.
    const needsAbsent = voters.length < 3 && hosts.every(({ host }) => taken.has(host));
    const absent = needsAbsent ? (wanted.absent?.() ?? []) : [];
    return join(placeAnother([...hosts, ...absent], taken, null, {}, preferred));
  };
  while (chosen.length < count) chosen.push(another());
  return chosen;
}

/** The first of those for which the measures are highest, the first measure counting most. */
function bestOf(voters: readonly Voter[], measures: (voter: Voter) => readonly number[]): Voter {
  return voters.reduce((best, one) => {
    const [a, b] = [measures(one), measures(best)];
    const at = a.findIndex((measure, index) => measure !== b[index]);
    return at >= 0 && (a[at] as number) > (b[at] as number) ? one : best;
  });
}

// Policy compliance: whether an object would survive now the failures that its policy says it survives. An object that
// is accessible but not compliant still works, but the next failure may be one too many.

import { hostsNeeded, replicaCount } from '../../model/policy.ts';
import { roundSize } from '../../model/quantities.ts';
import { type Blueprint, groupsOf, isOnClass, type Voting } from '../../model/record.ts';
import { isWholeReplica } from '../../model/storage/whole-replica.ts';
import { counted } from '../../model/text/counted.ts';
import type { ComponentView, ObjectView } from '../api/storage.ts';
import type { Sites } from '../placement/sites.ts';

/** What the layout of a disk says about all its components. */
type Layout = Pick<Blueprint, 'thick' | 'deviceClass' | 'widened'>;

/** The voters of an object, and for a disk those of its VM's namespace object, without which it cannot be opened. */
interface Votings {
  readonly own: Voting;
  readonly ofVm: Voting | null;
}

/** One sentence for each problem, the worst first; empty: the object complies. */
export function complianceProblems(
  object: Omit<ObjectView, 'problems'>,
  layout: Layout,
  votings: Votings,
  sites: Sites,
  hostsWithoutSpace: readonly string[] = [],
): string[] {
  const problems: string[] = [];
  if (!object.accessible.accessible)
    problems.push(`It is not accessible: ${object.accessible.text}`);
  if (object.unreadableBytes > 0) {
    const size = roundSize(object.unreadableBytes);
    problems.push(`No replica can read ${size} of it: restore a backup, or overwrite the blocks`);
  }
  if (hostsWithoutSpace.length > 0) {
    const hosts = hostsWithoutSpace.join(' and ');
    problems.push(`Writes that need more space wait, because its storage on ${hosts} is full`);
  }
  const replicas = replicaProblem(object);
  if (replicas !== null) problems.push(replicas);
  const mismatch = layoutProblem(object, layout);
  if (mismatch !== null) problems.push(mismatch);
  const site = siteProblem(object, sites);
  if (site !== null) problems.push(site);
  const unreachable = object.votes.filter((vote) => vote.state !== 'reachable');
  if (unreachable.length > 0) {
    const hosts = unreachable
      .map((vote) => `${vote.host} (${vote.role}, ${vote.state})`)
      .join(', ');
    problems.push(
      `${unreachable.length} of its ${object.votes.length} voters are unreachable: ${hosts}`,
    );
  }
  const voters = voterProblem(object, votings);
  if (voters !== null) problems.push(voters);
  return problems;
}

/** A change of voters needs a majority of the old group too, so the smaller group counts until the change has ended. */
function votingHosts(voting: Voting): number {
  return Math.min(...groupsOf(voting).map((group) => new Set(group.map(({ host }) => host)).size));
}

function voterProblem(
  { policy, homeVoters }: Omit<ObjectView, 'problems'>,
  { own, ofVm }: Votings,
): string | null {
  const needed = hostsNeeded(policy);
  const short = [own, ofVm].find((one) => one !== null && votingHosts(one) < needed);
  if (!short) return null;
  const ofOwn = homeVoters ? 'Its votes have retreated to' : 'Its voters are on';
  const where = short === own ? ofOwn : "The voters of its VM's namespace object are on";
  return `${where} ${counted(votingHosts(short), 'host')}, and its policy needs ${needed}`;
}

/** How the disk's layout differs from what its policy asks for, although it may survive what it has to; null: it does
 * not differ. */
function layoutProblem(object: Omit<ObjectView, 'problems'>, layout: Layout): string | null {
  const { kind, components, next, policy } = object;
  if (kind !== 'disk') return null;
  const scattered = scatteredHosts(components);
  if (scattered !== null) return `One of its replicas is spread over ${scattered}, not on one host`;
  const stripes = 1 + Math.max(0, ...components.map((part) => part.stripe));
  const isThin = policy.thick === true && layout.thick !== true;
  const isElsewhere = !isOnClass(layout, policy);
  const wanted = layout.widened === true ? Math.max(stripes, policy.stripes) : policy.stripes;
  if (stripes === wanted && !isThin && !isElsewhere) return null;
  const kindOfParts = isThin ? ' of thick components' : '';
  const where = isElsewhere ? ` on ${policy.deviceClass} devices` : '';
  const asked = `${policy.stripes} ${policy.stripes === 1 ? 'stripe' : 'stripes'}${kindOfParts}${where}`;
  const state = next.length === 0 ? '' : '; it is being copied to new components';
  return `It has ${stripes} ${stripes === 1 ? 'stripe' : 'stripes'}, and its policy asks for ${asked}${state}`;
}

/** What should be at several sites, and has gathered at one: while another one was away, or before there were others. */
function siteProblem(
  { policy, components, voters, homeVoters }: Omit<ObjectView, 'problems'>,
  sites: Sites,
): string | null {
  const replicas = [...new Set(components.map(({ host }) => host))];
  const placement = { policy, replicas, voters: homeVoters ?? voters };
  const isOfData = sites.couldSpread(placement, 'replicas');
  if (!isOfData && !sites.couldSpread(placement, 'votes')) return null;
  const hosts = isOfData ? replicas : placement.voters;
  const what = isOfData ? 'replicas' : 'voters';
  const where = hosts.map((host) => `${host} (${sites.of(host) || 'no site'})`).join(', ');
  const { prevailing } = sites.map();
  const there = hosts.filter((host) => sites.of(host) === prevailing).length;
  return prevailing && 2 * there + 1 === hosts.length
    ? `Most of its ${what} should be at site ${prevailing}: they are on ${where}`
    : `Its ${what} could be at more sites: they are on ${where}`;
}

function scatteredHosts(components: readonly ComponentView[]): string | null {
  for (const { mirror } of components) {
    const hosts = new Set(components.filter((one) => one.mirror === mirror).map((one) => one.host));
    if (hosts.size > 1) return [...hosts].join(' and ');
  }
  return null;
}

function replicaProblem({ kind, components, policy }: Omit<ObjectView, 'problems'>): string | null {
  if (kind !== 'disk') return null;
  const wanted = replicaCount(policy);
  const mirrors = Map.groupBy(components, ({ mirror }) => mirror);
  // A replica and its successor on the same host count as one.
  const hostsOf = (parts: readonly ComponentView[]) =>
    [...new Set(parts.map(({ host }) => host))].join();
  const whole = new Set([...mirrors.values()].filter(isWholeReplica).map(hostsOf)).size;
  if (whole >= wanted) return null;
  const missing = components
    .filter((part) => part.state !== 'active')
    .map((part) => `${part.host} (${part.state})`);
  const where = missing.length === 0 ? '' : `: ${[...new Set(missing)].join(', ')}`;
  return `It has ${whole} of the ${wanted} complete replicas that its policy requires${where}`;
}

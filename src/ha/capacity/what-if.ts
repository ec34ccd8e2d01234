// The outcomes of the failures that a user asks about.

import { HoldfastError } from '../../model/errors.ts';
import { assertKnownSite } from '../../model/host-sites.ts';
import type { HostId } from '../../model/ids.ts';
import type { Work } from '../../ports/slices.ts';
import type { FailureOutcome, LostVm, WhatIfBody } from '../../schema/cluster/capacity.ts';
import type { DataLossModel } from './data-loss.ts';
import { FailureModel } from './failure-model.ts';
import { type SnapshotSource, takeSnapshot } from './snapshot.ts';
import { combinations } from './tolerance.ts';

/** Of each failure of a survey. */
const maxListedVms = 10;

type Failure = Pick<FailureOutcome, 'hosts' | 'site'>;

export interface Member {
  readonly host: HostId;
  readonly site: string | null;
  readonly isUp: boolean;
}

export function* whatIf(
  source: SnapshotSource,
  members: readonly Member[],
  request: WhatIfBody,
  data: DataLossModel,
): Work<FailureOutcome[]> {
  const named = namedFailure(members, request);
  const failures = named === null ? survey(members, request.pairs === true) : [named];
  const model = yield* FailureModel.of(yield* takeSnapshot(source));
  const outcomes: FailureOutcome[] = [];
  for (const failure of failures) {
    const { restarted, lost } = yield* model.outcome(failure.hosts);
    yield;
    const most = named === null ? maxListedVms : undefined;
    const losses = data.losses(failure.hosts);
    outcomes.push({
      ...failure,
      restarted,
      lostCount: lost.length,
      lost: lost.toSorted(protectedFirst).slice(0, most),
      losingDataCount: losses.length,
      losingData: losses.slice(0, most),
    });
  }
  return outcomes;
}

function protectedFirst(a: LostVm, b: LostVm): number {
  return Number(b.isProtected) - Number(a.isProtected) || (a.name < b.name ? -1 : 1);
}

function namedFailure(members: readonly Member[], request: WhatIfBody): Failure | null {
  const { hosts = [], sites = [], pairs } = request;
  if (hosts.length + sites.length === 0) return null;
  if (pairs === true) {
    throw new HoldfastError('bad-request', 'pairs cannot be combined with hosts or sites');
  }
  const unknownHost = hosts.find((name) => !members.some(({ host }) => host === name));
  if (unknownHost !== undefined) {
    throw new HoldfastError('unknown-host', `There is no host ${unknownHost}`);
  }
  for (const site of sites) assertKnownSite(site, sitesOf(members));
  const failed = members.filter(
    ({ host, site }) => hosts.includes(host) || (site !== null && sites.includes(site)),
  );
  const site = hosts.length === 0 && sites.length === 1 ? (sites[0] ?? null) : null;
  return { hosts: failed.map(({ host }) => host), site };
}

function survey(members: readonly Member[], isOfPairs: boolean): Failure[] {
  const up = members.filter(({ isUp }) => isUp);
  const hosts = up.map(({ host }) => host);
  const ofHosts = [...combinations(hosts, isOfPairs ? 2 : 1)].map((it) => ({
    hosts: it,
    site: null,
  }));
  if (isOfPairs) return ofHosts;
  const ofSites = sitesOf(up).map((site) => ({
    hosts: up.filter((it) => it.site === site).map(({ host }) => host),
    site,
  }));
  return [...ofHosts, ...ofSites];
}

function sitesOf(members: readonly Member[]): string[] {
  return [...new Set(members.flatMap(({ site }) => site ?? []))].sort();
}

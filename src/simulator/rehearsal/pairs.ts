// Cases with two failures in a row. Of the many pairs that a cluster has, it chooses those that differ in the kinds of
// their failures or in their effect on the VMs' objects.

import { isBroken } from '../../ha/capacity/failure-model.ts';
import { HoldfastError } from '../../model/errors.ts';
import { hostId } from '../../model/ids.ts';
import { append } from '../../model/primitives/multimap.ts';
import { formatDuration, readDuration } from '../../model/quantities.ts';
import type { ClusterModel, ModelVm } from '../../schema/cluster/model.ts';
import type { Case, Fault } from './case.ts';

/** The time between the two failures of a pair. It is long enough for the cluster to prepare for the second. */
export const defaultGapMs = 120_000;
/** Longer than repair waits by default, even for a host in maintenance. */
const maxGapMs = 12 * 3_600_000;

/** A case takes time by the square of the number of hosts. */
const maxPairs = ({ hosts }: ClusterModel): number => (hosts.length <= 16 ? 48 : 12);

/** What the word `pairs` stands for. Nobody plans a maintenance just after a failure, so it only comes first. */
const usualSeconds = ['host', 'site', 'link', 'split:both'];
const usualFirsts = ['host', 'site', 'maintenance', 'link', 'split:both'];

export interface Chosen {
  readonly cases: readonly Case[];
  /** The number of further pairs that differ, and are beyond the limit. */
  readonly leftOut: number;
}

/** The single failures that a word names. Unless it `isOptional`, it throws if there is none. */
type Finder = (word: string, isOptional?: boolean) => readonly Case[];

const kindOf = ({ id }: Case): string => id.replace(/:.*/, '');

export const isPairWord = (word: string): boolean => /^pairs$|[+@]/.test(word);

/** `word` is `FIRST+SECOND` or `pairs`, perhaps followed by `@TIME`. */
export function choosePairs(model: ClusterModel, word: string, find: Finder): Chosen {
  const [, first, second, gap] =
    /^(?:pairs|([^+@]+)\+([^+@]+))(?:@(.*))?$/.exec(word) ?? refuse(word);
  const afterMs =
    gap === undefined ? defaultGapMs : timeMsOf(gap, maxGapMs, 'The time between two failures');
  const named = (one: string | undefined, usual: readonly string[]) =>
    one === undefined ? usual.flatMap((it) => find(it, true)) : find(one);
  const seconds = named(second, usualSeconds);
  const all = named(first, usualFirsts).flatMap((a) => seconds.map((b) => [a, b] as const));
  const possible = all.filter((pair) => obstacle(...pair) === null);
  if (possible.length === 0) {
    const why =
      (first && all[0] && obstacle(...all[0])) ?? 'the cluster has only one host that is up';
    throw new HoldfastError('bad-request', `${word} cannot be rehearsed: ${why}`);
  }
  const distinct = representatives(model, possible);
  // Each pair of kinds gets its worst pair, before any gets another.
  const kept = new Set(distinct.toSorted((a, b) => a.rank - b.rank).slice(0, maxPairs(model)));
  return {
    cases: distinct.filter((it) => kept.has(it)).map(({ pair }) => caseOf(...pair, afterMs)),
    leftOut: distinct.length - kept.size,
  };
}

function refuse(word: string): never {
  throw new HoldfastError('bad-request', `There is no case ${word}`, {
    hint: 'Two failures in a row are written as FIRST+SECOND or FIRST+SECOND@TIME, such as host+host@30s.',
  });
}

/** Reads a time in the name of a case. `what` begins the error. */
export function timeMsOf(text: string, mostMs: number, what: string): number {
  const { value, problem } = readDuration(text);
  if (value !== null && value <= mostMs) return value;
  const why = problem ?? `the most is ${formatDuration(mostMs)}`;
  throw new HoldfastError('bad-request', `${what} cannot be "${text}": ${why}`);
}

function has({ faults }: Case, ...kinds: string[]): boolean {
  return faults.some(({ steps }) => steps.some(({ kind }) => kinds.includes(kind)));
}

/** Why the second failure cannot follow the first; null if it can. */
function obstacle(first: Case, second: Case): string | null {
  if ([first, second].some(({ id }) => id === 'reboot'))
    return 'reboot is a series of its own; maintenance:NAME stops one host';
  if (first === second) return 'it names one failure twice';
  const shared = first.hosts?.find((host) => second.hosts?.includes(host));
  if (shared !== undefined) return `both failures hit ${shared}`;
  // A partition heals all links that it does not cut.
  if (has(second, 'partition') && has(first, 'partition', 'isolate', 'cutLink'))
    return `${second.id} cannot follow another fault of the networks`;
  return null;
}

function caseOf(first: Case, second: Case, afterMs: number): Case {
  const [a, b] = [first.faults[0], second.faults[0]] as [Fault, Fault];
  const gap = afterMs === 0 ? '0s' : formatDuration(afterMs);
  const end = [...(a.end ?? []), ...(b.end ?? [])];
  const later = second.title.charAt(0).toLowerCase() + second.title.slice(1);
  return {
    id: `${first.id}+${second.id}${afterMs === defaultGapMs ? '' : `@${gap}`}`,
    title: `${first.title}, and ${afterMs === 0 ? 'at the same time' : `${gap} later`} ${later}`,
    faults: [
      {
        steps: a.steps,
        second: { afterMs, steps: b.steps },
        forMs: Math.max((a.forMs ?? 0) - afterMs, b.forMs ?? 0),
        ...(end.length > 0 && { end }),
      },
    ],
  };
}

type Pair = readonly [Case, Case];

/** What the absence of some hosts does, if nothing has prepared for it. */
interface Effect {
  /** The worst that any VM loses. */
  readonly loss: 'replicas' | 'voters' | 'nothing';
  /** The VMs that lose a quorum. */
  readonly broken: number;
  /** The memory of the VMs that run on the hosts. */
  readonly displacedBytes: number;
}

function effects({ vms }: ClusterModel): (hosts: readonly string[]) => Effect {
  const byHost = new Map<string, ModelVm[]>();
  for (const vm of vms.filter(({ host }) => host !== null)) {
    for (const host of new Set([vm.host as string, ...vm.quorums.flatMap((it) => it.hosts)]))
      append(byHost, host, vm);
  }
  const known = new Map<string, Effect>();
  return (hosts) =>
    known.getOrInsertComputed(hosts.toSorted().join(), () => {
      const gone = new Set(hosts.map(hostId));
      const effect = { loss: 'nothing' as Effect['loss'], broken: 0, displacedBytes: 0 };
      for (const vm of new Set(hosts.flatMap((host) => byHost.get(host) ?? []))) {
        if (hosts.includes(vm.host as string)) effect.displacedBytes += vm.nextSize.memoryBytes;
        const lost = vm.quorums.filter((quorum) => isBroken(quorum, gone));
        if (lost.length > 0) effect.broken += 1;
        for (const { of } of lost) if (effect.loss !== 'replicas') effect.loss = of;
      }
      return effect;
    });
}

const worstFirst = (a: Effect, b: Effect): number =>
  b.broken - a.broken || b.displacedBytes - a.displacedBytes;

/** The worst of each class of similar pairs. `rank` counts the worse ones with the same kinds of failures. */
function representatives(model: ClusterModel, pairs: readonly Pair[]) {
  const effectOf = effects(model);
  const members = new Map<string, ClusterModel['hosts'][number]>(
    model.hosts.map((host) => [host.name, host]),
  );
  const hostsOf = (one: Case) => one.hosts ?? one.minority ?? [];
  const isWitness = ({ hosts }: Case) =>
    hosts?.every((host) => members.get(host)?.kind === 'witness');
  const siteOf = (one: Case) => members.get(hostsOf(one)[0] ?? '')?.site;
  const byKinds = new Map<string, Map<string, Effect & { readonly pair: Pair }>>();
  for (const pair of pairs) {
    const [a, b] = pair;
    const effect = effectOf([...hostsOf(a), ...hostsOf(b)]);
    const kinds = pair.map((it) => (it.minority === undefined ? kindOf(it) : it.id)).join();
    const classes = byKinds.getOrInsertComputed(kinds, () => new Map());
    const key = [isWitness(a), isWitness(b), siteOf(a) === siteOf(b), effect.loss].join();
    const worst = classes.get(key);
    if (worst === undefined || worstFirst(effect, worst) < 0) classes.set(key, { ...effect, pair });
  }
  return [...byKinds.values()].flatMap((classes) =>
    [...classes.values()].sort(worstFirst).map(({ pair }, rank) => ({ pair, rank })),
  );
}

// The value of `--affinity`, which may be given several times.

import { InvalidArgumentError } from '@commander-js/extra-typings';
import { limits } from '../../model/limits.ts';
import { type HostAffinity } from '../../model/vm/vm.ts';
import { hostNames, plainName, wholeNumber } from '../shell/arguments.ts';
import { UsageError } from '../shell/failure.ts';
import { defined } from '../shell/settings.ts';
import { yesOrNo } from './quantity-arguments.ts';

export function joinedAffinity(earlier: HostAffinity, next: HostAffinity): HostAffinity {
  for (const key of ['required', 'failback'] as const) {
    if ((earlier[key] === true) === (next[key] === true)) continue;
    throw new UsageError(`--affinity is given both with and without ${key}=yes.`, '');
  }
  const ranks = (earlier.ranks ?? next.ranks) ? { ...earlier.ranks, ...next.ranks } : undefined;
  const hosts = [...new Set([...earlier.hosts, ...next.hosts])];
  const sites = [...new Set([...(earlier.sites ?? []), ...(next.sites ?? [])])];
  return { ...earlier, ...next, hosts, ...(sites.length > 0 && { sites }), ...defined({ ranks }) };
}

export function affinityArgument(text: string): HostAffinity {
  const syntax = 'Expected HOST[:RANK]|site=SITE,...[,required=yes][,failback=yes].';
  const hosts = new Set<string>();
  const sites = new Set<string>();
  const ranks = new Map<string, number>();
  const flags = new Map<string, boolean>();
  for (const word of hostNames(text)) {
    const [, key, value = ''] = /^(required|failback)=(.*)$/s.exec(word) ?? [];
    const [, host, rank] = /^([^:=]+)(?::([^:=]*))?$/s.exec(word) ?? [];
    if (key !== undefined && !flags.has(key)) flags.set(key, yesOrNo(value));
    else if (word.startsWith('site=')) sites.add(plainName(word.slice('site='.length)));
    else if (host === undefined) throw new InvalidArgumentError(syntax);
    else hosts.add(host);
    if (host !== undefined && rank !== undefined) {
      ranks.set(host, wholeNumber(0, limits.maxAffinityRank)(rank));
    }
  }
  return {
    hosts: [...hosts],
    ...(sites.size === 0 ? {} : { sites: [...sites] }),
    ...Object.fromEntries(flags),
    ...(ranks.size === 0 ? {} : { ranks: Object.fromEntries(ranks) }),
  };
}

/** Hosts and sites are one list, which a change replaces only if it names one of them. */
export function affinityChange({ hosts = [], sites = [], ...others }: Partial<HostAffinity>) {
  return hosts.length + sites.length === 0 ? others : { hosts, sites, ...others };
}

// The faults that a rehearsal tries on a cluster.

import { HoldfastError } from '../../model/errors.ts';
import type { SitePair } from '../../scenario/cluster.ts';
import type { NetworkChoice, StepKind } from '../../scenario/scenario.ts';
import type { ClusterModel, ModelHost } from '../../schema/cluster/model.ts';
import type { Case, Fault } from './case.ts';
import { type Chosen, choosePairs, isPairWord, timeMsOf } from './pairs.ts';

const escapeMs = 30_000;
const maxDelayMs = 10_000;
/** The number of links grows with the square of the number of sites. With more links, they are tried only by name. */
const maxUsualLinks = 3;

/**
 * Each of `wanted` is an id, the part before its colon, or two of these in a row (pairs.ts). Without any: all single
 * failures but a maintenance and the deaths of single guests.
 */
export function chooseCases(model: ClusterModel, wanted: readonly string[] = []): Case[] {
  if (wanted.length === 0) return usualCases(model);
  return distinct(choose(model, wanted).flatMap(({ cases }) => cases));
}

function distinct(cases: readonly Case[]): Case[] {
  return [...new Map(cases.map((it) => [it.id, it])).values()];
}

/** One sentence for each of `wanted` that has more pairs than are tried. */
export function omissions(model: ClusterModel, wanted: readonly string[]): string[] {
  return choose(model, wanted).flatMap(({ cases, leftOut }, index) =>
    leftOut === 0
      ? []
      : `${wanted[index]} has ${cases.length + leftOut} pairs that differ, and only ${cases.length} are tried. Name two kinds or two failures to try others.`,
  );
}

/** The failures of hosts and networks that can be one of two. */
export function pairableCases(model: ClusterModel): Case[] {
  const usual = usualCases(model).filter(({ id }) => id !== 'reboot');
  return distinct([...usual, ...siteLinks(model), ...maintenances(model)]);
}

function usualCases(model: ClusterModel): Case[] {
  const up = model.hosts.filter(({ isUp }) => isUp);
  const links = siteLinks(model);
  return [
    ...losses(up),
    ...splits(up),
    ...(links.length <= maxUsualLinks ? links : []),
    ...storageFaults(model, up),
    ...uplinkFaults(model, up),
    rollingReboot(up),
  ];
}

function choose(model: ClusterModel, wanted: readonly string[]): Chosen[] {
  const usual = usualCases(model);
  const all = distinct([
    ...usual,
    ...siteLinks(model),
    ...maintenances(model),
    ...guestDeaths(model),
  ]);
  const find = (word: string, isOptional = false): Case[] => {
    const ofLink = linkCase(model, word);
    if (ofLink !== null) return [ofLink];
    const found = all.filter(({ id }) => id === word || id.startsWith(`${word}:`));
    if (found.length > 0 || isOptional) return found;
    throw new HoldfastError('bad-request', `There is no case ${word}`, {
      hint: `The cases are ${usual.map(({ id }) => id).join(', ')}, maintenance:NAME for a host, and vm:NAME for a running VM.`,
    });
  };
  return wanted.map((word) =>
    isPairWord(word) ? choosePairs(model, word, find) : { cases: find(word), leftOut: 0 },
  );
}

/** What is wrong before any fault, one sentence each. */
export function existingTrouble({ hosts, vms, isDisarmed }: ClusterModel): string[] {
  const down = namesOf(hosts.filter(({ isUp }) => !isUp)).join(', ');
  const missing = namesOf(vms.filter((vm) => vm.isProtected && vm.host === null)).join(', ');
  return [
    ...(isDisarmed ? ['HA is disarmed.'] : []),
    ...(down === '' ? [] : [`These hosts count as down in every case: ${down}.`]),
    ...(missing === ''
      ? []
      : [`These protected VMs run on no host that is up, and are left out: ${missing}.`]),
  ];
}

function namesOf(all: readonly { readonly name: string }[]): string[] {
  return all.map(({ name }) => name);
}

/** None if there is only one: nothing survives its loss. */
function sitesOf(hosts: readonly ModelHost[]): string[] {
  const sites = new Set(hosts.map(({ site }) => site));
  return sites.size < 2 ? [] : [...sites].filter((site) => site !== null).sort();
}

function losses(up: readonly ModelHost[]): Case[] {
  const loss = (id: string, what: string, hosts: readonly string[]): Case => ({
    id,
    title: `${what} loses power`,
    faults: [{ steps: hosts.map((host) => ({ kind: 'crash', host })) }],
    hosts,
  });
  const hostsAt = (site: string) => namesOf(up.filter((host) => host.site === site));
  return [
    ...up.map(({ name }) => loss(`host:${name}`, `Host ${name}`, [name])),
    ...sitesOf(up).map((site) => loss(`site:${site}`, `Site ${site}`, hostsAt(site))),
  ];
}

/** The four scenarios of the patent's section 4. The line runs around the first site, or else through the middle. */
function splits(up: readonly ModelHost[]): Case[] {
  if (up.length < 2) return [];
  const full = up.filter(({ kind }) => kind === 'full');
  const [site] = sitesOf(full);
  const near =
    site === undefined
      ? full.slice(0, Math.max(1, full.length >> 1))
      : up.filter((host) => host.site === site);
  const order = namesOf([...new Set([...near, ...full, ...up])]);
  const cut = (at: number) => [order.slice(0, at), order.slice(at)];
  const sides = cut(near.length);
  const shifted = cut(near.length + (near.length + 1 < order.length ? 1 : -1));
  const text = (groups: string[][]) => groups.map((group) => group.join(' ')).join(' | ');
  const part = (network: NetworkChoice, groups = sides): StepKind => ({
    kind: 'partition',
    network,
    groups,
  });
  const split = (name: string, title: string, ...steps: StepKind[]): Case => ({
    id: `split:${name}`,
    title,
    faults: [{ steps, end: [{ kind: 'heal', network: 'both' }] }],
    minority: sides.toSorted((a, b) => a.length - b.length)[0] ?? [],
  });
  const crossed = `The storage network splits into ${text(sides)}, and the HA network into ${text(shifted)}`;
  return [
    split('ha', `The HA network splits into ${text(sides)}`, part('ha')),
    split('storage', `The storage network splits into ${text(sides)}`, part('storage')),
    split('both', `Both networks split into ${text(sides)}`, part('both')),
    ...(up.length < 3 ? [] : [split('crossed', crossed, part('storage'), part('ha', shifted))]),
  ];
}

function siteLinks({ hosts }: ClusterModel): Case[] {
  const sites = sitesOf(hosts.filter(({ isUp }) => isUp));
  return sites.flatMap((one, index) =>
    sites.slice(index + 1).map((other) => cutLink([one, other])),
  );
}

function cutLink(sites: SitePair): Case {
  const link = { sites, network: 'both' } as const;
  const fault: Fault = {
    steps: [{ kind: 'cutLink', ...link }],
    end: [{ kind: 'restoreLink', ...link }],
    forMs: escapeMs,
  };
  return {
    id: `site-link:${sites.join('/')}`,
    title: `The link between ${sites.join(' and ')} is cut`,
    faults: [fault],
  };
}

function slowLink(sites: SitePair, delayMs: number): Case {
  const step = { kind: 'slowLink', sites, network: 'both' } as const;
  const steps = [{ ...step, delayMs }];
  return {
    id: `delay:${sites.join('/')}=${delayMs}ms`,
    title: `The link between ${sites.join(' and ')} delays by ${delayMs} ms`,
    faults: [{ steps, end: [{ ...step, delayMs: 0 }], forMs: escapeMs }],
  };
}

/** `site-link:A/B` or `delay:A/B=TIME`, with the sites in any order. Null for a word of another kind. */
function linkCase({ hosts }: ClusterModel, word: string): Case | null {
  if (!/^(site-link:|delay(:|$))/.test(word)) return null;
  const [, one = '', other = '', time] =
    /^site-link:([^/]+)\/([^/]+)$/.exec(word) ?? /^delay:([^/]+)\/([^/]+)=(.*)$/.exec(word) ?? [];
  const known = sitesOf(hosts);
  if (one === other || !known.includes(one) || !known.includes(other)) {
    const example = known.slice(0, 2).join('/');
    throw new HoldfastError('bad-request', `There is no case ${word}`, {
      hint:
        known.length < 2
          ? 'A link joins two sites, and this cluster has fewer.'
          : `Name two of the sites ${known.join(', ')}, as in site-link:${example} or delay:${example}=5ms.`,
    });
  }
  const sites: SitePair = one < other ? [one, other] : [other, one];
  if (time === undefined) return cutLink(sites);
  return slowLink(sites, timeMsOf(time, maxDelayMs, 'The delay of a link'));
}

/** None if there is only one network. */
function storageFaults({ secondPath }: ClusterModel, up: readonly ModelHost[]): Case[] {
  if (secondPath === undefined || up.length < 2) return [];
  const network = 'storage';
  const fault = (id: string, title: string, step: StepKind): Case => ({
    id,
    title,
    faults: [{ steps: [step], end: [{ kind: 'heal', network }], forMs: escapeMs }],
    lacksSecondPath: !secondPath,
  });
  const groups = up.map(({ name }) => [name]);
  return [
    ...namesOf(up.filter(({ kind }) => kind === 'full')).map((host) => ({
      ...fault(`link:${host}`, `The storage link of ${host} is cut`, {
        kind: 'isolate',
        host,
        network,
      }),
      hosts: [host],
    })),
    fault('switch:storage', 'The storage switch is off', { kind: 'partition', network, groups }),
  ];
}

/** For each host whose guests have cards on bridges. */
function uplinkFaults({ vms }: ClusterModel, up: readonly ModelHost[]): Case[] {
  return namesOf(up).flatMap((host): Case[] => {
    const networks = vms.flatMap((vm) => (vm.host === host && vm.networks) || []);
    const bridges = [...new Set(networks.map(({ bridge }) => bridge))];
    if (bridges.length === 0) return [];
    const steps = bridges.map((bridge): StepKind => ({ kind: 'cutUplink', host, bridge }));
    const faults: Fault[] = [{ steps, end: [{ kind: 'repairUplink', host }], forMs: escapeMs }];
    return [
      {
        id: `uplink:${host}`,
        title: `The guests' uplinks of ${host} are cut`,
        faults,
        hosts: [host],
      },
    ];
  });
}

function rollingReboot(up: readonly ModelHost[]): Case {
  return {
    id: 'reboot',
    title: 'The hosts reboot one after another',
    faults: up.map(({ name: host }) => ({
      steps: [{ kind: 'shutdown', host }],
      end: [{ kind: 'boot', host }],
    })),
  };
}

function maintenances({ hosts }: ClusterModel): Case[] {
  return namesOf(hosts.filter(({ isUp }) => isUp)).map((host) => {
    const order = { kind: 'maintenance', host, via: null } as const;
    const fault: Fault = {
      steps: [
        { ...order, on: true, force: true },
        { kind: 'shutdown', host },
      ],
      end: [
        { kind: 'boot', host },
        { ...order, on: false },
      ],
    };
    return {
      id: `maintenance:${host}`,
      title: `Host ${host} is shut down for maintenance`,
      faults: [fault],
      hosts: [host],
    };
  });
}

function guestDeaths({ vms }: ClusterModel): Case[] {
  return namesOf(vms.filter(({ host }) => host !== null)).map((vm) => ({
    id: `vm:${vm}`,
    title: `The guest of ${vm} dies`,
    faults: [{ steps: [{ kind: 'killGuest', vm }] }],
  }));
}

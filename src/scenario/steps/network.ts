// Steps that break and heal the storage and HA networks.

import type { NetworkChoice, SitePair } from '../cluster.ts';
import { distinct, list } from '../fields.ts';
import { itsHost, simulatorStep, step } from './definition.ts';
import { duration, host, key, meaning, named, optional, reference, word } from './keys.ts';
import type { Stage } from './stage.ts';

const network = word('ha', 'storage', 'both');

/** The hosts that are in no group form one more. */
const groups = reference<readonly (readonly string[])[]>((names) => (place) => {
  const given = names.groups(place);
  if (given === undefined) return undefined;
  const grouped = new Set(given.flat());
  const rest = [...(names.hosts?.keys() ?? [])].filter((name) => !grouped.has(name));
  return rest.length === 0 ? given : [...given, rest];
});

const sites = reference<SitePair>((names) => (place) => {
  const [one, other] = list(distinct(names.site, new Set()), 2, 2)(place) ?? [];
  return one === undefined || other === undefined ? undefined : [one, other];
});

const megabit = 1e6;

/** In bits per second. */
const rate = key<number>(
  (place) => {
    const megabits = Number(/^(\d+(?:\.\d+)?) ?Mbit(?:\/s)?$/.exec(place.text() ?? '')?.[1]);
    const bits = Math.round(megabits * megabit);
    return bits > 0 ? bits : place.expected('a rate such as 2Mbit or 0.5Mbit');
  },
  (bits) => `${bits / megabit}Mbit`,
);

const linkKeys = { sites, network: optional(network, 'both') };

interface OfLink {
  readonly sites: SitePair;
  readonly network: NetworkChoice;
}

const linkText = ({ sites, network }: OfLink): string =>
  `the link between ${sites.join(' and ')}${network === 'both' ? '' : ` on ${nameOf[network]}`}`;

const itsHosts = ({ sites }: OfLink, stage: Stage): string[] =>
  sites.flatMap((site) => stage.hostsAt(site));

const nameOf = { ha: 'the HA network', storage: 'the storage network', both: 'both networks' };

function does(network: NetworkChoice, singular: string, plural: string): string {
  return `${nameOf[network]} ${network === 'both' ? plural : singular}`;
}

export const networkSteps = {
  partition: step({
    keys: { network, groups },
    problem: ({ groups }, { hosts }) =>
      hosts === null || groups.length > 1
        ? null
        : { key: 'groups', text: 'all hosts are in one group, so nothing is partitioned' },
    text: ({ network, groups }) =>
      `${does(network, 'splits', 'split')}: ${groups.map((group) => group.join(' ')).join(' | ')}`,
    affects: ({ groups }) => groups.flat(),
    apply: ({ network, groups }, stage) => stage.network.partition(network, groups),
  }),
  block: step({
    keys: { network, from: host, to: host },
    problem: ({ from, to }) =>
      from === to ? { key: 'to', text: 'a host always reaches itself' } : null,
    text: ({ network, from, to }) =>
      `${does(network, 'carries', 'carry')} nothing from ${from} to ${to}`,
    affects: ({ from, to }) => [from, to],
    apply: ({ network, from, to }, stage) => stage.network.block(network, from, to),
  }),
  isolate: step({
    keys: { host, network },
    text: ({ host, network }) => `${host} is cut off from ${nameOf[network]}`,
    affects: itsHost,
    apply: ({ host, network }, stage) => stage.network.isolate(network, host),
  }),
  dropLargeFrames: simulatorStep({
    keys: { host, network },
    text: ({ host, network }) =>
      `${does(network, 'carries', 'carry')} no large frames to or from ${host}`,
    affects: itsHost,
    apply: ({ host, network }, stage) => stage.network.dropLargeFrames(network, host),
  }),
  cutLink: step({
    keys: linkKeys,
    text: (link) => `${linkText(link)} is cut`,
    affects: itsHosts,
    apply: ({ sites, network }, stage) => stage.network.setLink(network, sites, false),
  }),
  restoreLink: step({
    keys: linkKeys,
    text: (link) => `${linkText(link)} is restored`,
    apply: ({ sites, network }, stage) => stage.network.setLink(network, sites, true),
  }),
  slowLink: simulatorStep({
    keys: {
      ...linkKeys,
      delayMs: named('by', duration()),
      bitsPerSecond: named('rate', optional(rate)),
    },
    text: ({ delayMs, bitsPerSecond: bits, ...link }) =>
      `${linkText(link)} delays by ${delayMs} ms${bits === undefined ? '' : `, and carries ${bits / megabit} Mbit/s`}`,
    affects: itsHosts,
    apply: ({ sites, network, ...line }, stage) => stage.network.slowLink(network, sites, line),
  }),
  heal: step({
    keys: { network: meaning({ ha: 'ha', storage: 'storage', all: 'both' }) },
    text: ({ network }) => `${does(network, 'is', 'are')} healed`,
    apply: ({ network }, stage) => stage.network.heal(network),
  }),
};

// What the configuration of a clone leaves out is as its source has it.

import { mapItems, unknownValue, type Values } from '../../schema/values.ts';
import type { Change } from '../resource.ts';
import { vmAttributes } from './attributes.ts';
import { managedCards } from './card-security.ts';
import { disksOf } from './disks.ts';

/** A clone has its source's settings in place of the defaults, and keeps them. */
export function inherited({ config, prior }: Change, planned: Values): Values {
  const kept = (given: Values, before: Values | null, keys: readonly string[]): Values => {
    const absent = keys.filter((key) => given[key] === undefined);
    return Object.fromEntries(absent.map((key) => [key, before ? before[key] : unknownValue]));
  };
  const own = ['power', 'template', 'removalLock', ...(config['topology'] ? ['cpus'] : [])];
  const keys = Object.keys(vmAttributes).filter(
    (key) => vmAttributes[key]?.defaultValue !== undefined && !own.includes(key),
  );
  const disks = mapItems(planned['disks'], (disk, label) => {
    const before = prior && disksOf(prior)[label];
    if (before === undefined) return disk;
    return {
      ...(disk as Values),
      ...kept(disksOf(config)[label] ?? {}, before, ['bus', 'backup', 'required', 'scratch']),
    };
  });
  return { ...planned, ...kept(config, prior, keys), disks };
}

/** An import puts all that a VM has into its state, and no `clone`. */
export const isImportedClone = (prior: Values, planned: Values): boolean =>
  prior['clone'] === undefined && planned['clone'] !== undefined;

/** What of the state a plan is about. */
export const ownPart = (prior: Values, planned: Values): Values =>
  isImportedClone(prior, planned) ? withoutInherited(prior, planned) : prior;

/** The values of a VM without those that the plan does not have, so that these are no change. Cards are not inherited,
 * but one that stays keeps its filter and firewall. */
export function withoutInherited(found: Values, planned: Values): Values {
  const within = (values: unknown, wanted: unknown): unknown =>
    mapItems(values, (value, key) =>
      key in ((wanted as Values | undefined) ?? {}) ? value : undefined,
    );
  return {
    ...(within(found, planned) as Values),
    disks: mapItems(found['disks'], (disk, label) => within(disk, disksOf(planned)[label] ?? disk)),
    cloudInit: planned['cloudInit'] && within(found['cloudInit'], planned['cloudInit']),
    nics: managedCards(found, planned),
    seen: found['seen'],
  };
}

// What a plan changes in a VM, in the terms of the API. It has nothing that the plan does not show.

import { isDeepStrictEqual } from 'node:util';
import type { WholeChange } from '../../../manager/vms/definition/partial-change.ts';
import { autoCpuModel } from '../../../model/cpu/cpu.ts';
import { limitKeys } from '../../../model/disk-limits.ts';
import { builtInStorage } from '../../../model/storage/storage.ts';
import { type Card } from '../../../model/vm/device-labels/cards.ts';
import { vmSettings } from '../../../model/vm/settings/table.ts';
import { cdromNames } from '../../../model/vm/vm.ts';
import type { VmCheckBody } from '../../../schema/vm/plan.ts';
import { VmChangeSchema } from '../../../schema/vm/vm-change.ts';
import { mapItems, unknownValue, type Values, valueAt } from '../../schema/values.ts';
import { changedKeys, type Update } from '../resource.ts';
import { addressesOf, cardsOf, groupsOf } from './definition.ts';
import { disksOf, isOwned } from './disks.ts';
import { ownPart } from './inheritance.ts';

type Part = 'addDisks' | 'change' | 'disks' | 'removeDisks';
export type Difference = Omit<VmCheckBody, 'replacement' | Part> &
  Required<Pick<VmCheckBody, Exclude<Part, 'change'>>> & { readonly change: WholeChange };

const plainKeys = Object.keys(VmChangeSchema.properties).filter(
  (key) => !['disks', 'nics', 'cloudInit'].includes(key),
);

/** Drops what is undefined, and is itself undefined if that is all. */
function someOf(values: Values): Values | undefined {
  const given = mapItems(values, (value) => value) as Values;
  return Object.keys(given).length === 0 ? undefined : given;
}

export function differenceOf({ prior: state, planned, config }: Update): Difference {
  const prior = ownPart(state, planned);
  const update = { prior, planned, config };
  const [before, after] = [disksOf(prior), disksOf(planned)];
  const kept = Object.keys(after).filter((label) => label in before);
  const nameOf = (label: string) => String(before[label]?.['name']);
  const settings = kept.map((label) => [nameOf(label), diskSettings(update, label)]);
  const change = someOf({
    ...plainSettings(update),
    nics: cardChanges(update),
    cloudInit: seedChange(update),
    disks: someOf(Object.fromEntries(settings) as Values),
  });
  const addDisks = Object.entries(disksOf(config))
    .filter(([label]) => !(label in before))
    .map(([label, disk]) => someOf({ ...disk, label, policy: policyOf(config, disk) }));
  const disks = kept.flatMap((label) => {
    const values = diskUpdate(update, label);
    return values === undefined ? [] : { disk: nameOf(label), ...values };
  });
  const drives = changedKeys(prior, planned, cdromNames).map((key) => [
    key,
    valueAt(config[key], 'from'),
  ]);
  const removeDisks = Object.keys(before).flatMap((label) => (label in after ? [] : nameOf(label)));
  const parts = { addDisks, change: change ?? {}, disks, removeDisks };
  return { ...parts, ...someOf(Object.fromEntries(drives) as Values) } as Difference;
}

function plainSettings({ prior, planned, config }: Update): Values {
  const keys = changedKeys(prior, planned, plainKeys).filter((it) => planned[it] !== unknownValue);
  // A new topology alone would change the number of vCPUs.
  if (keys.includes('topology')) keys.push('cpus');
  const valueOf = (key: string): unknown => {
    const value = config[key] ?? planned[key] ?? valueAt(valueAt(vmSettings, key), 'default');
    if (key === 'cpuModel' && value === autoCpuModel) return undefined; // it was chosen at creation
    if (key === 'separate') return groupsOf(value) ?? null;
    return (key === 'project' ? value || null : value) ?? null;
  };
  return Object.fromEntries(keys.map((key) => [key, valueOf(key)]));
}

/** By name, which the plan has chosen. */
function cardChanges({ prior, planned, config }: Update): Values | undefined {
  const [before, after] = [cardsOf(prior), cardsOf(planned)];
  const changes: Record<string, Card | null | undefined> = {};
  for (const { name = '' } of before) changes[name] = null;
  for (const [index, card] of after.entries()) {
    const former = before.find(({ name }) => name === card.name);
    const isSame = isDeepStrictEqual(former, card);
    changes[card.name ?? ''] = isSame ? undefined : cardsOf(config)[index];
  }
  return someOf(changes);
}

function seedChange({ prior, planned }: Update): Values | undefined {
  const [before, after] = [prior['cloudInit'], planned['cloudInit']] as (Values | undefined)[];
  const keys = changedKeys(before ?? {}, after ?? {}, ['sshKeys', 'userData', 'unattend']);
  const [had, ip] = [formerAddresses(prior), addressesOf(planned)];
  const cards = changedKeys(had, ip, Object.keys({ ...had, ...ip }));
  const change = someOf({
    sshKeys: keys.includes('sshKeys') ? (after?.['sshKeys'] ?? []) : undefined,
    userData: keys.includes('userData') ? (after?.['userData'] ?? null) : undefined,
    unattend: keys.includes('unattend') ? (after?.['unattend'] ?? null) : undefined,
    ip: someOf(Object.fromEntries(cards.map((name) => [name, ip[name] ?? null]))),
  });
  return change ?? (before === undefined && after !== undefined ? {} : undefined);
}

/** If the state does not say which card has which address, all are set again. */
function formerAddresses(prior: Values): Values {
  try {
    return addressesOf(prior);
  } catch {
    return Object.fromEntries(cardsOf(prior).map(({ name }) => [name, 'unclear']));
  }
}

function diskSettings({ prior, planned }: Update, label: string): Values | undefined {
  const [before = {}, after = {}] = [disksOf(prior)[label], disksOf(planned)[label]];
  // A change keeps the limits that it does not name.
  const limits = Object.fromEntries(
    limitKeys.map((it) => [it, valueAt(after['limits'], it) ?? null]),
  );
  const values: Values = {
    bus: after['bus'],
    serial: after['serial'] ?? null,
    unfenced: after['unfenced'] ?? false,
    backup: after['backup'] ?? true,
    limits,
  };
  const keys = changedKeys(before, after, Object.keys(values));
  return someOf(Object.fromEntries(keys.map((key) => [key, values[key]])));
}

/** The VM's policy is for the disks that can have one. */
function policyOf(vm: Values, disk: Values): unknown {
  const { policy, scratch, storage = builtInStorage } = disk;
  const follows = isOwned(disk) && scratch !== true && storage === builtInStorage;
  return policy ?? (follows ? vm['policy'] : undefined);
}

function diskUpdate({ prior, planned }: Update, label: string): Values | undefined {
  const [before = {}, after = {}] = [disksOf(prior)[label], disksOf(planned)[label]];
  const keys = changedKeys(before, after, ['storage', 'sizeBytes', 'required']);
  const policy = policyOf(planned, after);
  return someOf({
    ...Object.fromEntries(keys.map((key) => [key, after[key]])),
    policy: policy === policyOf(prior, before) ? undefined : policy,
  });
}

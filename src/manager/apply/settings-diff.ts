// Compares the settings of a VM with those of its definition. An absent key means its default, as at creation, so that
// deleting a line from a file undoes it. The exceptions are what was chosen for the VM when it was created: MAC
// addresses, machine type, CPU model, firmware, TPM and `boot`, whose default could be the test guest that overwrites the first disk.

import { type JsonValue, sameJson } from '../../model/json.ts';
import { type CloudInit, ipText, keySuffix } from '../../model/vm/cloud-init.ts';
import {
  addressesByCard,
  byCardName,
  cardNames,
  matchCards,
} from '../../model/vm/device-labels/cards.ts';
import { withGroupNames } from '../../model/vm/group-names.ts';
import { withUuid } from '../../model/vm/machine-settings.ts';
import { type Nic, nicNames } from '../../model/vm/nic.ts';
import type { VmSpec } from '../../model/vm/vm.ts';
import type { Difference } from '../../schema/vm/plan.ts';
import type { VmView } from '../../storage/api/storage.ts';
import type { HostContext } from '../context/host.ts';
import { changedNics } from '../network/cards/nics.ts';
import { withPrivateBridge } from '../network/cards/private-cards.ts';
import { cardSetting } from '../network/cards/setting.ts';
import { withGroupCopies } from '../network/firewall/group-copies.ts';
import type { VmChange, VmRequest } from '../requests.ts';
import type { WholeChange } from '../vms/definition/partial-change.ts';
import { replacing } from '../vms/definition/partial-change.ts';
import { diffMachine } from './machine-diff.ts';

export interface SettingsDiff {
  readonly differences: readonly Difference[];
  readonly change: VmChange;
}

export const isSame = (a: unknown, b: unknown): boolean => sameJson(a as JsonValue, b as JsonValue);

/** Throws if a network card is invalid, or could be one of several. */
export function diffSettings(
  context: Pick<HostContext, 'settings'>,
  view: VmView,
  request: VmRequest,
): SettingsDiff {
  const { spec } = view;
  const machine = diffMachine(withUuid(spec, view.vm), request);
  const cards = diffNics(context, view, request);
  const { cloudInit } = request;
  const seed = diffCloudInit(
    spec.cloudInit,
    cloudInit
      ? { ...cloudInit, ip: addressesOf(request, cards.named) }
      : keptSeed(spec, cards.named),
  );
  return {
    differences: [...machine.differences, ...cards.differences, ...seed.differences],
    change: replacing(
      {
        ...machine.change,
        ...seed.change,
        ...(cards.differences.length === 0 ? {} : { nics: cards.nics }),
      },
      spec,
    ),
  };
}

/** A definition that names its cards never means the position of one. */
function addressesOf({ cloudInit, deviceNames }: VmRequest, cards: readonly Pick<Nic, 'name'>[]) {
  return (deviceNames ? byCardName : addressesByCard)(cloudInit?.ip ?? {}, cards);
}

/** The address of a card goes with it, and a new card does not get one that an earlier card has left. */
function keptSeed(
  { cloudInit, nics = [] }: VmSpec,
  cards: readonly Pick<Nic, 'name'>[],
): CloudInit | undefined {
  const has = (list: typeof cards, name: string): boolean => list.some((it) => it.name === name);
  const kept = Object.entries(cloudInit?.ip ?? {}).filter(
    ([name]) => has(nics, name) && has(cards, name),
  );
  const isAsBefore = Object.keys(cloudInit?.ip ?? {}).every(
    (name) => has(nics, name) === has(cards, name),
  );
  return isAsBefore ? undefined : { ...cloudInit, ip: Object.fromEntries(kept) };
}

/** `named` has the cards in the order of the definition. */
function diffNics(
  context: Pick<HostContext, 'settings'>,
  { vm, spec }: VmView,
  request: VmRequest,
) {
  const { nics: given = [], cloudInit, project = spec.project } = request;
  const joining = { ...spec, ...(project && { project }) };
  const requests = given.map((nic) => withPrivateBridge(nic, joining, context.settings));
  const current = spec.nics ?? [];
  const names = cardNames(
    current.map(({ name }) => name),
    matchCards(current, requests).map((nic) => nic?.name),
  );
  const all = nicNames
    .map((name) => [name, requests[names.indexOf(name)] ?? null] as const)
    .filter(([name, request]) => request !== null || current.some((nic) => nic.name === name));
  const entries = names.map((name, index) => {
    const label = requests[index]?.label ?? current.find((nic) => nic.name === name)?.label;
    return { name, ...(label && { label }) };
  });
  const ip = cloudInit
    ? addressesOf(request, entries)
    : (keptSeed(spec, entries)?.ip ?? spec.cloudInit?.ip);
  const owner = { ...spec, ...(project !== undefined && { project }) };
  const cards = { nics: Object.fromEntries(all) };
  const target = changedNics(vm, current, cards, new Map(), cardSetting(context, owner, ip));
  const [before, after] = [spec, withGroupCopies({ ...owner, nics: target }, context.settings)].map(
    withGroupNames,
  );
  const differences = all
    .map(([key]) => ({
      key,
      from: before?.nics?.find(({ name }) => name === key) ?? null,
      to: after?.nics?.find(({ name }) => name === key) ?? null,
    }))
    .filter(({ from, to }) => !isSame(from, to));
  const changed = all.filter(([name]) => differences.some(({ key }) => key === name));
  const named = names.flatMap((name) => target.filter((nic) => nic.name === name));
  return { differences, nics: Object.fromEntries(changed), named };
}

const keysOf = ({ sshKeys = [] }: CloudInit): string[] => [...new Set(sshKeys)].sort();
const keyText = (key: string): string => `...${keySuffix(key).slice(-16)}`;

/** Compares a VM's cloud-init settings with those of its definition. A definition without `cloudInit` leaves them alone. Plans end up in logs, so a difference never quotes user data or an answer file. */
function diffCloudInit(
  current: CloudInit | undefined,
  wanted: CloudInit | undefined,
): { readonly differences: Difference[]; readonly change: WholeChange } {
  if (wanted === undefined) return { differences: [], change: {} };
  const from = current ?? {};
  const differences: Difference[] = current ? [] : [{ key: 'cloudInit', from: false, to: true }];
  function compare<Value>(
    key: string,
    of: (one: CloudInit) => Value | undefined,
    shown: (value: Value) => JsonValue,
  ): void {
    const values = [of(from), of(wanted ?? {})];
    if (sameJson(values[0] ?? null, values[1] ?? null)) return;
    const [before, after] = values.map((value) => (value === undefined ? null : shown(value)));
    differences.push({ key: `cloudInit.${key}`, from: before, to: after });
  }
  const cards = Object.keys({ ...from.ip, ...wanted.ip });
  compare('sshKeys', keysOf, (keys) => keys.map(keyText));
  for (const nic of cards) compare(`ip.${nic}`, ({ ip }) => ip?.[nic], ipText);
  for (const key of ['userData', 'unattend'] as const)
    compare(
      key,
      (one) => one[key],
      (text) => (text === from[key] ? '(old text)' : '(new text)'),
    );
  const cloudInit = {
    sshKeys: wanted.sshKeys ?? [],
    ip: Object.fromEntries(cards.map((nic) => [nic, wanted.ip?.[nic] ?? null])),
    userData: wanted.userData ?? null,
    // A host of release 0.8.0 would refuse the key.
    ...((wanted.unattend ?? from.unattend) !== undefined && { unattend: wanted.unattend ?? null }),
  };
  return { differences, change: differences.length === 0 ? {} : { cloudInit } };
}

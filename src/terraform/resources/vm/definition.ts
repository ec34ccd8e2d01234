// Converts between the values of `holdfast_vm` and a VM of the API.

import { addressesByCard, type Card, plainMac } from '../../../model/vm/device-labels/cards.ts';
import { byKey, hardwareKeys, ownValue } from '../../../model/vm/settings/values.ts';
import type { VmDetailReply, VmReply } from '../../../schema/vm/vm.ts';
import type { VmRequestBody } from '../../../schema/vm/vm-request.ts';
import { isObject, mapItems, type Values, valueAt } from '../../schema/values.ts';
import { disksOf, isOwned, labelledDisks, seenDisks } from './disks.ts';

/** Empty while the blocks are not known. */
export const cardsOf = ({ nics }: Values): readonly Card[] => (Array.isArray(nics) ? nics : []);

/** The request that creates the VM. */
export function creationOf(config: Values): VmRequestBody {
  const disks = Object.entries(disksOf(config)).map(([label, disk]) => ({ ...disk, label }));
  // The API's default, the built-in guest, writes to the first disk.
  const boot = config['boot'] ?? (disks.every(isOwned) ? undefined : 'disk');
  const nics = cardsOf(config).map((card, index) => ({ ...card, name: `nic${index}` }));
  const ip = valueAt(config['cloudInit'], 'ip') && addressesOf({ ...config, nics });
  const cloudInit = config['cloudInit'] && { ...config['cloudInit'], ...(isObject(ip) && { ip }) };
  return requestOf({ ...config, boot, cloudInit }, disks);
}

export function requestOf(config: Values, disks: readonly Values[]): VmRequestBody {
  const { power: _power, clone: _clone, cloudInit, project, separate, ...settings } = config;
  const seed = mapItems(cloudInit, (value, key) =>
    key === 'ip' ? mapItems(value, addressOf) : value,
  );
  const request = {
    ...settings,
    project: project || undefined,
    disks,
    cloudInit: seed,
    separate: groupsOf(separate),
  };
  return mapItems(request, (value) => value) as VmRequestBody;
}

/** A single group is a string in the API, and an empty list is no setting. */
export const groupsOf = (separate: unknown): unknown =>
  Array.isArray(separate) && separate.length <= 1 ? separate[0] : separate;

function addressOf(block: unknown): unknown {
  const isDhcp = valueAt(block, 'address') === 'dhcp' && Object.keys(block as object).length === 1;
  return isDhcp ? 'dhcp' : block;
}

/** By the names of the cards. Throws if an address could be for two. */
export function addressesOf(values: Values): Values {
  const ip = valueAt(values['cloudInit'], 'ip');
  return isObject(ip) ? addressesByCard(mapItems(ip, addressOf) as Values, cardsOf(values)) : {};
}

/** Leaves out where the VM runs and how it fares, so that a failover or a migration is no drift. */
export function valuesOf(vm: VmDetailReply, known: Values): Values {
  const { cloudInit, hardware: _, separate, nics, affinity, ...spec } = vm.spec;
  const place = ({ name, mac }: Card): number => {
    const index = cardsOf(known).findIndex((it) =>
      it.name ? it.name === name : plainMac(it.mac ?? '') === mac,
    );
    return index < 0 ? Number.MAX_SAFE_INTEGER : index;
  };
  const cards = nics
    ?.toSorted((a, b) => place(a) - place(b))
    .map((card) =>
      cardsOf(known)[place(card)]?.guestName === '' ? { guestName: '', ...card } : card,
    );
  return {
    ...spec,
    id: vm.id,
    power: powerOf(vm) ?? known['power'],
    firmware: spec.firmware ?? 'bios',
    ...byKey(hardwareKeys, (key) => ownValue(vm.spec, key)),
    separate: separate && [separate].flat(),
    affinity: affinity?.hosts.length === 0 ? { ...affinity, hosts: undefined } : affinity,
    nics: cards,
    cloudInit: cloudInit && { ...cloudInit, ip: addressBlocks(cloudInit.ip, cards ?? [], known) },
    disks: labelledDisks(vm, known),
    seen: seenDisks(vm, known),
  };
}

/** The VM also keeps the addresses of cards that it has lost. A card is called by its label unless the state has its name. */
function addressBlocks(ip: Values = {}, cards: readonly Card[], known: Values): Values | undefined {
  const written = valueAt(known['cloudInit'], 'ip');
  const blocks = cards.flatMap(({ name = '', label = name }) => {
    const block = ip[name] === 'dhcp' ? { address: 'dhcp' } : ip[name];
    return block === undefined ? [] : [[valueAt(written, name) ? name : label, block] as const];
  });
  return blocks.length === 0 ? undefined : Object.fromEntries(blocks);
}

/** What the VM is meant to be: one that waits for its failover is running. Null if that cannot be told now. */
export function powerOf({ power, protection }: VmReply): 'running' | 'off' | null {
  if (power === 'running' || power === 'starting' || power === 'paused') return 'running';
  if (power !== 'off') return null;
  if (protection.status === 'protected') return protection.error === undefined ? 'running' : 'off';
  return protection.status === 'unprotected' ? 'off' : null;
}

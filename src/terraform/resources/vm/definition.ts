// Converts between the values of `holdfast_vm` and a VM of the API.

import { policyText } from '../../../model/policy.ts';
import { builtInStorage } from '../../../model/storage/storage.ts';
import { byKey, hardwareKeys, ownValue } from '../../../model/vm/settings/values.ts';
import type { VmDetailReply, VmReply } from '../../../schema/vm/vm.ts';
import type { VmRequestBody } from '../../../schema/vm/vm-request.ts';
import { isObject, mapItems, type Values, valueAt } from '../../schema/values.ts';

export type Disks = Readonly<Record<string, Values>>;
type LiveDisk = VmReply['spec']['disks'][number];

/** Empty while the blocks are not known. */
export const disksOf = ({ disks }: Values): Disks => (isObject(disks) ? (disks as Disks) : {});

export const hardDisksOf = ({ spec }: VmReply): LiveDisk[] =>
  spec.disks.filter((disk) => !('media' in disk));

export function requestOf(config: Values, disks: readonly Values[]): VmRequestBody {
  const { power: _, cloudInit, ...settings } = config;
  const isDhcp = (card: unknown): boolean =>
    valueAt(card, 'address') === 'dhcp' && Object.keys(card as object).length === 1;
  const seed = mapItems(cloudInit, (value, key) =>
    key === 'ip' ? mapItems(value, (card) => (isDhcp(card) ? 'dhcp' : card)) : value,
  );
  // Releases before lists of groups take only one.
  const { separate } = settings;
  const groups = Array.isArray(separate) && separate.length <= 1 ? separate[0] : separate;
  const request = { ...settings, disks, cloudInit: seed, separate: groups };
  return mapItems(request, (value) => value) as VmRequestBody;
}

/** Leaves out where the VM runs and how it fares, so that a failover or a migration is no drift. */
export function valuesOf(vm: VmDetailReply, known: Values): Values {
  const { cloudInit, hardware: _, separate, ...spec } = vm.spec;
  const ip = mapItems(cloudInit?.ip, (card) => (card === 'dhcp' ? { address: card } : card));
  return {
    ...spec,
    id: vm.id,
    power: powerOf(vm) ?? known['power'],
    firmware: spec.firmware ?? 'bios',
    ...byKey(hardwareKeys, (key) => ownValue(vm.spec, key)),
    separate: separate && [separate].flat(),
    cloudInit: cloudInit && { ...cloudInit, ip },
    disks: labelledDisks(vm, known),
  };
}

/** What the VM is meant to be: one that waits for its failover is running. Null if that cannot be told now. */
export function powerOf({ power, protection }: VmReply): 'running' | 'off' | null {
  if (power === 'running' || power === 'starting' || power === 'paused') return 'running';
  if (power !== 'off') return null;
  if (protection.status === 'protected') return protection.error === undefined ? 'running' : 'off';
  return protection.status === 'unprotected' ? 'off' : null;
}

/** A disk that has no label yet gets its name as one. */
function labelledDisks(vm: VmDetailReply, state: Values): Disks {
  const known = disksOf(state);
  const disks: Record<string, Values> = {};
  for (const disk of hardDisksOf(vm)) {
    const given = Object.keys(known).find((label) => known[label]?.['name'] === disk.name);
    const label = given ?? (disk.name in known ? `${disk.name}-unlabelled` : disk.name);
    // A disk for which the configuration names no policy may have any.
    const hasPolicy = (known[label]?.['policy'] ?? state['policy']) !== undefined;
    disks[label] = { ...diskValues(vm, disk), ...(!hasPolicy && { policy: undefined }) };
  }
  return disks;
}

function diskValues({ objects }: VmDetailReply, disk: LiveDisk): Values {
  if ('path' in disk) return disk;
  if ('image' in disk) return { ...disk, image: disk.adopted && disk.image };
  // The disk's own record is ahead of the VM's.
  const { policy } =
    objects.find(({ kind, name }) => kind === 'disk' && name === disk.name) ?? disk;
  return { ...disk, storage: builtInStorage, policy: policyText(policy) };
}

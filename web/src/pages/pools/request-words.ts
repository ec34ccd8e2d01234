// What a VM's requests for PCI and USB devices cost it, and what its guest has got for them.

import { type DeviceBus, deviceBuses } from '../../../../src/model/passthrough/host-device.ts';
import { busNames } from '../../../../src/model/passthrough/pool.ts';
import { type DeviceRequest, requestsOf } from '../../../../src/model/passthrough/requests.ts';
import { namesText } from '../../../../src/model/text/names-text.ts';
import type { DevicePoolReply } from '../../../../src/schema/cluster/device-pools.ts';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';

type Member = DevicePoolReply['devices'][number];
type Vm = Pick<VmReply, 'id' | 'name' | 'host' | 'power' | 'spec' | 'pending' | 'passedDevices'>;

/** The settings `pci` and `usb`, for the buses that have requests. */
export function settingsOf(requests: readonly DeviceRequest[]): { [Bus in DeviceBus]?: string[] } {
  const settings: { [Bus in DeviceBus]?: string[] } = {};
  for (const { bus, pool, isOptional } of requests)
    (settings[bus] ??= []).push(isOptional ? `${pool}:optional` : pool);
  return settings;
}

/** Replaces only the lists that differ. */
export function requestChanges(before: readonly DeviceRequest[], after: readonly DeviceRequest[]) {
  const [old, wanted] = [settingsOf(before), settingsOf(after)];
  const changed = deviceBuses.filter((bus) => old[bus]?.join() !== wanted[bus]?.join());
  return Object.fromEntries(changed.map((bus) => [bus, wanted[bus] ?? []]));
}

/** Why the running guest cannot be migrated or saved; null if it can. A pending change does not count. */
export function immobility({ name, spec, pending }: Vm, verb: 'migrated' | 'saved'): string | null {
  const change = pending.find(({ field }) => field === 'pci');
  const pci = change === undefined ? spec.pci : (change.active as string[] | null);
  const [first] = requestsOf({ pci: pci ?? [], usb: spec.usb ?? [] });
  if (first === undefined) return null;
  const restart =
    verb === 'saved' ? 'Shut it down instead.' : 'It changes hosts only by a restart.';
  const instead = first.bus === 'usb' ? 'Remove its USB devices first.' : restart;
  return `${name} has a ${busNames[first.bus]} device from pool ${first.pool}, whose state cannot be ${verb}. ${instead}`;
}

export interface RequestRow extends DeviceRequest {
  /** `off`: no guest runs. `pending`, `leaving`: the guest gets or loses it at its next start. */
  readonly state: 'off' | 'passed' | 'pulled' | 'lacking' | 'pending' | 'leaving';
  readonly address: string | null;
}

/** The VM's requests, and then the devices that only its running guest still has. */
export function requestRows({ spec, power, pending, passedDevices = [] }: Vm): RequestRow[] {
  const left = [...passedDevices];
  const isPending = pending.some(({ field }) => field === 'pci');
  const rows = requestsOf(spec).map((request): RequestRow => {
    const alike = left.filter(({ bus, pool }) => bus === request.bus && pool === request.pool);
    const got = alike.find(({ isOptional }) => isOptional === request.isOptional) ?? alike[0];
    if (got === undefined) {
      const waits = isPending && request.bus === 'pci' ? 'pending' : 'lacking';
      return {
        ...request,
        address: null,
        state: ['running', 'paused'].includes(power) ? waits : 'off',
      };
    }
    left.splice(left.indexOf(got), 1);
    const state = got.isPresent ? 'passed' : got.address === null ? 'lacking' : 'pulled';
    return { ...request, address: got.address, state };
  });
  const leaving = left.filter(({ address }) => address !== null);
  return [...rows, ...leaving.map((one): RequestRow => ({ ...one, state: 'leaving' }))];
}

/** The hosts that have a device that `counts` for each of the requests. */
function hostsFor(
  requests: readonly DeviceRequest[],
  pools: readonly DevicePoolReply[],
  counts: (member: Member) => boolean,
): string[] {
  const hosts = new Set(pools.flatMap(({ devices }) => devices.map(({ host }) => host)));
  const hasEnough = (host: string, { pool }: DeviceRequest): boolean => {
    const members = pools.find(({ name }) => name === pool)?.devices ?? [];
    const needed = requests.filter((one) => one.pool === pool).length;
    return members.filter((one) => one.host === host && counts(one)).length >= needed;
  };
  return [...hosts].filter((host) => requests.every((one) => hasEnough(host, one))).sort();
}

function placementTexts(
  required: readonly DeviceRequest[],
  pools: readonly DevicePoolReply[],
  vm: Vm | undefined,
): string[] {
  if (required.length === 0) return ['It also starts and fails over without these devices.'];
  const able = hostsFor(required, pools, ({ state }) =>
    ['free', 'used', 'unknown'].includes(state),
  );
  if (able.length === 0) return ['No host has all the devices that it needs, so it cannot start.'];
  const isFree = ({ state, usedBy }: Member): boolean =>
    state === 'free' || (usedBy !== undefined && usedBy.vm === vm?.id);
  const free = hostsFor(required, pools, isFree);
  const busy = able.filter((host) => !free.includes(host));
  return [
    able.length === 1
      ? `Only ${namesText(able)} has the devices that it needs, so it cannot fail over.`
      : `It can start on and fail over to these hosts only: ${namesText(able)}.`,
    ...(busy.length > 0 ? [`Too few of them are free now on ${namesText(busy)}.`] : []),
    ...(vm?.host && vm.power === 'running' && !able.includes(vm.host)
      ? [`It runs on ${vm.host}, which lacks them. Shut it down and start it again to move it.`]
      : []),
  ];
}

/** Also if none of them can be seen now. */
function mayReachOutside(devices: readonly Member[]): boolean {
  const known = devices.flatMap(({ reachesOutside }) => reachesOutside ?? []);
  return known.length === 0 || known.includes(true);
}

/** `vm` is absent for a new VM. */
export function costTexts(
  requests: readonly DeviceRequest[],
  pools: readonly DevicePoolReply[],
  vm?: Vm,
): string[] {
  if (requests.length === 0) return [];
  const deadly = pools.filter(
    ({ name, bus, devices }) =>
      bus === 'pci' && requests.some(({ pool }) => pool === name) && mayReachOutside(devices),
  );
  const names = namesText(deadly.map(({ name }) => name));
  return [
    'It cannot migrate live, be suspended, or have a snapshot with memory. Maintenance restarts it.',
    ...(deadly.length > 0
      ? [
          `If its lease ends, as when its host is cut off, the guest is killed, not paused: a device of pool ${names} may reach the outside.`,
        ]
      : []),
    ...placementTexts(
      requests.filter(({ isOptional }) => !isOptional),
      pools,
      vm,
    ),
  ];
}

// Makes room for a replica that must leave a critical device and fits nowhere, because the free space is spread over many
// devices. The replica is counted on the devices that lack the least, as if it were there already. The usual goals then
// move smaller replicas off those devices, and none onto them. Each plan chooses anew, and finds the same devices,
// because they have become emptier.

import { sum } from '../../../model/primitives/totals.ts';
import type { Component } from '../../../model/record.ts';
import type { Work } from '../../../ports/slices.ts';
import { capacityOf } from '../../placement/offers.ts';
import type { Sites } from '../../placement/sites.ts';
import { criticalAt } from './balance-goals.ts';
import { copyBytes, type DeviceLoad, type DeviceLoads, type HeldReplica } from './balance-loads.ts';
import { keepsSites, replicasOf } from './rules.ts';

/** In a cluster that is fuller than this, making room would only fill other devices. */
const maxMeanLevel = 0.85;
/** A replica that takes less of its device is not worth the effort. */
const minShare = 0.05;

interface Claim extends HeldReplica {
  readonly places: readonly DeviceLoad[];
  readonly lackingBytes: number;
}

/** `source` is a critical device for which no move was found. */
export function* claimRoom(loads: DeviceLoads, sites: Sites, source: DeviceLoad): Work<void> {
  const data = loads.all.filter(({ isSystemDrive }) => !isSystemDrive);
  const capacityBytes = sum(data.map((one) => bytesAt(one, 1)));
  if (sum(data.map((one) => bytesAt(one, one.level('used')))) > maxMeanLevel * capacityBytes)
    return;
  let best: Claim | null = null;
  for (const held of source.replicas) {
    const { disk, replica } = held;
    const stripeBytes = copyBytes('expected', disk, replica.stripes[0] as Component);
    if (stripeBytes < bytesAt(source, minShare)) continue;
    for (const devices of loads.byHost) {
      yield;
      const { host, maintenance } = (devices[0] as DeviceLoad).host;
      const isFree =
        disk.reach === 'cluster' &&
        replicasOf(disk.record).every((one) => one.host !== host) &&
        keepsSites(sites, disk.record, replica.host, host);
      if (maintenance !== undefined || !(host === replica.host || isFree)) continue;
      const count = host === replica.host ? 1 : replica.stripes.length;
      const isLastResort = source.level('used') >= source.fullAt;
      const claim = claimOn(devices, held, { count, stripeBytes }, isLastResort);
      if (claim !== null && claim.lackingBytes < (best?.lackingBytes ?? Infinity)) best = claim;
    }
  }
  if (best === null || best.lackingBytes === 0) return;
  for (const device of best.places)
    device.expect(copyBytes('expected', best.disk, best.replica.stripes[0] as Component));
}

/** One device for each of the `count` stripes that move. Null: too few of them could be emptied far enough. */
function claimOn(
  devices: readonly DeviceLoad[],
  held: HeldReplica,
  { count, stripeBytes }: { readonly count: number; readonly stripeBytes: number },
  isLastResort: boolean,
): Claim | null {
  const { disk, replica } = held;
  const { sizeBytes } = replica.stripes[0] as Component;
  const able = devices
    .filter(
      ({ state, isSystemDrive }) =>
        !isSystemDrive &&
        state.isAvoided !== true &&
        (disk.record.policy.deviceClass ?? state.class) === state.class &&
        (isLastResort ||
          (sizeBytes <= capacityOf(state) && !disk.formerStores.includes(state.store))) &&
        replica.stripes.every(({ store }) => store !== state.store),
    )
    .map((device) => {
      const roomBytes = bytesAt(device, criticalAt(device) - device.level('expected'));
      return { device, lackingBytes: Math.max(0, stripeBytes - roomBytes) };
    })
    .filter(
      ({ device, lackingBytes }) => lackingBytes <= smallReplicaBytes(device, stripeBytes / 2),
    )
    .sort((a, b) => a.lackingBytes - b.lackingBytes)
    .slice(0, count);
  if (able.length < count) return null;
  const places = able.map(({ device }) => device);
  return { ...held, places, lackingBytes: sum(able.map(({ lackingBytes }) => lackingBytes)) };
}

function smallReplicaBytes({ replicas }: DeviceLoad, maxBytes: number): number {
  const sizes = replicas.map(({ disk, replica }) =>
    copyBytes('expected', disk, replica.stripes[0] as Component),
  );
  return sum(sizes.filter((bytes) => bytes <= maxBytes));
}

const bytesAt = ({ state }: DeviceLoad, level: number): number => level * (state.totalBytes ?? 0);

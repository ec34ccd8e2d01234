// The replicas that are being copied to another place, for status output. Any host can tell, from the records, the
// writers' reports of progress, and the orders that it fetches from the writers.

import type { HostId } from '../../../model/ids.ts';
import { recordName } from '../../../model/names.ts';
import { replicaCount } from '../../../model/policy.ts';
import {
  type Component,
  type DiskRecord,
  type NamespaceRecord,
  stripeMoveOf,
} from '../../../model/record.ts';
import type { MoveReason } from '../../../model/storage/move-reasons.ts';
import { flatMapOf, inSlices } from '../../../ports/slices.ts';
import type { ReplicaMoving } from '../../api/relocation.ts';
import { nameOf } from '../../devices/report.ts';
import { availableBytesOn } from '../../placement/offers.ts';
import { isBetterSite, replicaRole } from '../../placement/sites.ts';
import type { RelocationContext } from './context.ts';
import type { RelocationOrder } from './messages.ts';
import { type ReplicaAt, replicasOf } from './rules.ts';

/** A status does not wait long for a host. Without its answer, the reason of its moves is `other`. */
const answerWithinMs = 2000;

interface Copy {
  readonly leaving: ReplicaAt | undefined;
  readonly arriving: ReplicaAt;
  readonly reason: MoveReason;
}

export async function replicaMoves(context: RelocationContext): Promise<ReplicaMoving[]> {
  const { clock, directory, peer } = context;
  const moving = await inSlices(
    clock,
    flatMapOf(directory.entries(), ({ record }) => {
      if (record.kind !== 'disk') return [];
      const hasSpare = record.blueprint.mirrors.length > replicaCount(record.policy);
      const vm = hasSpare || record.next !== undefined ? directory.namespace(record.vm) : null;
      return vm === null ? [] : [{ record, vm }];
    }),
  );
  const writers = new Set(moving.flatMap(({ vm }) => vm.lock.holder ?? []));
  const ask = (host: HostId) => peer.ask(host, 'storage.orders', null, answerWithinMs);
  const orders = (await Promise.all([...writers].map((host) => ask(host).catch(() => [])))).flat();
  return moving
    .flatMap(({ record, vm }) => {
      const order = orders.find(({ disk }) => disk === record.id);
      return described(context, record, vm, copiesOf(context, record, order));
    })
    .sort((a, b) => a.name.localeCompare(b.name) || a.disk.localeCompare(b.disk));
}

function copiesOf(context: RelocationContext, record: DiskRecord, order?: RelocationOrder): Copy[] {
  const replicas = replicasOf(record);
  const reasonFor = (replica: ReplicaAt) =>
    replica.stripes.map((one) => reasonToLeave(context, one, order)).find(Boolean);
  if (record.next !== undefined) {
    const built = replicasOf({ ...record, blueprint: record.next });
    const givenUp = replicas.filter(({ host }) => built.every((one) => one.host !== host));
    const reason = replicas.map(reasonFor).find(Boolean) ?? 'layout';
    return built.map((arriving) => {
      const leaving = replicas.find(({ host }) => host === arriving.host) ?? givenUp.shift();
      return { leaving, arriving, reason };
    });
  }
  const move = stripeMoveOf(record.blueprint);
  if (move !== null) {
    const alone = (one: Component): ReplicaAt => ({ ...one, stripes: [one] });
    const leaving = alone(move.from);
    return [{ leaving, arriving: alone(move.to), reason: reasonFor(leaving) ?? 'other' }];
  }
  // A new mirror is appended. It is listed until the old one has gone, unless no replica is known to leave.
  const arriving = replicas.at(-1) as ReplicaAt;
  const marked = replicas.slice(0, -1).filter(reasonFor);
  const leaving = marked.find(({ host }) => host === arriving.host) ?? marked[0];
  const isWhole = arriving.stripes.every(({ id }) => record.inSync.includes(id));
  if (leaving === undefined && isWhole) return [];
  const present = replicas.slice(0, -1).map(({ host }) => host);
  const spreads = isBetterSite(context.sites, present, replicaRole(record.policy), arriving.host);
  const reason = (leaving && reasonFor(leaving)) ?? (spreads ? 'sites' : 'other');
  return [{ leaving, arriving, reason }];
}

function reasonToLeave(
  { relocations, spaceOf }: RelocationContext,
  component: Component,
  order?: RelocationOrder,
): MoveReason | undefined {
  if (order?.from.includes(component.id) === true) return order.why;
  const reason = relocations.reasonToLeave([component]);
  if (reason !== undefined) return reason;
  // Repair moves a last copy off a full device without an order.
  const space = order === undefined ? spaceOf(component) : null;
  return space !== null && availableBytesOn(space) <= 0 ? 'filling' : undefined;
}

function described(
  { deviceOf, progressOf }: RelocationContext,
  record: DiskRecord,
  vm: NamespaceRecord,
  copies: readonly Copy[],
): ReplicaMoving[] {
  const progress = progressOf(record.id);
  const isKnown = progress !== null && progress.isEstimating !== true;
  const nameOn = (one: Component): string => {
    const device = deviceOf(one);
    return device === null ? one.store : nameOf(device);
  };
  const devicesOf = (replica?: ReplicaAt) => [...new Set(replica?.stripes.map(nameOn))];
  return copies.map(({ leaving, arriving, reason }) => ({
    vm: vm.vm,
    name: recordName(vm.name),
    disk: record.name,
    from: leaving?.host ?? null,
    fromDevices: devicesOf(leaving),
    to: arriving.host,
    toDevices: devicesOf(arriving),
    bytesDone: progress?.bytesDone ?? null,
    bytesTotal: isKnown ? progress.bytesDone + progress.bytesLeft : null,
    secondsLeft: progress?.secondsLeft ?? null,
    reason,
  }));
}

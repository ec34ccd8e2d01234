// The errors of placement. Each says what the object needs and how close the cluster comes to that, for example
// "disk0 needs 10 TiB free on 2 hosts; the most is 76 GiB (h1)".

import { HoldfastError } from '../../model/errors.ts';
import { limits } from '../../model/limits.ts';
import { hostsNeeded, type StoragePolicy } from '../../model/policy.ts';
import { roundSize } from '../../model/quantities.ts';
import type { DiskRecord } from '../../model/record.ts';
import { counted } from '../../model/text/counted.ts';
import { devicesAt, largestFit, offerOf, type PlacementHost, type ReplicaShape } from './offers.ts';

export function tooFewHosts(
  name: string,
  policy: StoragePolicy,
  up: readonly PlacementHost[],
  hint?: string,
): HoldfastError {
  const isForReplicas = policy.replicas !== undefined && up.length >= hostsNeeded(policy);
  const reachable = isForReplicas ? up.filter(({ kind }) => kind === 'full') : up;
  const need = isForReplicas
    ? `${name} needs ${policy.replicas} hosts for its replicas`
    : `${name} needs ${counted(hostsNeeded(policy), 'host')} to tolerate ${counted(policy.failuresToTolerate, 'host failure')}`;
  const have =
    reachable.length === 0
      ? 'none is available'
      : `only ${listed(reachable)} ${reachable.length === 1 ? 'is' : 'are'} available`;
  return new HoldfastError(
    'policy-unsatisfiable',
    `${need}; ${have}`,
    hint === undefined ? {} : { hint },
  );
}

/** Fewer than `replicas` of the `candidates` have space for a replica. */
export function tooLittleSpace(
  name: string,
  sizeBytes: number,
  replicas: number,
  candidates: readonly PlacementHost[],
  shape: ReplicaShape,
): HoldfastError {
  const eligible = candidates.filter((host) => host.kind === 'full' && hasDevice(host, shape));
  const able = eligible.filter((host) => offerOf(host, shape, sizeBytes).stores !== null);
  const [best] = eligible
    .filter((host) => !able.includes(host))
    .map((host) => ({ host, bytes: largestFit(host, shape) }))
    .sort((a, b) => b.bytes - a.bytes);

  const clauses = [`${needs(name, sizeBytes, shape)} ${counted(replicas, 'host')}`];
  if (able.length > 0)
    clauses.push(`only ${listed(able)} ${able.length === 1 ? 'has' : 'have'} that`);
  if (best === undefined) {
    clauses.push(`no ${able.length > 0 ? 'other ' : ''}available host has a ${deviceKind(shape)}`);
  } else {
    const most = `the most ${able.length > 0 ? 'elsewhere ' : ''}is ${roundSize(best.bytes)}`;
    clauses.push(`${most} (${best.host.host})${reserveNote(best.host, shape, sizeBytes)}`);
  }
  return new HoldfastError('no-capacity', clauses.join('; '));
}

/** The text for a host that was chosen for a replica and has no space for it. */
export function pinnedShortage(
  name: string,
  sizeBytes: number,
  host: PlacementHost,
  shape: ReplicaShape,
): string {
  const has = hasDevice(host, shape)
    ? `${roundSize(largestFit(host, shape))}${reserveNote(host, shape, sizeBytes)}`
    : `no ${deviceKind(shape)}`;
  return `${needs(name, sizeBytes, shape)} ${host.host}, which has ${has}`;
}

/** The largest stripe that fits on ext4, whose files end at 16 TiB, with some margin for the checksums. */
const ext4StripeBytes = 15 * 2 ** 40;

/** A host has refused a component of the disk, because each is one file and that would be too large. */
export function needsMoreStripes(
  { name, sizeBytes, policy }: Pick<DiskRecord, 'name' | 'sizeBytes' | 'policy'>,
  cause: HoldfastError,
): HoldfastError {
  const forExt4 = Math.ceil(sizeBytes / ext4StripeBytes);
  const stripes = Math.min(
    limits.maxStripes,
    forExt4 > policy.stripes ? forExt4 : 2 * policy.stripes,
  );
  const options = [
    `--failures-to-tolerate ${policy.failuresToTolerate} --stripes ${stripes}`,
    ...(policy.replicas === undefined ? [] : [`--replicas ${policy.replicas}`]),
    ...(policy.thick === true ? ['--thick'] : []),
    ...(policy.deviceClass === undefined ? [] : [`--class ${policy.deviceClass}`]),
  ];
  const hint =
    stripes > policy.stripes
      ? `Stripe it over several files: run \`holdfast policy create striped ${options.join(' ')}\`, and give the disk \`policy=striped\`.`
      : 'Use smaller disks, or a file system with larger files, such as XFS.';
  const text = `${name} is too large for ${counted(policy.stripes, 'stripe')}: ${cause.message}`;
  return new HoldfastError('policy-unsatisfiable', text, { cause, hint });
}

function needs(name: string, sizeBytes: number, { deviceClass }: ReplicaShape): string {
  const where = deviceClass === undefined ? 'on' : `on ${deviceClass} devices of`;
  return `${name} needs ${roundSize(sizeBytes)} free ${where}`;
}

export const cappedNote = ', because a device with a configured capacity is never overcommitted';

/** Explains a refusal that the free space in `host list` would seem to contradict. */
function reserveNote(host: PlacementHost, shape: ReplicaShape, sizeBytes: number): string {
  const ratio = devicesAt(host).find(({ overcommit }) => overcommit !== undefined)?.overcommit
    ?.ratio;
  const byFreeSpace = largestFit(host, { ...shape, mayOvercommit: false, isNew: false });
  if (largestFit(host, shape) !== byFreeSpace) return `, with capacity.overcommitRatio ${ratio}`;
  if (largestFit(host, shape, ({ freeBytes }) => freeBytes) < sizeBytes) {
    const isCapped = devicesAt(host).some(
      (one) => one.isCapped && one.class === (shape.deviceClass ?? one.class),
    );
    return isCapped && shape.mayOvercommit === true ? cappedNote : '';
  }
  const [{ fullAtPercent = limits.fullAtPercent } = {}] = devicesAt(host);
  return `, because new disks may fill a device only to ${fullAtPercent}%`;
}

function hasDevice(host: PlacementHost, { deviceClass }: ReplicaShape): boolean {
  return devicesAt(host).some(
    (device) => deviceClass === undefined || device.class === deviceClass,
  );
}

const deviceKind = ({ deviceClass }: ReplicaShape) => `usable ${deviceClass ?? 'storage'} device`;
const listed = (hosts: readonly PlacementHost[]) => hosts.map(({ host }) => host).join(', ');

// What the picture of all devices shows: how full each is, and what is moving to and from it.

import type { Device, HostReply } from '../../../../src/schema/cluster/cluster.ts';
import type { ReplicaMoveReply } from '../../../../src/schema/storage/disk-balance.ts';
import type { Word } from '../../components/badge.tsx';

export interface DeviceBar {
  readonly device: Device;
  /** False if the device has failed, or its host does not answer. */
  readonly isMeasured: boolean;
  /** Of the longest bar's length. A small device gets more than its capacity, so that its bar can be read. */
  readonly length: number;
  /** Of its capacity, as is `arrivingShare`. */
  readonly usedShare: number;
  /** What the moves have yet to copy onto it. */
  readonly arrivingShare: number;
  readonly arriving: number;
  readonly leaving: number;
  readonly state: Word | null;
}

export interface HostBars {
  readonly host: string;
  readonly bars: readonly DeviceBar[];
  /** Of the measured devices, as is `totalBytes`. */
  readonly usedBytes: number;
  readonly totalBytes: number;
}

const shortestLength = 0.25;

function stateOf(host: HostReply, { problem, drain, fill }: Device): Word | null {
  if (host.storage === 'unreachable') return ['Unreachable', 'neutral'];
  if (problem !== null) return ['Failed', 'danger'];
  if (fill === 'full') return ['Full', 'danger'];
  if (drain) return [drain === 'drained' ? 'Drained' : 'Draining', 'neutral'];
  return fill === 'nearFull' ? ['Nearly full', 'warning'] : null;
}

/** The stripes of a replica are about equally large. */
function bytesToComeOnEachDevice({ bytesDone, bytesTotal, toDevices }: ReplicaMoveReply): number {
  return Math.max(0, (bytesTotal ?? 0) - (bytesDone ?? 0)) / toDevices.length;
}

const sum = (numbers: readonly number[]): number => numbers.reduce((all, one) => all + one, 0);

export function spacePicture(
  hosts: readonly HostReply[],
  moves: readonly ReplicaMoveReply[],
): HostBars[] {
  const sizes = hosts.flatMap(({ devices }) => (devices ?? []).map((one) => one.totalBytes));
  const largestBytes = Math.max(1, ...sizes);
  const barOf = (host: HostReply, device: Device): DeviceBar => {
    const { name, totalBytes, freeBytes } = device;
    const isMeasured = host.storage !== 'unreachable' && device.problem === null && totalBytes > 0;
    const arriving = moves.filter((it) => it.to === host.name && it.toDevices.includes(name));
    const leaving = moves.filter((it) => it.from === host.name && it.fromDevices.includes(name));
    const arrivingBytes = Math.min(freeBytes, sum(arriving.map(bytesToComeOnEachDevice)));
    return {
      device,
      isMeasured,
      length: Math.max(shortestLength, totalBytes / largestBytes),
      usedShare: isMeasured ? 1 - freeBytes / totalBytes : 0,
      arrivingShare: isMeasured ? arrivingBytes / totalBytes : 0,
      arriving: arriving.length,
      leaving: leaving.length,
      state: stateOf(host, device),
    };
  };
  return hosts
    .filter(({ devices }) => (devices ?? []).length > 0)
    .map((host) => {
      const bars = (host.devices ?? []).map((device) => barOf(host, device));
      const measured = bars.filter(({ isMeasured }) => isMeasured).map(({ device }) => device);
      return {
        host: host.name,
        bars,
        usedBytes: sum(measured.map(({ totalBytes, freeBytes }) => totalBytes - freeBytes)),
        totalBytes: sum(measured.map(({ totalBytes }) => totalBytes)),
      };
    });
}

// Samples the growth of one of this host's devices into the load archive, and gives the store its forecast, which the
// other hosts get with the heartbeats. So the status needs no request, and a host that is down takes its forecast along.

import { pick } from 'es-toolkit/object';
import { mainDeviceName } from '../../../model/device.ts';
import type { StoreId } from '../../../model/ids.ts';
import {
  isFullSoon,
  type SpaceOutlook,
  type SpaceUsage,
  type SpaceUser,
} from '../../../model/monitoring/device-space.ts';
import { loadRanges } from '../../../model/monitoring/load-ranges.ts';
import { sum } from '../../../model/primitives/totals.ts';
import { inSlices } from '../../../ports/slices.ts';
import type { DeviceView, MeasuredSpace, ReplicaSpace } from '../../../storage/api/storage.ts';
import type { ManagerContext } from '../../shared-context.ts';
import type { LoadArchive } from './archive.ts';
import { type Estimate, estimateSpace } from './space-forecast.ts';
import { createReliefCheck } from './space-relief.ts';

const maxNamedVms = 3;
/** A VM gets a row when it has grown by this share of the device, so that idle VMs have none. */
const minRowShare = 1e-6;
/** After this long without a reading the forecast is withdrawn. */
const maxReadingMs = 6 * loadRanges.hour.intervalMs;

export type SpaceMeter = ReturnType<typeof createSpaceMeter>;

export function createSpaceMeter(context: ManagerContext, archive: LoadArchive, store: StoreId) {
  const { clock, self, storage } = context;
  /** By VM: growth that is in no row yet. */
  const unrecorded = new Map<string, number>();
  let latest: { readonly atMs: number; readonly space: MeasuredSpace } | null = null;
  let readingSinceMs: number | null = null;
  const reliefCheck = createReliefCheck(context, store);

  function record(space: MeasuredSpace): void {
    const last = latest;
    const atMs = clock.now();
    latest = { atMs, space };
    if (last === null || atMs <= last.atMs) return;
    const at = Math.floor(clock.wallTime());
    const before = new Map(last.space.replicas.map((one) => [one.component, one]));
    let guestBytes = 0;
    for (const { component, vm, bytes, isWritten } of space.replicas) {
      const was = before.get(component);
      if (!isWritten || was?.isWritten !== true || bytes === was.bytes) continue;
      guestBytes += bytes - was.bytes;
      unrecorded.set(vm, (unrecorded.get(vm) ?? 0) + bytes - was.bytes);
    }
    for (const [vm, bytes] of unrecorded) {
      if (Math.abs(bytes) < space.totalBytes * minRowShare) continue;
      archive.add(seriesOf(vm), [at, 1, bytes]);
      unrecorded.delete(vm);
    }
    const rate = (bytes: number) => Math.round((1000 * bytes) / (atMs - last.atMs));
    archive.add(seriesOf(), [
      at,
      1,
      rate(usedBytesOf(space) - usedBytesOf(last.space)),
      rate(guestBytes),
      rate(otherBytesOf(space) - otherBytesOf(last.space)),
    ]);
  }

  function outlookOf(device: DeviceView, space: MeasuredSpace, isMisused: boolean): SpaceOutlook {
    const byVm = Map.groupBy(space.replicas, ({ vm }): string => vm);
    const estimate = estimateSpace({
      now: clock.wallTime(),
      freeBytes: space.freeBytes,
      rows: (range) => archive.rows(seriesOf(), range),
      writers: [...byVm].map(([vm, replicas]) => ({
        vm,
        roomBytes: sum(
          replicas.map((it) => (it.isWritten ? Math.max(0, it.sizeBytes - it.bytes) : 0)),
        ),
        rows: (range) => archive.rows(seriesOf(vm), range),
      })),
    });
    const outlook =
      estimate === null
        ? {}
        : { forecast: pick(estimate, ['fullInMs', 'bytesPerDay', 'freeBytes', 'basisMs']) };
    const isShort = device.fill !== 'ok' || isFullSoon(estimate);
    if (!isShort && !isMisused) return outlook;
    const usage = usageOf(device, space, [...byVm.values()], estimate);
    const relief = reliefCheck.of(device, usage);
    return {
      ...outlook,
      ...(isShort && { usage: { ...usage, relief } }),
      ...(isMisused && relief !== null && { systemDriveRelief: relief }),
    };
  }

  /** Whether it is a system drive with a replica that the data devices could take. */
  async function isMisusedSystemDrive({ name, components }: DeviceView): Promise<boolean> {
    if (name !== mainDeviceName || components === 0) return false;
    if (storage.hosts().find(({ host }) => host === self)?.devices.length === 1) return false;
    const disks = await inSlices(clock, storage.misplacedDisks());
    return disks.some(({ onSystemDriveOf }) => onSystemDriveOf.includes(self));
  }

  function seriesOf(vm?: string): string {
    return vm === undefined ? `space:${store}` : `space:${store}:${vm}`;
  }

  return {
    async sample(device: DeviceView): Promise<void> {
      if (readingSinceMs !== null) {
        if (clock.now() - readingSinceMs > maxReadingMs) storage.setOutlook(store, {});
        return;
      }
      readingSinceMs = clock.now();
      const isMisused = await isMisusedSystemDrive(device);
      const space = await storage.measureSpace(store).catch(() => null); // the store reports a device that fails
      readingSinceMs = null;
      if (space !== null) record(space);
      context.usedSpace.note(store, space?.replicas ?? null);
      storage.setOutlook(store, space === null ? {} : outlookOf(device, space, isMisused));
    },
  };
}

const usedBytesOf = ({ totalBytes, freeBytes }: MeasuredSpace): number => totalBytes - freeBytes;

const otherBytesOf = (space: MeasuredSpace): number => usedBytesOf(space) - space.replicaBytes;

function usageOf(
  device: DeviceView,
  space: MeasuredSpace,
  byVm: readonly (readonly ReplicaSpace[])[],
  estimate: Estimate | null,
): Omit<SpaceUsage, 'relief'> {
  const { bytesPerDay = 0, otherBytesPerDay = 0, bytesPerDayOf } = estimate ?? {};
  const isGrowing = isFullSoon(estimate) && bytesPerDay > 0;
  // Only a configured capacity makes the device smaller than its file system.
  const isProvisioned =
    !isGrowing &&
    device.totalBytes < space.totalBytes &&
    device.totalBytes - device.provisionedBytes < space.freeBytes;
  const vms = byVm.map((replicas): SpaceUser => {
    const { vm, name, isRunning } = replicas[0] as ReplicaSpace;
    const bytes = sum(replicas.map((one) => (isProvisioned ? one.sizeBytes : one.bytes)));
    return { vm, name, bytes, bytesPerDay: bytesPerDayOf?.get(vm) ?? 0, isRunning };
  });
  const rank = (user: SpaceUser) => (isGrowing ? user.bytesPerDay : user.bytes);
  return {
    rankedBy: isGrowing ? 'growth' : isProvisioned ? 'provisioned' : 'data',
    vms: vms
      .filter((user) => rank(user) > 0)
      .sort((a, b) => rank(b) - rank(a) || (a.name < b.name ? -1 : 1))
      .slice(0, maxNamedVms),
    replicas: {
      bytes: isProvisioned ? device.provisionedBytes : space.replicaBytes,
      bytesPerDay: Math.max(0, bytesPerDay - otherBytesPerDay),
    },
    otherFiles: { bytes: Math.max(0, otherBytesOf(space)), bytesPerDay: otherBytesPerDay },
    mountPoint: space.mountPoint,
  };
}

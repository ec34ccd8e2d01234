// How far the conversion of disks to format 2 is, and what holds it up. The reasons are derived from records and
// heartbeats, so that every host gives the same answer without asking the disks' writers.

import { recordName } from '../../model/names.ts';
import { type Component, components, type DiskRecord } from '../../model/record.ts';
import { neededDisks, storedName } from '../../model/storage/kept-spares.ts';
import type {
  ComponentState,
  ConversionObstacle,
  ConversionView,
  UnconvertedDisk,
} from '../api/inventory.ts';
import { conversionBytes } from '../component/proof/convert.ts';
import { deviceWith, nameOf } from '../devices/report.ts';
import { objectAccessibility } from '../directory/accessibility.ts';
import type { LockParts } from '../lock/parts.ts';

interface Sources extends Pick<LockParts, 'directory' | 'heartbeats' | 'isReachable'> {
  readonly stateOf: (record: DiskRecord, component: Component) => ComponentState;
}

export function conversionView(sources: Sources): ConversionView {
  const { directory } = sources;
  const converted = { disksConverted: 0, bytesConverted: 0 };
  const left: UnconvertedDisk[] = [];
  for (const vm of directory.namespaces()) {
    if (vm.lifecycle !== 'ready') continue;
    for (const record of neededDisks(vm).flatMap((object) => directory.disk(object) ?? [])) {
      const { sizeBytes, format } = record;
      if (format === undefined) {
        left.push({
          disk: `${recordName(vm.name)}/${storedName(vm, record)}`,
          sizeBytes,
          obstacle: obstacleOf(sources, record),
        });
        continue;
      }
      converted.disksConverted += 1;
      converted.bytesConverted += sizeBytes;
    }
  }
  return { ...converted, left };
}

/** Of several, the one that the operator has to deal with first. */
function obstacleOf(sources: Sources, record: DiskRecord): ConversionObstacle | null {
  const all = components(record.blueprint);
  const inState = (...states: ComponentState[]): Component | undefined =>
    all.find((one) => states.includes(sources.stateOf(record, one)));
  const away = inState('absent', 'degraded');
  if (away !== undefined) return { reason: 'away', host: away.host };
  if (!objectAccessibility(record, sources.isReachable).accessible)
    return { reason: 'inaccessible' };
  if ((record.unreadable?.bytes ?? 0) >= record.sizeBytes) return { reason: 'damaged' };
  for (const one of all) {
    const device = fullDeviceOf(sources, one);
    if (device !== null) return { reason: 'device-full', host: one.host, device };
  }
  const stale = inState('stale');
  if (stale !== undefined) return { reason: 'out-of-sync', host: stale.host };
  const resyncing = inState('resyncing');
  return resyncing === undefined ? null : { reason: 'resyncing', host: resyncing.host };
}

/** The name of the component's device if `assertRoom` would refuse there. Only the file system counts, not a capacity limit. */
function fullDeviceOf({ heartbeats }: Sources, component: Component): string | null {
  const { host, store, sizeBytes } = component;
  const report = heartbeats.lastFrom(host)?.store;
  const device = report === undefined ? null : deviceWith(report, store);
  if (device === null) return null;
  const neededBytes = conversionBytes(sizeBytes);
  return (device.unusedBytes ?? device.freeBytes) < neededBytes ? nameOf(device) : null;
}

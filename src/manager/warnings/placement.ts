// Warnings about disks that lie on the wrong devices.

import { mainDeviceName } from '../../model/device.ts';
import { action, advise } from '../../model/facts/action.ts';
import { hostSubject } from '../../model/facts/subject.ts';
import type { HostId } from '../../model/ids.ts';
import { counted } from '../../model/text/counted.ts';
import { type Warning, warning } from '../../model/warnings.ts';
import type { MisplacedDisk } from '../../storage/api/inventory.ts';
import { sizeWarnings } from '../size-warning.ts';

export function placementWarnings(disks: readonly MisplacedDisk[]): Warning[] {
  return [...systemDriveWarnings(disks), ...sizeWarnings(disks)];
}

function systemDriveWarnings(disks: readonly MisplacedDisk[]): Warning[] {
  const counts = new Map<HostId, number>();
  for (const host of disks.flatMap(({ onSystemDriveOf }) => onSystemDriveOf))
    counts.set(host, (counts.get(host) ?? 0) + 1);
  return [...counts]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([host, count]) =>
      warning(
        'data-on-system-drive',
        `The system drive of ${host} holds ${counted(count, 'replica')}, although its data devices have room`,
        advise`Balancing moves replicas to the data devices; start it now with ${action('POST /v1/cluster/balance/disks')}. It leaves a replica that would nearly fill a data device; ${action('PUT /v1/hosts/:host/devices/:device/drain', { host, device: mainDeviceName })} moves that too.`,
        hostSubject(host),
      ),
    );
}

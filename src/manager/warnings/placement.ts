// Warnings about disks that lie on the wrong devices.

import { mainDeviceName } from '../../model/device.ts';
import { action, advise } from '../../model/facts/action.ts';
import { hostSubject, vmSubject } from '../../model/facts/subject.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { roundSize } from '../../model/quantities.ts';
import { counted } from '../../model/text/counted.ts';
import { type Warning, warning } from '../../model/warnings.ts';
import { atOnce } from '../../ports/slices.ts';
import type { MisplacedDisk, StorageInventory } from '../../storage/api/inventory.ts';

export function placementWarnings(disks: readonly MisplacedDisk[]): Warning[] {
  return [...systemDriveWarnings(disks), ...sizeWarnings(disks)];
}

/** What a user is told who has just created or grown a disk of the VM; null if all its disks could be filled. */
export function sizeWarningOf(
  storage: Pick<StorageInventory, 'misplacedDisks'>,
  vm: VmId,
): string | null {
  const [first, ...more] = sizeWarnings(atOnce(storage.misplacedDisks(vm)));
  if (first === undefined) return null;
  const others =
    more.length === 0 ? '' : ` The same goes for ${counted(more.length, 'more disk')}.`;
  return `${first.text}.${others} ${first.fix}`;
}

function sizeWarnings(disks: readonly MisplacedDisk[]): Warning[] {
  // The layers of a disk with snapshots share one warning.
  const warnings = new Map<string, Warning>();
  for (const { vm, owner, tooLarge } of disks) {
    if (tooLarge === undefined) continue;
    const { disk, sizeBytes, fillableBytes, awaitsLevel } = tooLarge;
    const text = [
      `${owner}/${disk} can never be filled: it has ${roundSize(sizeBytes)}, and its stripes have room for ${roundSize(Math.floor(fillableBytes))} on their devices`,
      "Beyond that, its guest's writes wait for space",
    ];
    const fix = awaitsLevel
      ? advise`It gets more stripes after ${action('POST /v1/cluster/upgrade/finish')}.`
      : 'Add devices to its hosts with `holdfast host add-device`; it is then striped over them.';
    warnings.set(
      `${vm}/${disk}`,
      warning('disk-too-large', text, fix, vmSubject({ vm, name: owner })),
    );
  }
  return [...warnings.values()];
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

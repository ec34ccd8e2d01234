// The warning about a thin disk that could never be filled, for the status and for the reply to its creation or resize.

import { vmSubject } from '../model/facts/subject.ts';
import type { VmId } from '../model/ids.ts';
import { roundSize } from '../model/quantities.ts';
import { counted } from '../model/text/counted.ts';
import { type Warning, warning } from '../model/warnings.ts';
import { atOnce } from '../ports/slices.ts';
import type { MisplacedDisk, StorageInventory } from '../storage/api/inventory.ts';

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

export function sizeWarnings(disks: readonly MisplacedDisk[]): Warning[] {
  // The layers of a disk with snapshots share one warning.
  const warnings = new Map<string, Warning>();
  for (const { vm, owner, tooLarge } of disks) {
    if (tooLarge === undefined) continue;
    const { disk, sizeBytes, fillableBytes } = tooLarge;
    const text = [
      `${owner}/${disk} can never be filled: it has ${roundSize(sizeBytes)}, and its stripes have room for ${roundSize(Math.floor(fillableBytes))} on their devices`,
      "Beyond that, its guest's writes wait for space",
    ];
    const fix =
      'Add devices to its hosts with `holdfast host add-device`; it is then striped over them.';
    warnings.set(
      `${vm}/${disk}`,
      warning('disk-too-large', text, fix, vmSubject({ vm, name: owner })),
    );
  }
  return [...warnings.values()];
}

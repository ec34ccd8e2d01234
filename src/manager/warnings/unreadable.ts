// Warnings about disks with blocks that no replica can read.

import { action, advise, type Hint } from '../../model/facts/action.ts';
import { type Subject, vmSubject } from '../../model/facts/subject.ts';
import {
  type GuestPlaces,
  placesText,
  unreadableFix,
  unreadableText,
} from '../../model/text/unreadable-text.ts';
import { type Warning, warning } from '../../model/warnings.ts';
import { type DamagedDisk } from '../../storage/api/storage.ts';
import { maxVmsPerCode } from './vms.ts';

/** The disk is named `VM/DISK`. */
export const ownerOf = ({ disk, vm }: Damaged): Subject =>
  vmSubject({ vm, name: disk.split('/')[0] ?? '' });

interface Damaged extends Pick<DamagedDisk, 'vm' | 'disk' | 'bytes'> {
  readonly inGuest?: GuestPlaces;
  /** `disk accept` would work on it. */
  readonly mayAccept?: boolean;
}

export function unreadableWarnings(disks: readonly Damaged[]): Warning[] {
  const lost = (some: readonly Damaged[], details: Hint): Warning =>
    warning(
      'disk-unreadable',
      `Data is lost: ${unreadableText(some)}`,
      advise`${unreadableFix} ${details}`,
      ...some.map(ownerOf),
    );
  if (disks.length > maxVmsPerCode)
    return [
      lost(
        disks,
        advise`${action('GET /v1/objects', { query: { problems: true } })} shows all disks.`,
      ),
    ];
  return disks.map((one) => {
    const list = action('GET /v1/objects/:object', { object: one.disk });
    const places = one.inGuest?.ranges.length
      ? `In the guest they are ${placesText(one.inGuest)}. `
      : '';
    return lost([one], advise`${places}${list} lists them.${lastResort(one)}`);
  });
}

function lastResort({ disk: name, mayAccept }: Damaged): Hint | string {
  if (mayAccept !== true) return '';
  const [vm, disk] = name.split('/');
  return advise` As a last resort, ${action('POST /v1/vms/:vm/disks/:disk/accept', { vm, disk })} takes them as one replica has them, right or wrong.`;
}

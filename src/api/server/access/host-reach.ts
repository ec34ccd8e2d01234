// Finds what in a request's body reaches a host itself rather than a VM. That needs `admin`, whatever the route needs.

import { isUrl } from '../../../model/images/image.ts';
import type { NicRequestBody } from '../../../schema/vm/devices.ts';

/** The keys of VM requests, changes, plans and disk moves that matter here. */
interface Body {
  readonly boot?: string;
  readonly disks?: unknown;
  readonly cdrom?: unknown;
  readonly cdrom2?: unknown;
  readonly nics?: readonly NicRequestBody[] | Readonly<Record<string, NicRequestBody | null>>;
  readonly addNics?: readonly NicRequestBody[];
  readonly vms?: unknown;
  readonly to?: unknown;
}

/** The firmware, and the built-in guest that a VM gets by default. */
const openBoots = ['disk', 'counter'];

const objectsIn = (list: unknown): object[] =>
  Array.isArray(list) ? list.filter((one) => typeof one === 'object' && one !== null) : [];

/** Returns the subject of "... needs the role admin", or null. The body must have passed its route's schema. */
export function hostReach(body: unknown): string | null {
  const { boot, disks, cdrom, cdrom2, nics = [], addNics = [], vms, to } = (body ?? {}) as Body;
  const allDisks = [...objectsIn(disks), ...objectsIn([body, cdrom, cdrom2])]; // the body may be one disk
  if (allDisks.some((disk) => 'path' in disk)) return 'A disk at a path';
  if (typeof to === 'string' && to.includes('/')) return 'A disk at a path';
  // A host reaches servers that the caller may not.
  if (allDisks.some((disk) => 'from' in disk && isUrl(String(disk.from)))) return 'A download';
  // The pool may hold the data of others.
  if (allDisks.some((disk) => 'image' in disk)) return 'Adopting an RBD image';
  if (boot !== undefined && !openBoots.includes(boot)) return 'A boot image';
  const cards: NicRequestBody[] = objectsIn([...Object.values(nics), ...addNics]);
  if (cards.some(({ forwards = [] }) => forwards.length > 0)) return 'A forwarded port';
  // Such a guest can connect to its host's loopback services.
  if (cards.some(({ user, restrict }) => user === true && restrict !== true)) {
    return 'User networking without `restrict`';
  }
  return objectsIn(vms).reduce<string | null>((found, vm) => found ?? hostReach(vm), null);
}

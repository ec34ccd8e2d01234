// Finds what in a request reaches a host itself rather than a VM. That needs `admin`, whatever the route needs.

import { isUrl } from '../../../model/images/image.ts';
import type { NicRequestBody } from '../../../schema/vm/devices.ts';
import type { MarkedField } from './marked-fields.ts';

/** The firmware, and the built-in guest that a VM gets by default. */
const openBoots = ['disk', 'counter'];

/** Returns the subject of "... needs the role admin", or null. */
export function hostReach(fields: readonly MarkedField[]): string | null {
  return fields.reduce<string | null>(
    (found, field) => found ?? reachOf(field) ?? hostReach(field.inner),
    null,
  );
}

function reachOf({ mark, holder, key, name, isInPath }: MarkedField): string | null {
  if (mark === 'card') {
    const { forwards = [], user, restrict } = holder[key] as NicRequestBody;
    if (forwards.length > 0) return 'A forwarded port';
    // Such a guest can connect to its host's loopback services.
    return user === true && restrict !== true ? 'User networking without `restrict`' : null;
  }
  if (name === undefined) return null;
  if (mark === 'diskPath' || (mark === 'storage' && name.includes('/'))) return 'A disk at a path';
  // A host reaches servers that the caller may not.
  if (mark === 'image' && !isInPath && isUrl(name)) return 'A download';
  // The pool may hold the data of others.
  if (mark === 'rbdImage') return 'Adopting an RBD image';
  return mark === 'bootImage' && !openBoots.includes(name) ? 'A boot image' : null;
}

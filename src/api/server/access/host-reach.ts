// Finds what in a request reaches a host itself rather than a VM. That needs `admin`, whatever the route needs.

import { isBootImage, reachesHost } from '../../../manager/vms/projects/privileges.ts';
import { isRepositoryName } from '../../../model/backup/named-repository.ts';
import { isUrl } from '../../../model/images/image.ts';
import type { NicChangeBody } from '../../../schema/vm/devices.ts';
import type { MarkedField } from './marked-fields.ts';

/** Returns the subject of "... needs the role admin", or null. */
export function hostReach(fields: readonly MarkedField[]): string | null {
  return fields.reduce<string | null>(
    (found, field) => found ?? reachOf(field) ?? hostReach(field.inner),
    null,
  );
}

function reachOf({ mark, holder, key, name, isInPath }: MarkedField): string | null {
  if (mark === 'card') {
    const card = holder[key] as NicChangeBody;
    if (card.forwards?.length) return 'A forwarded port';
    // The change of a card need not repeat `user`.
    const staysOnNetwork = (card.bridge ?? card.privateNetwork) === undefined;
    const user = card.user || (staysOnNetwork && card.restrict !== undefined);
    return reachesHost({ user, restrict: card.restrict === true })
      ? 'User networking without `restrict`'
      : null;
  }
  if (mark === 'diskChange') {
    const change = holder[key] as { identity?: null; unfenced?: boolean };
    if ('identity' in change) return 'Replacing a disk at a path';
    // On storage without ids, the guest then gets whatever the path names on any host.
    return change.unfenced === true ? 'An unfenced disk' : null;
  }
  if (name === undefined) return null;
  if (mark === 'diskPath' || (mark === 'storage' && name.includes('/'))) return 'A disk at a path';
  if (mark === 'keyFile' || (mark === 'repository' && !isRepositoryName(name)))
    return 'A repository at a path';
  // A host reaches servers that the caller may not.
  if (mark === 'image' && !isInPath && isUrl(name)) return 'A download';
  // The pool may hold the data of others.
  if (mark === 'rbdImage') return 'Adopting an RBD image';
  return mark === 'bootImage' && isBootImage(name) ? 'A boot image' : null;
}

// What a VM needs to be a file share, and changes of its clients.

import { assertNotSuspended } from '../../../../model/snapshots/saved-memory.ts';
import { shareDisks, shareSerial } from '../../../../model/vm/share.ts';
import {
  addressOfClient,
  clientsProblem,
  mergedClient,
} from '../../../../model/vm/share-clients.ts';
import { isScratch, type VmSpec } from '../../../../model/vm/vm.ts';
import { refused } from '../../../refused.ts';
import type { VmChange } from '../../../requests.ts';
import type { Part } from '../part.ts';

export const sharePart: Part = {
  check(spec, { origin, before, touches }) {
    const problem = problemOf(spec);
    // A copy, or a share that has lost its disk, must still be made and changed. Its check says what is wrong.
    if (problem !== null && origin === 'request' && (!before?.share || problemOf(before) === null))
      throw refused('share', problem);
    const hasNewClients = touches('shareClients', 'addShareClients') && spec.shareClients;
    if (origin === 'request' && hasNewClients && !spec.share)
      throw refused('shareClients', 'the VM is no file share');
    // A guest that resumes would serve its former clients until its first check.
    if (before?.share && String(before.shareClients) !== String(spec.shareClients))
      assertNotSuspended(before);
  },
};

function problemOf({ share, disks, cloudInit, boot, os }: VmSpec): string | null {
  if (share !== true) return null;
  if (cloudInit === undefined || boot !== 'disk' || os === 'windows')
    return 'a share boots Debian from its disk, and needs cloud-init settings';
  const [disk, other] = shareDisks(disks);
  if (disk !== undefined && other === undefined && !isScratch(disk)) return null;
  return `a share needs exactly one disk with the serial number ${shareSerial}, and that cannot be a scratch disk`;
}

export function changedClients(before: VmSpec, change: VmChange): string[] {
  const { addShareClients = [], removeShareClients: removed = [] } = change;
  const clients = change.shareClients ?? before.shareClients ?? [];
  const gone = removed.map(addressOfClient);
  const staying = clients.filter((client) => !gone.includes(addressOfClient(client)));
  const added = addShareClients.map((client) => mergedClient(client, staying));
  const problem = clientsProblem(clients) ?? clientsProblem(added);
  if (problem !== null) throw refused('shareClients', problem);
  // After a typing error, the client that was meant would still get in.
  const present = clients.map(addressOfClient);
  const unknown = removed.find((client) => !present.includes(addressOfClient(client)));
  if (unknown !== undefined)
    throw refused('shareClients', `the share has no client ${JSON.stringify(unknown)}`);
  const replaced = added.map(addressOfClient);
  return [...staying.filter((client) => !replaced.includes(addressOfClient(client))), ...added];
}

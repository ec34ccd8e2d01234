// Releases a VM's objects from the hosts that their creator chose. Repair and balancing then treat them like any others.

import type { NamespaceRecord } from '../../model/record.ts';
import { assertSupported } from '../directory/needs.ts';
import type { Records } from '../directory/records.ts';

/** Each object is one change, and valid alone. After an error it can be repeated. */
export async function unpin(records: Records, namespace: NamespaceRecord): Promise<void> {
  assertSupported(namespace);
  const { disks } = await records.changeNamespace(namespace.vm, (current) => {
    const { gathered, ...rest } = current;
    return gathered ? rest : current;
  });
  for (const disk of disks) {
    await records.changeDisk(disk, (current) => {
      const { gathered, pinned, ...rest } = current;
      return gathered || pinned ? rest : current;
    });
  }
}

// The built-in store as a disk provider. Its disks are objects of their VMs: they are created and removed with them, and
// each opening fences the one before. So only the questions are asked through this interface.

import { HoldfastError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import type { DiskProvider } from '../../ports/disk-provider.ts';
import type { ObjectView, StorageInventory } from '../../storage/api/storage.ts';
import { unsupported } from './unsupported.ts';

/** A disk is named `VM-ID/DISK`. The answers come from the directory in memory. */
export function createStoreProvider(storage: Pick<StorageInventory, 'objects'>): DiskProvider {
  function find(disk: string): ObjectView | undefined {
    const [vm, name] = disk.split('/');
    return storage.objects(vm as VmId).find((it) => it.kind === 'disk' && it.name === name);
  }

  function problemOf(disk: string): string | null {
    const access = find(disk)?.accessible;
    if (access === undefined) return `there is no disk ${disk}`;
    return access.accessible ? null : access.text;
  }

  return {
    ...unsupported({
      create: 'A disk of the built-in store is created with its VM',
      remove: 'A disk of the built-in store is removed with its VM',
      resize: 'A disk of the built-in store is resized by its writer',
      fence: 'A disk of the built-in store is fenced by opening it',
    }),
    async describe(disk) {
      const object = find(disk);
      if (object === undefined) {
        throw new HoldfastError('unknown-object', `There is no disk ${disk}`);
      }
      return { sizeBytes: object.sizeBytes };
    },
    async probe(disks) {
      const problems = disks.map(problemOf);
      const detail = problems.find((problem) => problem !== null);
      if (detail === undefined) return { problem: null, unaffected: [] };
      const unaffected = disks.filter((_, index) => problems[index] === null);
      return { problem: { kind: 'unusable', detail }, unaffected };
    },
  };
}

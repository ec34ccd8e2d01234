// Chooses the back end of a disk.

import { isPathDisk, isRbdDisk } from '../../model/vm/vm.ts';
import type { ImageWriters } from '../ceph/image-writers.ts';
import type { RunnerContext } from '../context.ts';
import type { BackendOf } from './backend.ts';
import { CephBackend } from './ceph.ts';
import { pathBackend } from './path.ts';
import { storeBackend } from './store.ts';

export function createBackendOf(context: RunnerContext, writers: ImageWriters): BackendOf {
  return (disk) => {
    if (isRbdDisk(disk)) return new CephBackend(context, writers, disk);
    return isPathDisk(disk) ? pathBackend(context, disk) : storeBackend(context, disk.name);
  };
}

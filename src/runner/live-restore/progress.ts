// The progress of a live restore, as this host knows the VM's record.

import {
  missingBytesOf,
  type RestoreProgress,
  readRestoreProgress,
  restoreProgressKey,
} from '../../model/backup/live-restore.ts';
import type { VmId } from '../../model/ids.ts';
import { liveRestoreOf } from '../../model/vm/snapshot.ts';
import { runnerService } from '../../model/vm/vm.ts';
import { knownValue } from '../../storage/api/metadata.ts';
import type { RunnerStorage } from '../context.ts';

export function progressOf(storage: Pick<RunnerStorage, 'getMetadata'>, vm: VmId): RestoreProgress {
  return readRestoreProgress(knownValue(storage, runnerService, restoreProgressKey, vm));
}

/** Nothing is missing, or no more than a user has given up. */
export function mayEnd(storage: RunnerStorage, vm: VmId): boolean {
  const source = liveRestoreOf(storage.vm(vm)?.spec);
  if (source === null) return false;
  return missingBytesOf(source, progressOf(storage, vm)) <= (source.acceptedBytes ?? 0);
}

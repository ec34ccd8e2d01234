// Tells the oracle of a VM's disks what its committed records say about snapshots.

import type { NamespaceRecord } from '../../../model/record.ts';
import { coveredDisks } from '../../../model/snapshots/chain.ts';
import { liveRestoreOf } from '../../../model/vm/snapshot.ts';
import { specOf } from '../../../model/vm/vm.ts';
import type { DiskTruth } from '../guest/disk-truth.ts';
import { numberOf } from '../guest/program.ts';

export function followSnapshots(
  before: NamespaceRecord,
  after: NamespaceRecord,
  truth: () => DiskTruth,
): void {
  if (before.files['vm.json'] === after.files['vm.json']) return;
  const { snapshots: were = [] } = specOf(before);
  const { snapshots = [], disks = [] } = specOf(after);
  for (const { id, state, hasMemory, disks: sizes, isForUndo } of snapshots) {
    if (isForUndo) continue; // the oracle follows the commit that adds it
    const former = were.find((one) => one.id === id)?.state;
    // One that is not new has come back with the former disks of a live restore.
    if (former === undefined && liveRestoreOf({ snapshots: were }) === null)
      truth().snapshotBegun(id, after.lock.epoch);
    if (former !== 'reverting' || state === 'reverting') continue;
    if (were.some(({ keeps }) => keeps !== undefined)) continue; // the revert was called off
    const covered = coveredDisks({ disks })
      .filter(({ name }) => sizes?.[name] !== null)
      .map(({ name }) => numberOf(name));
    truth().reverted(id, covered, after.lock.epoch);
    truth().memoryReverted(id, hasMemory === true);
  }
}

// A live restore in a VM's record. The VM has one snapshot that stands for the backup, and the guest writes to its layers. The
// objects below them have gaps, which are read from the backup until they are filled. See docs/internals/protocols/live-restore.md.

import { HoldfastError } from '../errors.ts';
import { action, advise } from '../facts/action.ts';
import type { JsonValue } from '../json.ts';
import { sum } from '../primitives/totals.ts';
import type { NamespaceRecord } from '../record.ts';
import { layeredImages } from '../snapshots/chain.ts';
import { liveRestoreOf, type RestoreSource, unfinishedRestoreOf } from '../vm/snapshot.ts';
import { runnerService, specOf, type VmSpec } from '../vm/vm.ts';

/** In the metadata of the runner's service. Every VM with a `RestoreSource` has it. */
export const restoreProgressKey = 'liveRestore';

/** In bytes. The end is not part of it. */
export type Gap = readonly [start: number, end: number];

export type RestoreProgress = {
  /** By disk, in ascending order. Everything else is durable in the disk's object or image. A disk that is not listed is one gap. */
  readonly gaps: Readonly<Record<string, readonly Gap[]>>;
  /** The first damage that was found in the backup. */
  readonly damage?: string;
  /** All that is intact has been copied. */
  readonly isOnlyDamage?: boolean;
  /** Why the last attempt to copy has failed. */
  readonly failure?: string;
  /** That failure was for want of space in the store, and says nothing about the backup. */
  readonly lacksSpace?: boolean;
  /** That failure was Ceph's, and says nothing about the backup. */
  readonly lacksCeph?: boolean;
};

export function readRestoreProgress(value: JsonValue | undefined): RestoreProgress {
  return (value ?? { gaps: {} }) as RestoreProgress;
}

export function gapsOf(
  source: RestoreSource,
  { gaps }: RestoreProgress,
  disk: string,
): readonly Gap[] {
  const sizeBytes = source.disks[disk];
  return sizeBytes === undefined ? [] : (gaps[disk] ?? [[0, sizeBytes]]);
}

export function gapsInRecord(record: NamespaceRecord, disk: string): readonly Gap[] {
  const progress = record.metadata[runnerService]?.[restoreProgressKey];
  const source = progress === undefined ? null : liveRestoreOf(specOf(record));
  return source === null ? [] : gapsOf(source, readRestoreProgress(progress), disk);
}

export function missingBytesOf(source: RestoreSource, progress: RestoreProgress): number {
  const gaps = Object.keys(source.disks).flatMap((disk) => gapsOf(source, progress, disk));
  return sum(gaps.map(([start, end]) => end - start));
}

/** The name of the socket at which the backup of a disk is served. */
export const sourceSocketName = (disk: string): string => `${disk}-b`;

export function withAcceptedBytes(spec: VmSpec, acceptedBytes: number): VmSpec {
  const snapshots = spec.snapshots?.map((one) =>
    one.restore ? { ...one, restore: { ...one.restore, acceptedBytes } } : one,
  );
  return snapshots ? { ...spec, snapshots } : spec;
}

/** The commit point of a live restore. Its snapshot is then merged like any other. */
export function withRestoreEnded(spec: VmSpec): VmSpec {
  const isOnCeph = layeredImages(spec).length > 0;
  const snapshots = spec.snapshots?.map(({ restore, ...one }) =>
    restore ? { ...one, state: 'removing' as const, ...(isOnCeph && { restored: restore }) } : one,
  );
  return snapshots ? { ...spec, snapshots } : spec;
}

/** `subject` begins the message. */
export function assertRestored(spec: VmSpec, subject = `VM ${spec.name}`): void {
  const source = unfinishedRestoreOf(spec);
  if (source === null) return;
  throw new HoldfastError(
    'conflict',
    `${subject} is still being restored from backup ${source.backup}`,
    {
      hint: advise`Try again when that has ended. ${action('GET /v1/vms/:vm', { vm: spec.name })} shows how far it is.`,
    },
  );
}

// Changes of a VM's specification. One change of the namespace record carries three things, so that no host ever sees
// them disagree: the new specification, the protection state that HA restarts the VM by, and a note of what the running
// guest was started with.

import { restoreProgressKey } from '../../model/backup/live-restore.ts';
import { HoldfastError } from '../../model/errors.ts';
import { haService, protectionKey, protectionOf, restartFacts } from '../../model/ha/protection.ts';
import type { Epoch } from '../../model/ids.ts';
import { type JsonValue, sameJson } from '../../model/json.ts';
import { ownerText } from '../../model/names.ts';
import { needsOf } from '../../model/needs.ts';
import type { NamespaceRecord } from '../../model/record.ts';
import {
  assertNotSuspended,
  isSuspendedByUser,
  savedMemoryOf,
} from '../../model/snapshots/saved-memory.ts';
import { standbyKey, standbyService } from '../../model/standby/standby.ts';
import { keepingItems, withMoveState } from '../../model/storage/disk-items.ts';
import { diskMovesKey, readMoveState } from '../../model/storage/disk-move.ts';
import { diskResizeKey } from '../../model/storage/disk-resize.ts';
import {
  assertDisksMayLeave,
  pathWritersKey,
  readPathWriters,
} from '../../model/storage/path-writers.ts';
import { agesFor, type ExpiryAges, expiryAgesKey } from '../../model/storage/snapshot-expiry.ts';
import { withPresentSecurity } from '../../model/vm/card-state.ts';
import { attachmentOf, type DiskAttachment, withAttachment } from '../../model/vm/disk-settings.ts';
import { hasWork, liveRestoreOf, snapshotWorkKey } from '../../model/vm/snapshot.ts';
import { templateMustBeOff } from '../../model/vm/template.ts';
import {
  runnerService,
  specOf,
  startedWithKey,
  startFields,
  type VmSpec,
} from '../../model/vm/vm.ts';
import type { SpecEditor, SpecPatch } from '../api/catalog.ts';
import { withFormerKept } from './binned-disks.ts';
import { bootable, withOptional, withRequired } from './optional-disks.ts';

/** The values that the fields of `startFields` had when the lock of this epoch was taken. */
type StartedWith = {
  readonly epoch: Epoch;
  readonly values: Partial<VmSpec>;
  /** Of the disks whose bus or serial number has changed since. */
  readonly attachments?: Readonly<Record<string, DiskAttachment>>;
};

function isHeldToRun({ lock }: NamespaceRecord): boolean {
  return lock.holder !== null && lock.use === undefined;
}

function startedWith(record: NamespaceRecord): StartedWith | null {
  const noted = record.metadata[runnerService]?.[startedWithKey] as StartedWith | undefined;
  return noted?.epoch === record.lock.epoch && isHeldToRun(record) ? noted : null;
}

/** Returns the specification as it was when the lock was taken, as far as a running guest depends on it. For a
 * suspended VM, returns what it resumes with. */
export function activeSpec(record: NamespaceRecord, spec: VmSpec): VmSpec {
  const noted = savedMemoryOf(spec)?.checkpoint ?? startedWith(record);
  if (noted === null) return spec;
  const others = Object.entries(spec).filter(([key]) => !startFields.some((one) => one === key));
  const active = { ...Object.fromEntries(others), ...noted.values } as VmSpec;
  const { attachments } = noted;
  if (attachments === undefined) return active;
  const disks = active.disks.map((disk) => {
    const attachment = attachments[disk.name];
    return attachment === undefined ? disk : withAttachment(disk, attachment);
  });
  return { ...active, disks };
}

/** Returns the record with the changed specification; the same record if `change` changes nothing. For `mayPurge`, see
 * `keepingItems`. */
export function changedSpec(
  record: NamespaceRecord,
  change: SpecEditor | SpecPatch,
  mayPurge = false,
): NamespaceRecord {
  if (typeof change === 'function')
    return keepingItems(record, withOptional(edited(record, change)), mayPurge);
  return bootable(record, withRequired(record, change.disk, change.required));
}

/** Like `changedSpec`, for the holder of the VM's lock. That includes its creator, while it fills the disks. */
export function changedByHolder(
  record: NamespaceRecord,
  edit: SpecEditor,
  mayPurge = false,
): NamespaceRecord {
  return evenIfCreating(record, (ready) => changedSpec(ready, edit, mayPurge));
}

function evenIfCreating(
  record: NamespaceRecord,
  change: (record: NamespaceRecord) => NamespaceRecord,
): NamespaceRecord {
  if (record.lifecycle !== 'creating') return change(record);
  return { ...change({ ...record, lifecycle: 'ready' }), lifecycle: 'creating' };
}

/** Like `changedByHolder`, for an edit of the disks. That takes effect at once, and so do the addresses that it assigns. */
export function changedDisks(record: NamespaceRecord, edit: SpecEditor): NamespaceRecord {
  const next = evenIfCreating(record, (ready) => edited(ready, edit));
  const noted = startedWith(next);
  const { hardware } = edit(activeSpec(record, specOf(record) as VmSpec));
  if (noted === null || hardware === undefined) return next;
  const values = { ...noted.values, hardware };
  return withValue(next, runnerService, startedWithKey, { ...noted, values });
}

function edited(record: NamespaceRecord, change: SpecEditor): NamespaceRecord {
  if (record.lifecycle !== 'ready') {
    throw new HoldfastError('conflict', `${ownerText(record.name)} is being created or removed`);
  }
  const before = specOf(record) as VmSpec;
  const wanted = change(before);
  if (JSON.stringify(wanted) === JSON.stringify(before)) return record;
  if (wanted.template === true && before.template !== true) assertOff(record);
  if (wanted.standby && !before.standby) assertOff(record, 'a standby VM');
  const writers = readPathWriters(record.metadata[runnerService]?.[pathWritersKey]);
  if (writers.length > 0) assertDisksMayLeave(writers, record.lock, before, wanted);
  const isJoining = wanted.project !== undefined && wanted.project !== before.project;
  // The definition does not have the new size yet, so the project's quota would miss it.
  if (isJoining && record.metadata[runnerService]?.[diskResizeKey])
    throw new HoldfastError('conflict', `A disk of VM ${before.name} is being resized`);
  const spec: VmSpec = { ...withSavedSecurity(wanted), version: (before.version ?? 0) + 1 };
  const files = { ...record.files, 'vm.json': JSON.stringify(spec) };
  const noted = withNeeds(withAttachments(withStartedWith(record, before), before, spec), spec);
  const next = withSnapshotWork(
    { ...withRestoreState(noted, before, spec), name: spec.name, files },
    spec,
  );
  const marked = withExpiryAges(withStandbyKey(next, spec), spec);
  return bootable(record, withProtection(marked, before, spec));
}

/** A suspended guest resumes with the present filters and firewalls, or with the last ones of a card that is removed. */
function withSavedSecurity(spec: VmSpec): VmSpec {
  const saved = savedMemoryOf(spec);
  if (saved === null) return spec;
  const values = withPresentSecurity(saved.checkpoint.values, spec);
  const checkpoint = { ...saved.checkpoint, values };
  return {
    ...spec,
    disks: spec.disks.map((disk) => (disk === saved ? { ...saved, checkpoint } : disk)),
  };
}

function withStandbyKey(record: NamespaceRecord, { standby }: VmSpec): NamespaceRecord {
  const isMarked = standby !== undefined;
  if (isMarked === (record.metadata[standbyService]?.[standbyKey] === true)) return record;
  return withValue(record, standbyService, standbyKey, isMarked);
}

function withSnapshotWork(record: NamespaceRecord, { snapshots = [] }: VmSpec): NamespaceRecord {
  const isPending = snapshots.some(hasWork);
  if (isPending === (record.metadata[runnerService]?.[snapshotWorkKey] === true)) return record;
  return withValue(record, runnerService, snapshotWorkKey, isPending);
}

function withExpiryAges(record: NamespaceRecord, spec: VmSpec): NamespaceRecord {
  const { [expiryAgesKey]: before = {}, ...entries } = record.metadata[runnerService] ?? {};
  const ages = agesFor(spec, before as ExpiryAges);
  if (sameJson(before, ages)) return record;
  if (Object.keys(ages).length > 0) return withValue(record, runnerService, expiryAgesKey, ages);
  return { ...record, metadata: { ...record.metadata, [runnerService]: entries } };
}

/** A live restore begins with all its disks as gaps. With its end, the disks that it has replaced go to the recycle
 * bin, or become garbage. */
function withRestoreState(record: NamespaceRecord, before: VmSpec, spec: VmSpec): NamespaceRecord {
  const [was, is] = [liveRestoreOf(before) !== null, liveRestoreOf(spec) !== null];
  if (was === is) return record;
  if (is) return withValue(record, runnerService, restoreProgressKey, { gaps: {} });
  const { [restoreProgressKey]: _, ...entries } = record.metadata[runnerService] ?? {};
  const ended = { ...record, metadata: { ...record.metadata, [runnerService]: entries } };
  const state = readMoveState(entries[diskMovesKey]);
  if (state.former === undefined) return ended;
  return withMoveState(ended, withFormerKept(state, liveRestoreOf(before)?.replaces ?? []));
}

function assertOff(record: NamespaceRecord, what?: string): void {
  assertNotSuspended(specOf(record));
  const isProtected = protectionOf(record)?.protected === true;
  if (isHeldToRun(record) || isProtected) throw templateMustBeOff(record.name, what);
}

/** A need stays when its feature is removed: the running guest may still have it. */
function withNeeds(record: NamespaceRecord, spec: VmSpec): NamespaceRecord {
  const needs = [...new Set([...(record.needs ?? []), ...needsOf(spec)])];
  return needs.length === 0 ? record : { ...record, needs };
}

function withStartedWith(record: NamespaceRecord, before: VmSpec): NamespaceRecord {
  if (!isHeldToRun(record)) return record;
  const saved = savedMemoryOf(before)?.checkpoint;
  if (saved !== undefined) {
    const { values, attachments } = saved;
    const resumed = { epoch: record.lock.epoch, values, attachments };
    return withValue(record, runnerService, startedWithKey, resumed);
  }
  const noted = startedWith(record);
  if (noted !== null) {
    // This change may remove a card, which the guest can keep. Its addresses stay the VM's for so long.
    const values = withPresentSecurity(noted.values, before);
    return withValue(record, runnerService, startedWithKey, { ...noted, values });
  }
  const present = startFields.filter((field) => before[field] !== undefined);
  const values = Object.fromEntries(present.map((field) => [field, before[field]]));
  return withValue(record, runnerService, startedWithKey, { epoch: record.lock.epoch, values });
}

function withAttachments(record: NamespaceRecord, before: VmSpec, spec: VmSpec): NamespaceRecord {
  const noted = startedWith(record);
  if (noted === null) return record;
  const changed = before.disks.flatMap((disk) => {
    const now = spec.disks.find(({ name }) => name === disk.name);
    const active = noted.attachments?.[disk.name] ?? attachmentOf(disk);
    const isSame =
      now === undefined || JSON.stringify(attachmentOf(now)) === JSON.stringify(active);
    return isSame ? [] : [[disk.name, active] as const];
  });
  if (changed.length === 0 && noted.attachments === undefined) return record;
  const attachments = Object.fromEntries(changed);
  return withValue(record, runnerService, startedWithKey, { ...noted, attachments });
}

/** Protection ends here, but it never begins here: only the host that runs the guest may ask for it. That host notices
 * the rewritten state and reports the VM to the master. A planned shutdown may have recorded more protection or
 * restarts than the specification asks for. Only a change of that very setting takes them away. */
function withProtection(record: NamespaceRecord, before: VmSpec, spec: VmSpec): NamespaceRecord {
  const state = protectionOf(record);
  const isEnded = (before.protected && !spec.protected) || isSuspendedByUser(spec);
  const isProtected = state?.protected === true && !isEnded;
  const granted = isProtected && spec.maxRestarts === before.maxRestarts ? state.maxRestarts : 0;
  return withValue(record, haService, protectionKey, {
    protected: isProtected,
    epoch: state?.epoch ?? record.lock.epoch,
    ...restartFacts(spec, record.needs),
    ...((granted ?? 0) > (spec.maxRestarts ?? Infinity) && { maxRestarts: granted }),
  });
}

function withValue(
  record: NamespaceRecord,
  service: string,
  key: string,
  value: object | boolean,
): NamespaceRecord {
  const entries = { ...record.metadata[service], [key]: value as JsonValue };
  return { ...record, metadata: { ...record.metadata, [service]: entries } };
}

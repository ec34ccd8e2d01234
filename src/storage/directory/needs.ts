// Objects that a newer build has marked with `needs` that this one does not know. This host votes on them, but does not
// lock, open, repair or remove them.

import { HoldfastError } from '../../model/errors.ts';
import { unsupportedIn } from '../../model/feature-level.ts';
import type { ObjectRecord } from '../../model/record.ts';
import { version } from '../../model/version.ts';
import type { Directory } from './directory.ts';

export function isSupported(record: ObjectRecord): boolean {
  return unsupportedIn(record) === null;
}

/** Throws `upgrade-required` unless this build supports the object. */
export function assertSupported(record: ObjectRecord): void {
  const unsupported = unsupportedIn(record);
  if (unsupported === null) return;
  const what = record.kind === 'namespace' ? `VM ${record.name}` : `Object ${record.id}`;
  throw new HoldfastError(
    'upgrade-required',
    `${what} uses ${unsupported}, which Holdfast ${version} on this host does not support`,
    { hint: 'Upgrade this host, or use one that runs a newer release.' },
  );
}

/** The record and, for a VM, those of its disks: locking or removing a VM affects them all. */
export function withDisks(directory: Directory, record: ObjectRecord): ObjectRecord[] {
  const disks = record.kind === 'namespace' ? record.disks : [];
  return [record, ...disks.flatMap((object) => directory.get(object)?.record ?? [])];
}

export function assertSupportedWithDisks(directory: Directory, record: ObjectRecord): void {
  for (const one of withDisks(directory, record)) assertSupported(one);
}

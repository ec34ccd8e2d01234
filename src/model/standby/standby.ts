// A standby VM is a stopped copy of another cluster's VM, which follows that VM's backups.
// Like a template, it is marked only while it is off, and a start reads the mark under the lock. See
// docs/internals/protocols/standby.md.

import { momentOf } from '../backup/handover.ts';
import { abridged, namedRanges } from '../backup/losses.ts';
import { HoldfastError } from '../errors.ts';
import type { RecoveryPoint, Standby, StandbyMark, StandbySettings } from '../vm/standby-mark.ts';

/** The entry in a record's `needs`. */
export const standbyNeed = 'standby';

/** In this service's metadata, the key is true while the VM has the mark, so that hosts find it without reading every VM. */
export const standbyService = 'holdfast-standby';
export const standbyKey = 'marked';

export const standbyDefaults = { rpoMs: 15 * 60_000, keep: 5 } as const;
export const maxRecoveryPoints = 24;

/** Each VM whose newest backup has the tag gets a standby VM with these settings. */
export type StandbyTag = StandbySettings & {
  readonly cluster?: string;
  /** The origins of the standby VMs that were removed. */
  readonly except: readonly string[];
};

export type MissingStandby = {
  readonly origin: string;
  readonly name: string;
  readonly reason: string;
};

/** The VMs of a followed tag that have no standby VM. */
export type StandbyGaps = {
  readonly missing: readonly MissingStandby[];
  /** How many further ones are not listed. */
  readonly more: number;
  /** Why the repository cannot be read, so that the list is out of date. */
  readonly problem: string | null;
};

const settingKeys: readonly string[] = [
  'repository',
  'rpoMs',
  'keep',
  'bridges',
  'vlans',
  'pools',
  'policies',
  'policy',
  'storage',
] satisfies (keyof StandbySettings)[];

export function settingsOf(from: StandbySettings): StandbySettings {
  return Object.fromEntries(
    Object.entries(from).filter(([key]) => settingKeys.includes(key)),
  ) as StandbySettings;
}

/** VMs with the same origin are the same machine in different clusters. */
export function originOf(vm: string, { origin }: StandbyMark): string {
  return origin ?? vm;
}

export function pointOf(backup: Omit<RecoveryPoint, 'backup'> & { id: string }): RecoveryPoint {
  const lacks = backup.lacks && { lacks: abridged(backup.lacks, namedRanges) };
  return { backup: backup.id, cluster: backup.cluster, ...momentOf(backup), ...lacks };
}

type Named = StandbyMark & { readonly name: string };

export function standbyOf({ name, standby }: Named): Standby {
  if (standby !== undefined) return standby;
  throw new HoldfastError('conflict', `VM ${name} is not a standby VM`, {
    hint: '`holdfast standby list` shows the standby VMs.',
  });
}

export function assertNoStandby({ name, standby }: Named, verb = 'started'): void {
  if (standby === undefined) return;
  throw new HoldfastError('conflict', `VM ${name} is a standby VM, and cannot be ${verb}`, {
    hint: `It follows the backups in ${standby.repository}. \`holdfast standby promote ${name}\` makes it an ordinary VM, and \`holdfast standby remove ${name}\` deletes it.`,
  });
}

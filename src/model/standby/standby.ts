// A standby VM is a stopped copy of another cluster's VM, which follows that VM's backups. It exists from feature level 3
// on. Like a template, it is marked only while it is off, and a start reads the mark under the lock. See
// docs/internals/protocols/standby.md.

import { type Moment, momentOf } from '../backup/handover.ts';
import { HoldfastError } from '../errors.ts';
import type { JsonValue } from '../json.ts';

/** The entry in a record's `needs`. */
export const standbyNeed = 'standby';

/** In this service's metadata, the key is true while the VM has the mark, so that hosts find it without reading every VM. */
export const standbyService = 'holdfast-standby';
export const standbyKey = 'marked';

export const standbyDefaults = { rpoMs: 15 * 60_000, keep: 5 } as const;
export const maxRecoveryPoints = 24;

/** Each mapping is from the other cluster's value to this one's. What it does not name stays the same. */
export type StandbySettings = {
  /** The name of a repository. */
  readonly repository: string;
  /** The recovery point objective: how old the newest recovery point may be. */
  readonly rpoMs: number;
  /** The number of recovery points. */
  readonly keep: number;
  readonly bridges?: Readonly<Record<string, string>>;
  /** Null: untagged. */
  readonly vlans?: Readonly<Record<string, number | null>>;
  /** Of PCI and USB devices. Null: the VM does without the device. */
  readonly pools?: Readonly<Record<string, string | null>>;
  readonly policies?: Readonly<Record<string, string>>;
  /** For the disks that `policies` does not cover. */
  readonly policy?: string;
  readonly storage?: string;
};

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

/** A backup, as the content of a standby VM. `cluster` and `vm` have made it. */
export type RecoveryPoint = Moment & { readonly backup: string; readonly cluster: string };

export type Standby = StandbySettings & {
  /** The backup that the VM's present disks equal. Null: they are being written, or their content is unknown. */
  readonly at: RecoveryPoint | null;
  /** The backup schedules that the newest applied backup has saved. They are untrusted. */
  readonly schedules?: JsonValue;
  /** How it differs from the VM of the newest applied backup. */
  readonly notes?: readonly string[];
  /** It does not follow a rename. */
  readonly hasOwnName?: boolean;
  /** The only number in the log of handovers under which its demotion may release it. */
  readonly demotion?: number;
  /** The id of a demotion that has not made its backup yet. Until then nothing may change the disks. */
  readonly demoting?: string;
};

export interface StandbyMark {
  readonly standby?: Standby;
  /** The first VM of its lineage, through any number of promotions and restores. */
  readonly origin?: string;
}

/** VMs with the same origin are the same machine in different clusters. */
export function originOf(vm: string, { origin }: StandbyMark): string {
  return origin ?? vm;
}

export function pointOf(backup: Omit<RecoveryPoint, 'backup'> & { id: string }): RecoveryPoint {
  return { backup: backup.id, cluster: backup.cluster, ...momentOf(backup) };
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

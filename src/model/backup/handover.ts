// The handovers of a VM between its copies: a numbered log in the repository, in which each number is taken once. Its last
// entry says which copy may run. See docs/internals/protocols/switchover.md.

import type { Moment } from '../vm/moment.ts';

/** `released`: the copy is off and cannot start, and `backup` has all its data. `promoted`: the copy may run, and no
 * other could. `forced`: it may run, though no other has made way. `releasedElsewhere`: the copy of a release from
 * another repository, where alone it can be taken up. */
export const handoverKinds = ['released', 'promoted', 'forced', 'releasedElsewhere'] as const;

/** A forced promotion may not have seen the latest entries, so it skips this many numbers. */
export const forcedSkip = 1000;

/** A cluster. Releases before 0.5.0 record only its name, which others may have too. */
export type Site = { readonly cluster: string; readonly clusterId?: string };

export type Handover = Site & {
  /** The id of the VM from which all copies descend. */
  readonly origin: string;
  /** From 1. */
  readonly number: number;
  /** A damaged entry has only its origin and number. */
  readonly kind: (typeof handoverKinds)[number] | 'damaged';
  /** The copy that has written the entry. */
  readonly vm: string;
  /** By that cluster's clock, in milliseconds since 1970. */
  readonly at: number;
  readonly backup: string | null;
  /** The content with which the copy goes on. What other copies have written beyond it is abandoned. */
  readonly base?: Moment;
  /** The copy was restored from a backup, and the VM has never been promoted at a second site. */
  readonly isRestore?: boolean;
};

export function lastHandover(all: readonly Handover[], origin: string): Handover | null {
  return all.find((one) => one.origin === origin) ?? null;
}

export const isRelease = ({ kind }: Handover): boolean =>
  kind === 'released' || kind === 'releasedElsewhere';

export function momentOf({ vm, createdAt, position }: Moment): Moment {
  return { vm, createdAt, ...(position && { position }) };
}

export function isSameSite(a: Site, b: Site): boolean {
  return a.clusterId && b.clusterId ? a.clusterId === b.clusterId : a.cluster === b.cluster;
}

/** Whether an entry of one repository comes after that of another. Releases before 0.5.0 begin at number 1 in each. */
export function isLaterEntry(entry: Handover, other: Handover): boolean {
  const isDated = entry.clusterId === undefined && entry.kind !== 'damaged';
  return isDated ? entry.at > other.at : entry.number > other.number;
}

/** The entry as another repository gets it. */
export function copyOfEntry(entry: Handover): Handover {
  return entry.kind === 'released' ? { ...entry, kind: 'releasedElsewhere' } : entry;
}

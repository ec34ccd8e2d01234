// The handovers of a VM between clusters: a numbered log in the repository, in which each number is taken once. Its last
// entry says which copy may run. See docs/internals/protocols/switchover.md.

import type { Backup } from './backup.ts';

/** `released`: the copy is off and cannot start, and `backup` has all its data. `promoted`: the copy may run, and no
 * other could. `forced`: it may run, though no other has made way. */
export const handoverKinds = ['released', 'promoted', 'forced'] as const;

export type Handover = {
  /** The id of the VM from which all copies descend. */
  readonly origin: string;
  /** From 1. */
  readonly number: number;
  /** A damaged entry has only its origin and number. */
  readonly kind: (typeof handoverKinds)[number] | 'damaged';
  /** The copy that has written the entry. */
  readonly vm: string;
  readonly cluster: string;
  /** By that cluster's clock, in milliseconds since 1970. */
  readonly at: number;
  readonly backup: string | null;
};

export function lastHandover(all: readonly Handover[], origin: string): Handover | null {
  return all.find((one) => one.origin === origin) ?? null;
}

/** Whether a backup of one of the VM's copies may become a recovery point. A copy that was superseded may still make
 * backups, and one that has taken over again has older ones. */
export function isFollowed(last: Handover | null, { id, vm, createdAt }: Backup): boolean {
  if (last === null) return true;
  return id === last.backup || (last.kind !== 'released' && vm === last.vm && createdAt >= last.at);
}

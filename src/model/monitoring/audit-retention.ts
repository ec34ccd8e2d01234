// How long audit records stay, and how much room they have. See docs/internals/protocols/history.md#audit-records.

import { isOfType } from './history.ts';

const dayMs = 86_400_000;

/** No setting keeps audit records for less time than other events. */
export const auditLimits = {
  minKeepMs: 90 * dayMs,
  defaultKeepMs: 365 * dayMs,
  maxKeepMs: 3650 * dayMs,
} as const;

/** Each class has its own room on a host, so that a flood of one displaces no other. */
export const auditClasses = {
  changes: { maxBytes: 256 * 2 ** 20, title: 'changes, downloads and consoles' },
  logins: { maxBytes: 64 * 2 ** 20, title: 'logins' },
  refusals: { maxBytes: 32 * 2 ** 20, title: 'refusals' },
} as const;
export type AuditClass = keyof typeof auditClasses;

/** Null: an event of this type is no audit record. */
export function auditClassOf(type: string): AuditClass | null {
  if (type === 'audit.refused') return 'refusals';
  if (type === 'audit.login') return 'logins';
  return isOfType(type, 'audit') ? 'changes' : null;
}

export const keepDays = (keepMs: number): number => Math.floor(keepMs / dayMs);

export function auditKeepText(keepMs: number): string {
  return `Audit records stay for ${keepDays(keepMs)} days`;
}

// Tells a change that has lost a merge from one that a later edit has replaced. Each edited entry has a version vector of
// the entries from which it descends. See docs/internals/protocols/settings.md.

import type { Emit } from '../events.ts';
import { type JsonValue, sameJson } from '../json.ts';

export type Ancestry = {
  /** For each writer, the version of its latest ancestor. */
  readonly versions: readonly Version[];
  /** The counter of the latest ancestor without an ancestry, as older releases write them. */
  readonly unknownUpTo: number;
};

export type Version = readonly [counter: number, writer: string];

export interface Change {
  readonly version: Version;
  readonly value: unknown;
  readonly ancestry?: Ancestry | undefined;
}

export function isAncestry(value: unknown): value is Ancestry {
  const { versions, unknownUpTo } = (value ?? {}) as Partial<Ancestry>;
  return (
    Array.isArray(versions) && versions.every(Array.isArray) && typeof unknownUpTo === 'number'
  );
}

/** The ancestry of the entry that replaces `parent`. */
export function ancestryAfter(parent: Change | undefined): Ancestry {
  if (!isAncestry(parent?.ancestry)) return { versions: [], unknownUpTo: parent?.version[0] ?? 0 };
  const { version, ancestry } = parent;
  const others = ancestry.versions.filter(([, writer]) => writer !== version[1]);
  return { versions: [...others, version], unknownUpTo: ancestry.unknownUpTo };
}

/** Only the writer of the loser reports it, so that there is one event. Without proof, nothing has lost. */
export function hasLost(self: string, before: Change, { ancestry, value }: Change): boolean {
  const [counter, writer] = before.version;
  if (writer !== self || !isAncestry(ancestry) || counter <= ancestry.unknownUpTo) return false;
  const isAncestor = ancestry.versions.some(([at, by]) => by === writer && at >= counter);
  return !isAncestor && !sameJson(before.value as JsonValue, value as JsonValue);
}

/** The event names the fields that differ, and never their values, which may be secrets. */
export function reportLoss(
  emit: Emit,
  kind: string,
  name: string,
  lost: Change,
  kept: Change,
): void {
  const fields = differingFields(lost.value, kept.value);
  const [lostVia, keptVia] = [lost.version[1], kept.version[1]];
  const subject = `${kind.replace(/[A-Z]/g, ' $&').toLowerCase()} ${name}`.trim();
  const noun = ({ value }: Change): string => (value === null ? 'removal' : 'change');
  const differences = fields.length === 0 ? '' : ` (they differ in ${fields.join(', ')})`;
  const text = `The ${noun(lost)} of the setting "${subject}" through ${lostVia} is lost: a ${noun(kept)} through ${keptVia}, which did not know of it, has won${differences}`;
  emit('settings.changeLost', text, undefined, { kind, name, lostVia, keptVia, fields });
}

function differingFields(one: unknown, other: unknown): string[] {
  if (typeof one !== 'object' || typeof other !== 'object' || !one || !other) return [];
  return Object.keys({ ...one, ...other }).filter(
    (field) => !sameJson(Reflect.get(one, field), Reflect.get(other, field)),
  );
}

// Reads what a repository's files say of lineages. They are untrusted, and a field that is malformed counts as absent.

import type { JsonValue } from '../json.ts';
import { type Moment, type Position } from '../vm/moment.ts';
import { type Backup, type BackupHeader, backupIdPattern } from './backup.ts';
import { type Handover, handoverKinds } from './handover.ts';

/** Before the year 10000. */
const maxTime = 253_402_300_800_000;
const maxNumber = 999_999_999;

type Fields = Readonly<Record<string, unknown>>;

const fieldsOf = (value: unknown): Fields => (value ?? {}) as Fields;
const isUpTo = (max: number, value: unknown): value is number =>
  Number.isSafeInteger(value) && (value as number) >= 0 && (value as number) <= max;
const isText = (value: unknown): value is string =>
  typeof value === 'string' && /^[^\p{C}]{1,128}$/u.test(value);
const isId = (value: unknown): value is string =>
  typeof value === 'string' && /^[\w-]{1,128}$/.test(value);

function positionIn(value: unknown): { position?: Position } {
  const { handover, sequence } = fieldsOf(value);
  const isValid = isUpTo(maxNumber, handover) && isUpTo(Number.MAX_SAFE_INTEGER, sequence);
  return isValid ? { position: { handover, sequence } } : {};
}

function baseIn(value: unknown): { base?: Moment } {
  const { vm, createdAt, position } = fieldsOf(value);
  const isValid = isText(vm) && isUpTo(maxTime, createdAt);
  return isValid ? { base: { vm, createdAt, ...positionIn(position) } } : {};
}

/** Null if it is no entry of a log. */
export function handoverIn(value: unknown, origin: string, number: number): Handover | null {
  const { vm, cluster, clusterId, at, backup, base, isRestore, ...rest } = fieldsOf(value);
  const kind = handoverKinds.find((one) => one === rest.kind);
  if (kind === undefined || !isText(vm) || !isText(cluster) || !isUpTo(maxTime, at)) return null;
  const isNamed = isText(backup) && new RegExp(backupIdPattern).test(backup);
  if (!isNamed && (backup !== null || kind === 'released')) return null;
  return {
    ...{ origin, number, kind, vm, cluster, at, backup: isNamed ? backup : null },
    ...(isId(clusterId) && { clusterId }),
    ...baseIn(base),
    ...(isRestore === true && { isRestore }),
  };
}

export function lineageFieldsIn(
  header: BackupHeader,
  definition: JsonValue,
): Pick<Backup, 'origin' | 'clusterId' | 'position' | 'heldUnder'> {
  const { vm, clusterId } = header;
  const { origin: saved } = fieldsOf(definition);
  const origin = isId(saved) ? saved : vm;
  const { position } = positionIn(header.position);
  const entry = position?.handover && handoverIn(header.heldUnder, origin, position.handover);
  return {
    ...(origin !== vm && { origin }),
    ...(isId(clusterId) && { clusterId }),
    ...(position && { position }),
    ...(entry && entry.vm === vm && { heldUnder: entry }),
  };
}

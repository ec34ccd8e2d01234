// Parses and formats sizes, durations and booleans, for flags and files alike. Every size unit is binary, as in
// qemu-img: `2G`, `2Gi` and `2GB` are 2 GiB. A form with several meanings, such as the duration `5`, is refused with
// its cause. The output of `formatSize` and `formatDuration` parses back to the same number.

import { limits } from './limits.ts';

const sizeUnits = { B: 1, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30, TiB: 2 ** 40 } as const;
const durationUnits = { ms: 1, s: 1000, m: 60_000, h: 3_600_000 } as const;

const durationWords: readonly (readonly [pattern: RegExp, ms: number])[] = [
  [/^(ms|msecs?|milliseconds?)$/i, 1],
  [/^(s|secs?|seconds?)$/i, 1000],
  [/^(m|mins?|minutes?)$/i, 60_000],
  [/^(h|hrs?|hours?)$/i, 3_600_000],
  [/^(d|days?)$/i, 86_400_000],
  [/^(w|weeks?)$/i, 604_800_000],
];

/** What `readSize` understands, for messages. */
export const sizeSyntax = 'a size such as 512MiB or 2G';
/** What `readDuration` understands, for messages. */
export const durationSyntax = 'a duration such as 500ms, 5min or 1h30m';
/** What `parseBoolean` understands, for messages. */
export const booleanSyntax = 'yes or no (or on, off, true, false)';

/** A value, or why there is none. `problem` starts with "expected" and has no full stop. */
export type Reading = { readonly value: number; readonly problem: null } | Refusal;

type Refusal = {
  readonly value: null;
  readonly problem: string;
  readonly expected: string;
  readonly cause: string | null;
};

export interface SizeRange {
  readonly minBytes?: number;
  readonly maxBytes?: number;
}

const decimal = String.raw`(\d{1,20}(?:\.\d{1,20})?|\.\d{1,20})`;
const sizePattern = new RegExp(String.raw`^${decimal}\s*([a-z]*)$`, 'i');
const durationPart = new RegExp(String.raw`${decimal}\s*([a-z]*)\s*`, 'giy');

/** Returns bytes. A fraction that does not come out as whole bytes is rounded up: `1.1G` is 1127MiB. */
export function readSize(input: string | number, range: SizeRange = {}): Reading {
  const { minBytes = 0, maxBytes = Number.MAX_SAFE_INTEGER } = range;
  const text = String(input).trim();
  const [, digits, unit = ''] = sizePattern.exec(text) ?? [];
  if (digits === undefined) return refused(sizeSyntax, numberCause(text));
  const factor = sizeFactor(unit);
  if (factor === null) return refused(sizeSyntax, `the units are K, M, G and T, not ${unit}`);
  const { whole, isExact } = scaled(digits, factor);
  if (!isExact && factor === 1) return refused(sizeSyntax, `${digits} needs a unit`);
  const step = roundingStep(factor);
  const bytes = isExact ? whole : (Math.floor(whole / step) + 1) * step;
  if (bytes >= minBytes && bytes <= maxBytes) return { value: bytes, problem: null };
  const isBare = unit === '' && bytes < minBytes && bytes > 0;
  const cause = isBare ? `the unit is missing, so ${digits} means bytes` : null;
  if (range.maxBytes !== undefined) {
    return refused(`a size from ${formatSize(minBytes)} to ${formatSize(maxBytes)}`, cause);
  }
  if (bytes > maxBytes) return refused(sizeSyntax, 'this one is too large');
  return refused(`a size of at least ${formatSize(minBytes)}`, cause);
}

/** Returns bytes, or null if the text is not a size. */
export function parseSize(text: string | number): number | null {
  return readSize(text).value;
}

/** Says which size was taken, if a reader could expect another: for `2GB`, which is decimal in virsh, and for a
 * fraction that was rounded. Else null. */
export function sizeNote(input: string | number): string | null {
  const text = String(input).trim();
  const bytes = parseSize(text);
  const [, digits = '', unit = ''] = sizePattern.exec(text) ?? [];
  if (bytes === null) return null;
  const taken = `${formatSize(bytes)} (${bytes} bytes)`;
  if (!scaled(digits, sizeFactor(unit) ?? 1).isExact) return `${text} is rounded up to ${taken}`;
  return /^[kmgtp]b$/i.test(unit) ? `${text} is read as ${taken}` : null;
}

/** Exact: uses the largest unit that divides the size, and plain bytes if none does. For measured sizes such as free
 * space, use `roundSize`. */
export function formatSize(sizeBytes: number): string {
  const text = format(sizeBytes, sizeUnits);
  return text.endsWith('iB') ? text : String(sizeBytes);
}

/** Rounds any size for a message or a table, such as 76 GiB or 1.5 TiB. Not meant to be parsed. */
export function roundSize(bytes: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
  let value = bytes;
  let unit = 0;
  while (value >= 1023.5 && unit < units.length - 1) {
    value /= 1024;
    unit += 1;
  }
  return `${value >= 100 ? Math.round(value) : Math.round(value * 10) / 10} ${units[unit]}`;
}

/** Returns milliseconds. The parts of `1h30m` go from the largest unit to the smallest. Only 0 needs no unit. */
export function readDuration(input: string | number): Reading {
  const text = String(input).trim();
  if (text === '0') return { value: 0, problem: null };
  const parts = [...text.matchAll(durationPart)];
  if (text === '' || parts.map(([part]) => part).join('') !== text) {
    const isClock = /^\d+(:\d+)+$/.test(text);
    const cause = isClock ? `${text} does not say which part is minutes` : numberCause(text);
    return refused(durationSyntax, cause);
  }
  let totalMs = 0;
  let lastFactor = Number.POSITIVE_INFINITY;
  for (const [, digits = '', unit = ''] of parts) {
    const factor = unit === 'M' ? undefined : durationWords.find(([word]) => word.test(unit))?.[1];
    if (factor === undefined) return refused(durationSyntax, durationUnitCause(digits, unit));
    if (factor >= lastFactor) return refused(durationSyntax, 'give each unit once, largest first');
    const { whole, isExact } = scaled(digits, factor);
    if (!isExact) return refused(durationSyntax, `${digits}${unit} is not a whole number of ms`);
    totalMs += whole;
    lastFactor = factor;
  }
  if (!Number.isSafeInteger(totalMs)) return refused(durationSyntax, 'this one is too long');
  return { value: totalMs, problem: null };
}

/** Returns milliseconds, or null if the text is not a duration. */
export function parseDuration(text: string | number): number | null {
  return readDuration(text).value;
}

/** Uses the largest unit up to hours that divides the duration. */
export function formatDuration(durationMs: number): string {
  return format(durationMs, durationUnits);
}

/** Reads yes, no, on, off, true and false, in any case. Returns null for anything else. */
export function parseBoolean(input: string | boolean): boolean | null {
  const word = String(input).trim().toLowerCase();
  if (['yes', 'on', 'true'].includes(word)) return true;
  return ['no', 'off', 'false'].includes(word) ? false : null;
}

function refused(expected: string, cause: string | null): Reading {
  const problem = `expected ${expected}${cause === null ? '' : `: ${cause}`}`;
  return { value: null, problem, expected, cause };
}

function numberCause(text: string): string | null {
  if (/^-[\d.]/.test(text)) return 'it cannot be negative';
  if (/^\+[\d.]/.test(text)) return 'give the total, not an increase';
  return /^\d+,\d/.test(text) ? 'a comma may mark decimals or thousands; write 1.5 or 1500' : null;
}

function durationUnitCause(digits: string, unit: string): string {
  if (unit === '') return `the unit of ${digits} is missing`;
  if (unit === 'M') return 'M may mean minutes or months; write min or d';
  if (/^(mo|months?|y|years?)$/i.test(unit)) return 'months and years vary in length; write days';
  return `the units are ms, s, min, h, d and w, not ${unit}`;
}

function sizeFactor(unit: string): number | null {
  if (/^(b|bytes?)?$/i.test(unit)) return 1;
  const prefix = /^([kmgtp])i?b?$/.exec(unit.toLowerCase())?.[1];
  return prefix === undefined ? null : 1024 ** ('kmgtp'.indexOf(prefix) + 1);
}

/** A rounded size must be valid for a disk and for memory. */
function roundingStep(factor: number): number {
  return factor >= sizeUnits.GiB ? sizeUnits.MiB : Math.min(factor, limits.blockBytes);
}

/** Multiplies in integers, because 1.1 * 1000 is not 1100 in floating point. `whole` is rounded down. */
function scaled(digits: string, factor: number): { whole: number; isExact: boolean } {
  const [integer = '', fraction = ''] = digits.split('.');
  const product = BigInt(integer + fraction) * BigInt(factor);
  const divisor = 10n ** BigInt(fraction.length);
  return { whole: Number(product / divisor), isExact: product % divisor === 0n };
}

function format(value: number, units: Readonly<Record<string, number>>): string {
  let best = Object.keys(units)[0] as string;
  for (const [unit, factor] of Object.entries(units)) {
    if (value !== 0 && value % factor === 0) best = unit;
  }
  return `${value / (units[best] as number)}${best}`;
}

// Parses and formats sizes and durations: `96MiB`, `500ms`. Only binary units and explicit time units are accepted,
// because `1G` and a bare `5` are ambiguous. The output of `formatSize` and `formatDuration` parses back to the same
// number.

const sizeUnits = { B: 1, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30, TiB: 2 ** 40 } as const;
const durationUnits = { ms: 1, s: 1000, m: 60_000, h: 3_600_000 } as const;

/** What `parseSize` understands, for messages. */
export const sizeSyntax = 'a size such as 96MiB (B, KiB, MiB, GiB, TiB, or bytes without a unit)';
/** What `parseDuration` understands, for messages. */
export const durationSyntax = 'a duration such as 500ms (ms, s, m or h)';

/** Returns bytes, or null if the text is not a size. A fraction must come out as whole bytes: `1.5GiB`. */
export function parseSize(text: string | number): number | null {
  return parse(String(text), sizeUnits, 'B');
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
  while (value >= 1024 && unit < units.length - 1) {
    value /= 1024;
    unit += 1;
  }
  return `${value >= 100 ? Math.round(value) : Math.round(value * 10) / 10} ${units[unit]}`;
}

/** Returns milliseconds, or null if the text is not a duration. A fraction must come out as whole ms: `1.5s`. */
export function parseDuration(text: string): number | null {
  return parse(text, durationUnits, null);
}

/** Uses the largest unit that divides the duration. */
export function formatDuration(durationMs: number): string {
  return format(durationMs, durationUnits);
}

type Units = Readonly<Record<string, number>>;

function parse(text: string, units: Units, unitless: string | null): number | null {
  const match = /^(\d{1,16}(?:\.\d{1,16})?) ?([A-Za-z]*)$/.exec(text.trim());
  if (match === null) return null;
  const unit = match[2] === '' ? unitless : (match[2] as string);
  if (unit === null || !Object.hasOwn(units, unit)) return null;
  const value = Number(match[1]) * (units[unit] as number);
  return Number.isSafeInteger(value) ? value : null;
}

function format(value: number, units: Units): string {
  let best = Object.keys(units)[0] as string;
  for (const [unit, factor] of Object.entries(units)) {
    if (value !== 0 && value % factor === 0) best = unit;
  }
  return `${value / (units[best] as number)}${best}`;
}

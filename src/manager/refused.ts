// The error for a part of a request that cannot be accepted, and the range checks that throw it.

import { HoldfastError } from '../model/errors.ts';
import { type Hint } from '../model/facts/action.ts';
import { formatSize } from '../model/quantities.ts';

/** `path` leads to the value, where the words of `key` do not. */
export function refused(
  key: string,
  text: string,
  hint?: string | Hint,
  path: readonly string[] = key.match(/\w+/g) ?? [],
): HoldfastError {
  const details = { kind: 'invalid-field', path, problem: text } as const;
  return new HoldfastError('bad-request', `${key}: ${text}`, { hint, details });
}

export function withinSize(key: string, bytes: number, min: number, max: number): void {
  if (Number.isInteger(bytes) && bytes >= min && bytes <= max) return;
  const range = `from ${formatSize(min)} to ${formatSize(max)}`;
  throw refused(key, `expected a size ${range}, found ${formatSize(bytes)}`);
}

export function within(key: string, value: number, min: number, max: number): void {
  if (Number.isInteger(value) && value >= min && value <= max) return;
  throw refused(key, `expected a whole number from ${min} to ${max}, found ${value}`);
}

// Checks, times and patterns of VMs as text. The text of a check depends on nothing but the check, so it stays the same
// when a scenario is written to a file and read again.

import type { CheckKind } from './scenario.ts';

/** Uses seconds where possible, as people write scenarios: `60s` and not `1m`. */
export function timeText(ms: number): string {
  return ms % 1000 === 0 ? `${ms / 1000}s` : `${ms}ms`;
}

/** The decimal point is moved in the digits, as the reader does the other way round, so nothing is rounded. */
export function percentText(fraction: number): string {
  if (fraction === 0) return '0%';
  const [mantissa = '', exponent = ''] = Math.abs(fraction).toExponential().split('e');
  const digits = mantissa.replace('.', '');
  const whole = Number(exponent) + 3;
  const padded = digits.padStart(digits.length + Math.max(0, 1 - whole), '0').padEnd(whole, '0');
  const point = Math.max(1, whole);
  const decimals = padded.slice(point);
  const sign = fraction < 0 ? '-' : '';
  return `${sign}${padded.slice(0, point)}${decimals === '' ? '' : `.${decimals}`}%`;
}

/** `pattern` stands for the VMs of the check; checks that are not about VMs ignore it. */
export function checkText(check: CheckKind, pattern: string): string {
  switch (check.kind) {
    case 'state': {
      const on = check.on === null ? '' : ` on ${check.on.join(', ')}`;
      const reason = check.for === null ? '' : ` for ${check.for}`;
      return `at ${timeText(check.atMs)} vm ${pattern} state ${check.state}${on}${reason}`;
    }
    case 'never': {
      const span = `from ${timeText(check.fromMs)} to ${timeText(check.toMs)}`;
      return `${span} vm ${pattern} never ${check.state}`;
    }
    case 'masters': {
      const groups = check.groups.map((group) => group.join(' ')).join(' | ');
      return `at ${timeText(check.atMs)} masters ${groups}`;
    }
    case 'protected':
      return `at ${timeText(check.atMs)} protected ${pattern}`;
    case 'apart':
    case 'together':
      return `at ${timeText(check.atMs)} ${check.kind} ${check.patterns.join(', ')}`;
    case 'refused': {
      const reason = check.reason === null ? '' : ` with "${check.reason}"`;
      return `at ${timeText(check.stepAtMs)} ${check.step} is refused${reason}`;
    }
    case 'restartedWithin':
      return `vm ${pattern} restartedWithin ${timeText(check.withinMs)}`;
    case 'counter': {
      const min = check.min === null ? '' : ` min ${check.min}`;
      const max = check.max === null ? '' : ` max ${check.max}`;
      return `counter ${check.counter}${min}${max}`;
    }
  }
}

/** The names that match a pattern, in their order; `*` stands for any text, even none. */
export function matching(pattern: string, names: readonly string[]): string[] {
  const [first = '', ...others] = pattern.split('*');
  const last = others.pop();
  if (last === undefined) return names.filter((name) => name === pattern);
  return names.filter((name) => {
    if (!name.startsWith(first)) return false;
    let from = first.length;
    // The leftmost match of each part leaves the most text for the parts after it.
    for (const part of others) {
      const found = name.indexOf(part, from);
      if (found < 0) return false;
      from = found + part.length;
    }
    return name.length - last.length >= from && name.endsWith(last);
  });
}

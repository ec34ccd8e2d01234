// Parsers for option values. An invalid value is a usage error, and its message says what was expected.

import { InvalidArgumentError } from '@commander-js/extra-typings';
import { labelRule } from '../../model/names.ts';
import { parserOf, vmName } from './names.ts';

/** The name of a cluster, a site or a policy. */
export const plainName = parserOf(labelRule);

/** `a,b,c`. */
export function hostNames(text: string): string[] {
  const names = text.split(',').map((name) => name.trim());
  if (names.every((name) => name !== '')) return names;
  throw new InvalidArgumentError('Expected host names separated by commas.');
}

/** `a,b,c`. */
export function vmNames(text: string): string[] {
  return text.split(',').map((name) => vmName(name.trim()));
}

/** A whole number within bounds. */
export function wholeNumber(least: number, most: number): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (/^\d+$/.test(text) && value >= least && value <= most) return value;
    throw new InvalidArgumentError(`Expected a whole number from ${least} to ${most}.`);
  };
}

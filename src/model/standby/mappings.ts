// The mappings of a standby or restored VM as users write them: `FROM=TO`, separated by commas.

import { HoldfastError } from '../errors.ts';
import { labelRule } from '../names.ts';
import type { StandbySettings } from '../vm/standby-mark.ts';

function pairsIn(text: string, syntax: RegExp, example: string): [string, string][] {
  const items = text.split(',').map((item) => item.trim());
  return items.filter(Boolean).map((item) => {
    const [from = '', to = '', ...more] = item.split('=');
    if (syntax.test(from) && syntax.test(to) && more.length === 0) return [from, to];
    throw new HoldfastError(
      'bad-request',
      `Expected FROM=TO, such as ${example}, found "${item}"`,
      { hint: '' },
    );
  });
}

export function parseBridges(text: string): Record<string, string> {
  return Object.fromEntries(pairsIn(text, /^[\w.-]{1,15}$/, 'br0=br1'));
}

export function parseVlans(text: string): Record<string, number | null> {
  const pairs = pairsIn(text, /^(none|[1-9]\d{0,3})$/, '10=110 or 10=none');
  return Object.fromEntries(pairs.map(([from, to]) => [from, to === 'none' ? null : Number(to)]));
}

export function parsePools(text: string): Record<string, string | null> {
  const pairs = pairsIn(text, new RegExp(labelRule.pattern), 'gpu=gpu-b or gpu=none');
  return Object.fromEntries(pairs.map(([from, to]) => [from, to === 'none' ? null : to]));
}

/** A name without `=` is for all other disks. */
export function parsePolicies(text: string): Pick<StandbySettings, 'policies' | 'policy'> {
  const items = text.split(',').map((item) => item.trim());
  const policy = items.findLast((item) => item !== '' && !item.includes('='));
  const pairs = pairsIn(
    items.filter((item) => item !== policy).join(),
    /^[\w.-]+$/,
    'mirror-3=mirror',
  );
  return { policies: Object.fromEntries(pairs), ...(policy && { policy }) };
}

export function mappingText(
  mapping: Readonly<Record<string, string | number | null>> = {},
  others?: string,
): string {
  const pairs = Object.entries(mapping).map(([from, to]) => `${from}=${to ?? 'none'}`);
  return [...pairs, ...(others === undefined ? [] : [others])].join(', ');
}

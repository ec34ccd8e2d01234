// The name that an imported VM gets.

import { limits } from '../model/limits.ts';
import { vmNameRule } from '../model/names.ts';

export function importedName(name: string): string {
  if (vmNameRule.allows(name)) return name;
  const valid = name
    .normalize('NFKD')
    .replace(/\p{M}/gu, '')
    .replace(/[^\w.]+/g, '-')
    .replace(/^[._-]+/, '')
    .slice(0, limits.maxNameLength)
    .replace(/[._-]+$/, '');
  return valid || 'imported';
}

// Lists of groups and scopes as people type and read them, in the CLI and the web UI. The API takes each name literally.

import type { RoleGroups } from './access.ts';

/** An LDAP distinguished name, such as `CN=Ops\, EMEA,DC=example`. */
function isDistinguishedName(text: string): boolean {
  return text
    .replace(/\\./g, '_')
    .split(',')
    .every((part) => /^ *[\w.-]+ *=/.test(part));
}

/** What `readGroups` takes for this one group. */
export function groupEntry(name: string): string {
  return name.includes(',') && !isDistinguishedName(name) ? `"${name}"` : name;
}

/** Quotes tell the commas of a name from those of the list. */
export function groupsText(names: readonly string[]): string {
  return names.map((name) => (name.includes(',') ? `"${name}"` : name)).join(', ');
}

export function roleGroupPairs(
  { admin, operator, viewer }: RoleGroups,
  none = 'no group',
): [string, string][] {
  const listed = (groups: readonly string[]): string => groupsText(groups) || none;
  return [
    ['Admins', listed(admin)],
    ['Operators', listed(operator)],
    ['Viewers', listed(viewer)],
  ];
}

/**
 * Each entry is an argument or a line. `ops,root` is two groups. An entry such as `Sales, EMEA` is unclear, and so is one
 * that is the name of a `present` group. It stays whole, because its parts might name groups that must not get the role.
 */
export function readGroups(
  entries: readonly string[],
  present: readonly string[],
): { readonly names: string[]; readonly unclear: string[] } {
  const unclear: string[] = [];
  const names = entries.flatMap((entry) => {
    if (!entry.includes(',') || isDistinguishedName(entry)) return entry;
    if (/^"[^"]*"$/.test(entry) || present.includes(/^"(.*)"$/.exec(entry)?.[1] ?? ''))
      return entry.slice(1, -1);
    if (!/[\s="\\]/.test(entry) && !present.includes(entry)) return entry.split(',');
    unclear.push(entry);
    return entry;
  });
  return { names: names.filter((name) => name !== ''), unclear };
}

export function readScopes(text: string): string[] {
  return text.match(/[^\s,]+/g) ?? [];
}

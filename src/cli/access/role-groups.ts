// The options `--admins`, `--operators` and `--viewers` of single sign-on and the LDAP login.

import type { Role, RoleGroups } from '../../model/settings/access.ts';
import { readGroups } from '../../model/settings/sign-in-lists.ts';
import { printable } from '../../model/text/printable.ts';
import { isInteractive } from '../shell/confirm.ts';
import { UsageError } from '../shell/failure.ts';
import type { Io } from '../shell/io.ts';
import { defined } from '../shell/settings.ts';

export const groupsNote = `Separate groups by spaces or commas. An LDAP name such as CN=ops,DC=example is one group. Put any other name with a comma in double quotes: '"Sales, EMEA"'.`;

/** A person must say what an unclear entry means. A program goes on, with a warning. */
export function roleGroupsOf(
  io: Io,
  options: Partial<Record<`${Role}s`, string[]>>,
  present: RoleGroups | undefined,
): Partial<RoleGroups> {
  function read(entries?: string[]): string[] | undefined {
    if (entries === undefined) return undefined;
    const { names, unclear } = readGroups(entries, Object.values(present ?? {}).flat());
    for (const entry of unclear.map(printable)) {
      const hint = `Give several groups as separate arguments, or one group as '"${entry}"'.`;
      if (isInteractive(io)) throw new UsageError(`"${entry}" can be one group or several.`, hint);
      io.err(`Warning: "${entry}" is taken as one group. ${hint}\n`);
    }
    return names;
  }
  const { admins, operators, viewers } = options;
  return defined({ admin: read(admins), operator: read(operators), viewer: read(viewers) });
}

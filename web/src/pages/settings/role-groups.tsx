// The groups that have each role, in the forms of single sign-on and the LDAP login.

import type { Role, RoleGroups } from '../../../../src/model/settings/access.ts';
import { groupEntry, readGroups } from '../../../../src/model/settings/sign-in-lists.ts';
import { type Bound, TextAreaField } from '../../components/fields.tsx';

type GroupLines = Record<Role, string>;

export function groupLines(groups: RoleGroups | undefined): GroupLines {
  const lines = (role: Role): string => groups?.[role].map(groupEntry).join('\n') ?? '';
  return { admin: lines('admin'), operator: lines('operator'), viewer: lines('viewer') };
}

export function roleGroupsIn(form: GroupLines, present: RoleGroups | undefined): RoleGroups {
  function read(text: string): string[] {
    const lines = text.split('\n').map((line) => line.trim());
    const { names, unclear } = readGroups(lines, Object.values(present ?? {}).flat());
    if (unclear.length === 0) return names;
    throw new Error(
      `"${unclear[0]}" can be one group or several. Put each group on its own line, and a name with a comma in double quotes.`,
    );
  }
  return { admin: read(form.admin), operator: read(form.operator), viewer: read(form.viewer) };
}

export function RoleGroupFields({ bind }: { bind: (role: Role) => Bound<string> }) {
  return (
    <>
      <TextAreaField label="Groups of admins" hint="One on each line." {...bind('admin')} />
      <TextAreaField label="Groups of operators" {...bind('operator')} />
      <TextAreaField label="Groups of viewers" {...bind('viewer')} />
    </>
  );
}

// The roles that users and tokens have in projects. They are looked up at each use.

import type { StoredToken } from '../../model/settings/access.ts';
import { type Membership, projectRoles } from '../../model/settings/projects.ts';
import type { ClusterSettings } from '../../model/settings/settings.ts';
import { groupMatcher } from '../../model/settings/sign-in.ts';
import type { User } from './users.ts';

/** Of several grants in a project, the highest counts. A token only ever narrows what its user may do. */
export function membershipsOf(
  settings: ClusterSettings,
  user: User,
  token: Pick<StoredToken, 'role' | 'project'> = { role: null },
): Membership[] {
  const isMember = groupMatcher(user);
  const grants = [...settings.all('projectGrant').values()].filter(({ kind, subject }) =>
    kind === 'user' ? subject === user.id : kind === 'group' && isMember(subject),
  );
  const only = token.project;
  const isReadOnly = (only ?? token).role === 'viewer';
  return [...settings.all('project')].flatMap(([project, { id }]): Membership[] => {
    if (only !== undefined && only.id !== id) return [];
    const held = grants.filter((grant) => grant.project === id).map(({ role }) => role);
    if (only !== undefined && user.role === 'admin') held.push('operator');
    const role = projectRoles.findLast((one) => held.includes(one));
    return role === undefined ? [] : [{ project, role: isReadOnly ? 'viewer' : role }];
  });
}

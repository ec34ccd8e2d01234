// Words that the commands for users, tokens and remote access share.

import type { ApiTokenReply } from '../../schema/access/access.ts';

/** Such as "viewer, operator in shop". */
export function rolesText({
  role,
  projects = [],
}: Pick<ApiTokenReply, 'role'> & Partial<ApiTokenReply>): string {
  const own = projects.map((one) => `${one.role} in ${one.project}`);
  return (role === 'none' && own.length > 0 ? own : [role, ...own]).join(', ');
}

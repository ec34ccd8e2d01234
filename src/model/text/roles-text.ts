// The roles of a token or a login, in words.

interface Roles {
  readonly role: string;
  readonly projects?: readonly { readonly project: string; readonly role: string }[];
}

/** Such as "viewer, operator in shop". */
export function rolesText({ role, projects = [] }: Roles): string {
  const own = projects.map((one) => `${one.role} in ${one.project}`);
  return (role === 'none' && own.length > 0 ? own : [role, ...own]).join(', ');
}

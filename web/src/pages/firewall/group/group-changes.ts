// Changes a firewall group only if it still is as the user saw it, and says which VMs lack the change.

import { requestOf } from '../../../../../src/api/routes/call.ts';
import { namesText } from '../../../../../src/model/text/names-text.ts';
import type {
  FirewallGroupReply,
  FirewallGroupSaved,
} from '../../../../../src/schema/network/firewall.ts';
import { ApiError, call, ownChanges, send } from '../../../api/client.ts';
import { isMember, operatedProjects, refusal } from '../../../api/session.ts';
import { toastDone } from '../../../components/outcome.tsx';

export type Group = FirewallGroupReply;

export class GroupChanged extends Error {
  readonly fresh: Group;

  constructor(fresh: Group) {
    super('Someone else has changed this group, so nothing was saved. Check its rules again.');
    this.fresh = fresh;
  }
}

/** Why the user may not change the group; null if the user may. */
export function editRefusal({ project }: Pick<Group, 'project'>): string | null {
  if (project !== null && operatedProjects().includes(project)) return null;
  if (project !== null && isMember()) return 'Needs the operator role in the project.';
  return refusal({ role: 'operator' });
}

async function read(group: string) {
  const response = await send(requestOf('GET /v1/firewall-groups/:group', { group }));
  return { fresh: (await response.json()) as Group, etag: response.headers.get('etag') ?? '' };
}

const contentOf = ({ name, rules }: Group): string => JSON.stringify([name, rules]);

/** A page's copy of a group has no ETag. This takes that of a fresh reply with the same content. */
async function ifUnchanged(
  seen: Group,
  write: (options: { headers: Record<string, string> }) => Promise<FirewallGroupSaved>,
): Promise<FirewallGroupSaved> {
  const { fresh, etag } = await read(seen.id);
  if (contentOf(fresh) !== contentOf(seen)) {
    ownChanges.value++;
    throw new GroupChanged(fresh);
  }
  return write({ headers: { 'if-match': etag } }).catch(async (error: unknown) => {
    if (!(error instanceof ApiError) || error.status !== 412) throw error;
    throw new GroupChanged((await read(seen.id)).fresh);
  });
}

export function changeGroup(seen: Group, body: Partial<Pick<Group, 'name' | 'rules'>>) {
  return ifUnchanged(seen, (options) =>
    call('PATCH /v1/firewall-groups/:group', { group: seen.id, body }, options),
  );
}

export function removeGroup(seen: Group) {
  return ifUnchanged(seen, (options) =>
    call('DELETE /v1/firewall-groups/:group', { group: seen.id }, options),
  );
}

export function reportGroup(text: string, saved: Pick<FirewallGroupSaved, 'behind'>): void {
  const [first] = saved.behind;
  const names = namesText(saved.behind.map(({ name }) => name));
  const hint = first ? `It may not have reached ${names} yet: ${first.reason}.` : '';
  toastDone(text, saved, hint, first ? 'warning' : 'good');
}

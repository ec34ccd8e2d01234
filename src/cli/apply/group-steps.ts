// Compares the firewall groups of the files with the cluster's, and creates or changes them.

import type { ApiClient } from '../../api/client/client.ts';
import { HoldfastError } from '../../model/errors.ts';
import { sameJson } from '../../model/json.ts';
import type { FirewallGroupReply } from '../../schema/network/firewall.ts';
import type { VmRequestBody } from '../../schema/vm/vm-request.ts';
import { reachText } from '../firewall/firewall-text.ts';
import { describeError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { changeText } from '../tables/pending.ts';
import type { GroupSource } from './group-file.ts';

/** One group of the files. */
export interface GroupStep extends GroupSource {
  readonly action: 'create' | 'update' | 'none';
  readonly before: FirewallGroupReply | null;
  /** For an update: the entity tag of `before`. */
  readonly condition: { etag: string };
  readonly errors: unknown[];
  result: FirewallGroupReply | null;
}

export async function planGroupSteps(
  client: ApiClient,
  sources: readonly GroupSource[],
): Promise<GroupStep[]> {
  const all = sources.length === 0 ? [] : await client.call('GET /v1/firewall-groups');
  const steps: GroupStep[] = [];
  for (const source of sources) {
    const { name, rules } = source.group;
    const [found = null, namesake] = all.filter((one) => one.name === name);
    const project = source.group.project ?? found?.project ?? null;
    const isSame = !namesake && found?.project === project && sameJson(found.rules, rules);
    const action = found === null ? 'create' : isSame ? 'none' : 'update';
    const condition = { etag: '' };
    const before =
      action === 'update'
        ? await client.call('GET /v1/firewall-groups/:group', { group: name }, condition)
        : found;
    const group = { name, rules, ...(project && { project }) };
    steps.push({ ...source, group, action, before, condition, errors: [], result: null });
  }
  return steps;
}

/** For `catch`: names a refused group by its place in the files, instead of its key in the request for a plan. */
export function blamingGroup(sent: readonly GroupSource[]): (error: unknown) => never {
  return (error) => {
    const { details, todo } = describeError(error);
    if (details?.kind !== 'invalid-field' || details.path[0] !== 'firewallGroups') throw error;
    const source = sent[Number(details.path[1])];
    if (source === undefined) throw error;
    const text = `${source.location}: firewall group ${source.group.name}: ${details.problem}`;
    throw new HoldfastError('conflict', text, { hint: `Nothing was changed. ${todo}` });
  };
}

export async function carryOutGroup(session: Session, step: GroupStep): Promise<void> {
  const { io, json } = session;
  const { group, before, condition } = step;
  const saved =
    before === null
      ? await session.call('POST /v1/firewall-groups', { body: group })
      : await session.call(
          'PATCH /v1/firewall-groups/:group',
          { group: before.id, body: { rules: group.rules } },
          condition,
        );
  step.result = saved;
  const text = `${before === null ? 'Created' : 'Updated'} firewall group ${group.name}.`;
  if (!json) io.out(changeText(io, text, saved) + reachText(io, saved));
}

/** A VM must not get other rules than its files give it. */
export function assertGroupsApplied(
  { nics = [] }: VmRequestBody,
  groups: readonly GroupStep[],
): void {
  const names = nics.flatMap(({ firewall }) => firewall?.groups ?? []);
  const failed = groups.find(
    ({ group, errors }) => errors.length > 0 && names.includes(group.name),
  );
  if (failed === undefined) return;
  const text = `It was skipped, because firewall group ${failed.group.name} has failed`;
  throw new HoldfastError('conflict', text, { hint: '' });
}

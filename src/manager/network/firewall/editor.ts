// Checks an edit of a firewall group, and writes it to the cluster settings.

import { HoldfastError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import { vmSubject } from '../../../model/facts/subject.ts';
import type { FirewallRule } from '../../../model/network/firewall.ts';
import { firewallLimits, type StoredGroup } from '../../../model/network/firewall-group.ts';
import { assertRoom } from '../../../model/settings/editor.ts';
import { unknownProject } from '../../../model/settings/projects.ts';
import type { SetSetting, SettingWrite } from '../../../model/settings/settings.ts';
import { entityTag } from '../../../model/vm/entity-tag.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import type { HostContext } from '../../context/host.ts';
import { refused, within } from '../../refused.ts';
import { assertSmall, follows, isGroupId, usedGroups } from './group-copies.ts';
import { checkedRule, checkedRules } from './rules.ts';

export type GroupChange = {
  readonly name?: string;
  readonly rules?: readonly FirewallRule[];
  readonly addRule?: { readonly rule: FirewallRule; readonly position?: number };
  readonly removeRule?: number;
};

export type GroupEdit = {
  readonly id: string;
  /** The group must have one of these entity tags. */
  readonly ifMatch?: readonly string[];
} & (
  | { readonly kind: 'create'; readonly group: StoredGroup }
  | { readonly kind: 'change'; readonly change: GroupChange }
  | { readonly kind: 'remove' }
);

export type EditResult = SettingWrite & {
  /** What was written or removed. */
  readonly group: StoredGroup;
  /** What a change has replaced. */
  readonly before?: StoredGroup;
};

type Editing = HostContext & { readonly set: SetSetting };

export function groupEntityTag(id: string, { name, rules }: Omit<StoredGroup, 'project'>): string {
  return entityTag([id, name, rules]);
}

export function unknownGroup(name: string): HoldfastError {
  return new HoldfastError('unknown-firewall-group', `There is no firewall group ${name}`);
}

/** The VMs whose cards have any group. */
export function vmsWithGroups({ storage }: Pick<HostContext, 'storage'>): VmView[] {
  return storage.vms().filter(({ spec }) => spec.nics && usedGroups(spec).length > 0);
}

export async function editGroup(context: Editing, edit: GroupEdit): Promise<EditResult> {
  const { settings, storage } = context;
  await storage.caughtUp();
  if (edit.kind === 'create') return create(context, edit.id, edit.group);
  const group = settings.get('firewallGroup', edit.id);
  if (group === null) throw unknownGroup(edit.id);
  if (edit.ifMatch?.includes(groupEntityTag(edit.id, group)) === false) {
    const text = `Firewall group ${group.name} has changed since it was read`;
    throw new HoldfastError('precondition-failed', text);
  }
  return edit.kind === 'remove'
    ? remove(context, edit.id, group)
    : update(context, edit.id, group, edit.change);
}

/** `all` are the groups that exist by then. */
export function assertCreatable(
  context: HostContext,
  wanted: StoredGroup,
  all: readonly StoredGroup[],
): void {
  const { settings } = context;
  const { project } = wanted;
  if (project !== undefined && settings.get('project', project) === null)
    throw unknownProject(project);
  assertNameFree(context, wanted.name);
  assertRoom(all.length, firewallLimits.groups, 'firewall groups');
  if (project !== undefined) {
    const own = all.filter((one) => one.project === project);
    assertRoom(own.length, firewallLimits.groupsPerProject, 'firewall groups', 'A project');
  }
}

async function create(context: Editing, id: string, wanted: StoredGroup): Promise<EditResult> {
  assertCreatable(context, wanted, [...context.settings.all('firewallGroup').values()]);
  const group = { ...wanted, rules: checkedRules('rules', wanted.rules) };
  return { group, ...(await context.set('firewallGroup', group, id)) };
}

async function update(
  context: Editing,
  id: string,
  before: StoredGroup,
  change: GroupChange,
): Promise<EditResult> {
  const { name = before.name } = change;
  if (name !== before.name) assertNameFree(context, name);
  const group = { ...before, name, rules: checkedRules('rules', changedRules(before, change)) };
  // A copy is ahead of the settings if they were put back from an older file.
  let above = 0;
  for (const { name: vm, spec } of usersOf(context, id)) {
    const copy = spec.firewallGroups?.[id];
    if (copy === undefined) continue;
    above = Math.max(above, copy.version[0]);
    // One team's VM must not block a change of a group that all share.
    const isShared = group.project === undefined && spec.project !== undefined;
    if (!isShared && JSON.stringify(group.rules).length > JSON.stringify(copy.rules).length)
      assertSmall(
        { ...spec.firewallGroups, [id]: { ...copy, rules: group.rules } },
        'rules',
        `VM ${vm}`,
      );
  }
  const written = await context.set('firewallGroup', group, id, above);
  return { group, before, ...written };
}

async function remove(context: Editing, id: string, group: StoredGroup): Promise<EditResult> {
  const users = usersOf(context, id);
  const [first] = users;
  if (first !== undefined) {
    const others = users.length > 1 ? ` and ${users.length - 1} more` : '';
    const text = `Firewall group ${group.name} is attached to VM ${first.name}${others}`;
    const show = action('GET /v1/firewall-groups/:group', { group: group.name });
    throw new HoldfastError('conflict', text, {
      hint: advise`Detach it first. ${show} lists its VMs.`,
      subjects: [vmSubject(first)],
    });
  }
  return { group, ...(await context.set('firewallGroup', null, id)) };
}

function usersOf(context: HostContext, id: string): VmView[] {
  return vmsWithGroups(context).filter(
    ({ spec }) => usedGroups(spec).includes(id) && follows(id, spec, context.settings),
  );
}

/** A name that is another group's id would catch the requests for that group. */
function assertNameFree(context: HostContext, name: string): void {
  if (isGroupId(name)) throw refused('name', 'it must not look like an id');
  if (name === 'none') throw refused('name', '`firewall=none` means that a card has no firewall');
  const groups = [...context.settings.all('firewallGroup').values()];
  if (groups.every((one) => one.name !== name)) return;
  throw new HoldfastError('name-in-use', `There is a firewall group named ${name} already`, {
    subjects: [],
  });
}

function changedRules({ rules: before }: StoredGroup, change: GroupChange): StoredGroup['rules'] {
  const { rules, addRule, removeRule } = change;
  if ([rules, addRule, removeRule].filter((one) => one !== undefined).length > 1)
    throw new HoldfastError('bad-request', 'Give only one of rules, addRule and removeRule');
  if (removeRule !== undefined) {
    if (removeRule > before.length)
      throw refused('removeRule', `the group has no rule ${removeRule}`);
    return before.toSpliced(removeRule - 1, 1);
  }
  if (addRule === undefined) return rules ?? before;
  const { rule, position = before.length + 1 } = addRule;
  within('addRule.position', position, 1, before.length + 1);
  return before.toSpliced(position - 1, 0, checkedRule('addRule.rule', rule));
}

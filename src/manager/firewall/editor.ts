// Writes firewall groups to the cluster settings. Of the hosts that reach each other, the first by name makes all edits,
// one at a time, so that none is based on a value that another is replacing.

import { HoldfastError } from '../../model/errors.ts';
import { action, advise } from '../../model/facts/action.ts';
import { vmSubject } from '../../model/facts/subject.ts';
import { firewallLimits, type StoredGroup } from '../../model/network/firewall-group.ts';
import { Mutex } from '../../model/primitives/mutex.ts';
import { unknownProject } from '../../model/settings/projects.ts';
import { entityTag } from '../../model/vm/entity-tag.ts';
import { AnyNetwork } from '../../peer/any-network.ts';
import type { VmView } from '../../storage/api/storage.ts';
import type { HostContext } from '../context/host.ts';
import { refused, within } from '../refused.ts';
import { assertSmall, follows, isGroupId, usedGroups } from './copies.ts';
import type { EditResult, FirewallMessages, GroupChange, GroupEdit } from './messages.ts';
import { checkedRule, checkedRules } from './rules.ts';

const editTimeoutMs = 30_000;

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

export class GroupEditor {
  readonly #context: HostContext;
  readonly #network: AnyNetwork<FirewallMessages>;
  readonly #edits = new Mutex();

  constructor(context: HostContext) {
    this.#context = context;
    this.#network = new AnyNetwork(context.peers);
    this.#network.serve('firewall.edit', (edit) => this.#editHere(edit));
  }

  async edit(edit: GroupEdit): Promise<EditResult> {
    const { self, members, upgrade, settings } = this.#context;
    upgrade.require('firewall');
    const [host = self] = members()
      .filter((one) => one === self || this.#network.reaches(one))
      .sort();
    const peer = this.#network.peers.find((one) => one.isConnected(host));
    if (host === self || peer === undefined) return this.#editHere(edit);
    const result = await peer.ask(host, 'firewall.edit', edit, editTimeoutMs);
    if (!result.durableOn.includes(self)) await settings.catchUp();
    return result;
  }

  #editHere(edit: GroupEdit): Promise<EditResult> {
    const { settings, storage } = this.#context;
    return this.#edits.run(async () => {
      await Promise.all([settings.catchUp(), storage.caughtUp()]);
      if (edit.kind === 'create') return this.#create(edit.id, edit.group);
      const group = settings.get('firewallGroup', edit.id);
      if (group === null) throw unknownGroup(edit.id);
      if (edit.ifMatch?.includes(groupEntityTag(edit.id, group)) === false) {
        const text = `Firewall group ${group.name} has changed since it was read`;
        throw new HoldfastError('precondition-failed', text);
      }
      return edit.kind === 'remove'
        ? this.#remove(edit.id, group)
        : this.#change(edit.id, group, edit.change);
    });
  }

  async #create(id: string, wanted: StoredGroup): Promise<EditResult> {
    const { settings } = this.#context;
    const { project } = wanted;
    const all = [...settings.all('firewallGroup').values()];
    if (project !== undefined && settings.get('project', project) === null)
      throw unknownProject(project);
    this.#assertNameFree(wanted.name);
    assertRoom(all.length, firewallLimits.groups, 'A cluster');
    if (project !== undefined) {
      const own = all.filter((one) => one.project === project);
      assertRoom(own.length, firewallLimits.groupsPerProject, 'A project');
    }
    const group = { ...wanted, rules: checkedRules('rules', wanted.rules) };
    return { group, ...(await settings.set('firewallGroup', group, id)) };
  }

  async #change(id: string, before: StoredGroup, change: GroupChange): Promise<EditResult> {
    const { name = before.name } = change;
    if (name !== before.name) this.#assertNameFree(name);
    const group = { ...before, name, rules: checkedRules('rules', changedRules(before, change)) };
    // A copy is ahead of the settings if they were put back from an older file.
    let above = 0;
    for (const { name: vm, spec } of this.#users(id)) {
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
    const written = await this.#context.settings.set('firewallGroup', group, id, above);
    return { group, before, ...written };
  }

  async #remove(id: string, group: StoredGroup): Promise<EditResult> {
    const users = this.#users(id);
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
    return { group, ...(await this.#context.settings.set('firewallGroup', null, id)) };
  }

  #users(id: string): VmView[] {
    return vmsWithGroups(this.#context).filter(
      ({ spec }) => usedGroups(spec).includes(id) && follows(id, spec, this.#context.settings),
    );
  }

  /** A name that is another group's id would catch the requests for that group. */
  #assertNameFree(name: string): void {
    if (isGroupId(name)) throw refused('name', 'it must not look like an id');
    if (name === 'none') throw refused('name', '`firewall=none` means that a card has no firewall');
    const groups = [...this.#context.settings.all('firewallGroup').values()];
    if (groups.every((one) => one.name !== name)) return;
    throw new HoldfastError('name-in-use', `There is a firewall group named ${name} already`, {
      subjects: [],
    });
  }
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

function assertRoom(count: number, max: number, owner: string): void {
  if (count < max) return;
  throw new HoldfastError('no-capacity', `${owner} has at most ${max} firewall groups`, {
    hint: 'Remove one first.',
    subjects: [],
  });
}

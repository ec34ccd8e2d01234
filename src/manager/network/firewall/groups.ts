// Firewall groups as users see them: with their VMs and counters, and the orphans that only VMs have.

import { HoldfastError } from '../../../model/errors.ts';
import { advise, option } from '../../../model/facts/action.ts';
import type { HostId, VmId } from '../../../model/ids.ts';
import { counterOf } from '../../../model/network/firewall.ts';
import { mayUse, type StoredGroup } from '../../../model/network/firewall-group.ts';
import { ruleText } from '../../../model/network/rule-text.ts';
import { append } from '../../../model/primitives/multimap.ts';
import { counted } from '../../../model/text/counted.ts';
import { namesText } from '../../../model/text/names-text.ts';
import { isBridged } from '../../../model/vm/nic.ts';
import type { VmSpec } from '../../../model/vm/vm.ts';
import { AnyNetwork } from '../../../peer/any-network.ts';
import type {
  FirewallCountersReply,
  FirewallGroupReply,
  FirewallGroupRequest,
  FirewallGroupSaved,
  FirewallOrphanReply,
} from '../../../schema/network/firewall.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import type { VmContext } from '../../services/vm/context.ts';
import { CopyUpdater } from './copy-updater.ts';
import {
  type EditResult,
  editGroup,
  type GroupChange,
  type GroupEdit,
  unknownGroup,
  vmsWithGroups,
} from './editor.ts';
import {
  follows,
  newerCopy,
  ownCopy,
  severalGroups,
  usedGroups,
  withGroupCopies,
} from './group-copies.ts';
import type { FirewallMessages } from './messages.ts';

type Context = VmContext & { readonly groupCopies: CopyUpdater };

/** For each of two networks. A client gives up on a question after 5 s. */
const askTimeoutMs = 2000;

type Condition = { readonly ifMatch?: readonly string[] };
type Adoption = { readonly group?: string; readonly replace?: boolean };
type Found = StoredGroup & { readonly id: string };

export class FirewallGroups {
  readonly #context: Context;
  readonly #network: AnyNetwork<FirewallMessages>;

  constructor(context: Context) {
    this.#context = context;
    this.#network = new AnyNetwork(context.peers);
    this.#network.serve('firewall.counts', async (counters) => {
      const all = (await context.guests.ruleCounts?.()) ?? {};
      return Object.fromEntries(counters.flatMap((one) => (all[one] ? [[one, all[one]]] : [])));
    });
    this.#network.serve('firewall.check', (vms) =>
      Promise.all(vms.map((vm) => context.runner.checkPortRules(vm))),
    );
  }

  /** Looks only among the groups that `isVisible`, so that the others cannot change the answer. */
  find(nameOrId: string, isVisible = (_: StoredGroup): boolean => true): Found {
    const [found, other] = this.#all().filter(
      (one) => (one.id === nameOrId || one.name === nameOrId) && isVisible(one),
    );
    if (found === undefined) throw unknownGroup(nameOrId);
    if (other !== undefined) throw severalGroups(nameOrId);
    return found;
  }

  list(): FirewallGroupReply[] {
    const holders = this.#holders();
    return this.#all().map((group) => this.#shown(group, holders));
  }

  show(nameOrId: string): FirewallGroupReply {
    return this.#shown(this.find(nameOrId));
  }

  async create({ name, project, rules = [] }: FirewallGroupRequest): Promise<FirewallGroupSaved> {
    const id = this.#context.random.id();
    const group = { name, ...(project && { project }), rules };
    const result = await this.#edit({ kind: 'create', id, group });
    this.#emit(
      'firewall.groupSet',
      id,
      result,
      `was created with ${counted(rules.length, 'rule')}`,
    );
    return this.#saved(id, result);
  }

  async change(nameOrId: string, change: GroupChange, condition: Condition = {}) {
    const { id } = this.find(nameOrId);
    const result = await this.#edit({ kind: 'change', id, change, ...condition });
    this.#emit('firewall.groupSet', id, result, `was changed: ${differenceText(result)}`);
    await this.#context.storage.caughtUp();
    const behind = await this.#context.groupCopies.update(this.#users(id));
    return { ...this.#saved(id, result), behind };
  }

  async remove(nameOrId: string, condition: Condition = {}): Promise<FirewallGroupSaved> {
    const { id } = this.find(nameOrId);
    const result = await this.#edit({ kind: 'remove', id, ...condition });
    this.#emit('firewall.groupRemoved', id, result, 'was removed');
    return this.#saved(id, result);
  }

  /** Like `show`, and asks the hosts of the running VMs whether they have loaded the rules. */
  async inspect(nameOrId: string): Promise<FirewallGroupReply> {
    const group = this.show(nameOrId);
    const byHost = new Map<HostId, VmId[]>();
    for (const view of this.#users(group.id)) {
      const host = this.#context.views.running(view)?.host;
      if (host !== undefined) append(byHost, host, view.vm);
    }
    const found = new Map<string, Partial<FirewallGroupReply['vms'][number]>>();
    const asking = [...byHost].map(async ([host, vms]) => {
      const answers = await this.#network
        .ask(host, 'firewall.check', vms, askTimeoutMs)
        .catch(() => null);
      for (const [at, vm] of vms.entries()) {
        const [reason] = answers?.[at] ?? [];
        if (answers === null) found.set(vm, { guest: 'unknown' });
        else if (reason !== undefined) found.set(vm, { loadFailure: { host, reason } });
      }
    });
    await Promise.all(asking);
    return { ...group, vms: group.vms.map((one) => ({ ...one, ...found.get(one.vm) })) };
  }

  async counters(nameOrId: string): Promise<FirewallCountersReply> {
    const { members, isWitness } = this.#context;
    const { id, rules } = this.find(nameOrId);
    const counters = rules.map((rule) => counterOf(id, rule));
    const hosts = members().filter((host) => !isWitness(host));
    const answers = await Promise.all(
      hosts.map((host) =>
        this.#network.ask(host, 'firewall.counts', counters, askTimeoutMs).catch(() => null),
      ),
    );
    // Equal rules share a counter, and only the first of them ever matches.
    const sum = (counter: string, at: number, unit: 'packets' | 'bytes'): number =>
      counters.indexOf(counter) < at
        ? 0
        : answers.reduce((total, counts) => total + (counts?.[counter]?.[unit] ?? 0), 0);
    return {
      rules: rules.map((rule, at) => {
        const counter = counters[at] ?? '';
        return { ...rule, packets: sum(counter, at, 'packets'), bytes: sum(counter, at, 'bytes') };
      }),
      silentHosts: hosts.filter((_, at) => answers[at] === null).sort(),
    };
  }

  /** The VMs whose packets the group's counters may include, also as orphans. */
  countedVms(id: string): VmView[] {
    return this.#holders().get(id) ?? [];
  }

  orphans(views = vmsWithGroups(this.#context)): FirewallOrphanReply[] {
    return views.flatMap(({ vm, name, spec }) =>
      usedGroups(spec)
        .filter((id) => !follows(id, spec, this.#context.settings))
        .map((id) => {
          const { name: group, rules } = ownCopy(id, spec);
          return {
            vm,
            name,
            project: spec.project ?? null,
            id,
            group,
            cards: cardsWith(spec, id),
            rules,
          };
        }),
    );
  }

  /** Replaces a VM's orphan with a group of the cluster, on all its cards and in one step. */
  async adopt(
    nameOrId: string,
    orphanName: string,
    wanted: Adoption = {},
    seesProject = (_: string): boolean => true,
  ) {
    const { storage, settings, views, emit } = this.#context;
    await Promise.all([settings.catchUp(), storage.caughtUp()]);
    const view = views.find(nameOrId);
    const orphan = this.orphans([view]).find(({ id, group }) => [id, group].includes(orphanName));
    if (orphan === undefined) {
      const text = `VM ${view.name} has no orphaned firewall group ${orphanName}`;
      throw new HoldfastError('unknown-firewall-group', text);
    }
    const { group: name = orphan.group, replace = false } = wanted;
    const named = this.#all().filter((one) => [one.id, one.name].includes(name));
    const isUsable = (one: StoredGroup): boolean => mayUse(one, view.spec.project);
    const owner = named.some(isUsable) ? undefined : named[0]?.project;
    if (owner !== undefined && seesProject(owner)) {
      const text = `Firewall group ${name} belongs to project ${owner}, and VM ${view.name} does not`;
      const hint = 'Create a group of another name, and give that as `group`.';
      throw new HoldfastError('conflict', text, { hint });
    }
    const group = this.find(name, isUsable);
    if (!replace && JSON.stringify(group.rules) !== JSON.stringify(orphan.rules)) {
      const text = `The cluster's firewall group ${group.name} has other rules than VM ${view.name}`;
      const hint = advise`Compare them. With ${option('replace', '`--replace`')}, the VM gets the cluster's rules.`;
      throw new HoldfastError('conflict', text, { hint });
    }
    await storage.changeSpec(view.vm, (spec) =>
      withGroupCopies(withReplacedGroup(spec, orphan.id, group.id), settings),
    );
    emit('vm.changed', `VM ${view.name} now follows firewall group ${group.name}`, view);
    const behind = await this.#context.groupCopies.update([view]);
    return { ...this.show(group.id), behind };
  }

  #all(): Found[] {
    return [...this.#context.settings.all('firewallGroup')]
      .map(([id, group]) => ({ id, ...group }))
      .sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  /** By the id of a group. */
  #holders(): Map<string, VmView[]> {
    const holders = new Map<string, VmView[]>();
    for (const view of vmsWithGroups(this.#context))
      for (const id of usedGroups(view.spec)) append(holders, id, view);
    return holders;
  }

  #users(id: string, holders = this.#holders()): VmView[] {
    return (holders.get(id) ?? []).filter(({ spec }) => follows(id, spec, this.#context.settings));
  }

  #shown({ id, name, project, rules }: Found, holders = this.#holders()): FirewallGroupReply {
    const vms = this.#users(id, holders).map((view) => {
      const { vm, name, spec } = view;
      const isCurrent = newerCopy(id, spec, this.#context.settings) === null;
      return { vm, name, cards: cardsWith(spec, id), isCurrent, guest: this.#guestOf(view) };
    });
    vms.sort((a, b) => (a.name < b.name ? -1 : 1));
    return { id, name, project: project ?? null, rules, vms };
  }

  #guestOf(view: VmView): FirewallGroupReply['vms'][number]['guest'] {
    const { self, views } = this.#context;
    const place = views.running(view);
    const host = place?.host ?? (view.lock.use === undefined ? view.lock.holder : null);
    if (host !== null && host !== self && !this.#network.reaches(host)) return 'unknown';
    return place === null ? 'none' : 'running';
  }

  #saved(id: string, { group, durableOn, pendingOn }: EditResult): FirewallGroupSaved {
    return { ...this.#shown({ id, ...group }), durableOn, pendingOn, behind: [] };
  }

  #emit(
    type: 'firewall.groupSet' | 'firewall.groupRemoved',
    id: string,
    { group: { name } }: EditResult,
    what: string,
  ): void {
    this.#context.emit(type, `Firewall group ${name} ${what}`, undefined, { group: name, id }, []);
  }

  #edit(edit: GroupEdit): Promise<EditResult> {
    const context = this.#context;
    return context.settings.edit((set) => editGroup({ ...context, set }, edit));
  }
}

/** For the event. Comments are left out, and a long list is cut. */
function differenceText({ group, before = group }: EditResult): string {
  const [was = [], is = []] = [before, group].map(({ rules }) =>
    rules.map(({ comment: _, ...rule }) => ruleText(rule)),
  );
  const quoted = (rules: string[]): string =>
    namesText(
      rules.map((rule) => `"${rule.length > 100 ? `${rule.slice(0, 100)}...` : rule}"`),
      3,
    );
  const added = is.filter((rule) => !was.includes(rule));
  const removed = was.filter((rule) => !is.includes(rule));
  const parts = [
    ...(before.name === group.name ? [] : [`renamed from ${before.name}`]),
    ...(added.length === 0 ? [] : [`added ${quoted(added)}`]),
    ...(removed.length === 0 ? [] : [`removed ${quoted(removed)}`]),
  ];
  return parts.join('; ') || 'at most the order, repetitions or comments of its rules';
}

function cardsWith({ nics = [] }: VmSpec, id: string): string[] {
  return nics.flatMap((nic) =>
    isBridged(nic) && nic.firewall?.groups.includes(id) ? nic.name : [],
  );
}

function withReplacedGroup(spec: VmSpec, from: string, to: string): VmSpec {
  const nics = spec.nics?.map((nic) => {
    if (!isBridged(nic) || nic.firewall === undefined) return nic;
    const groups = [...new Set(nic.firewall.groups.map((id) => (id === from ? to : id)))];
    return { ...nic, firewall: { ...nic.firewall, groups } };
  });
  return nics === undefined ? spec : { ...spec, nics };
}

// What users ask of standby VMs: to add, show, change, update and remove them.

import type { LabelledBackup } from '../../../model/backup/backup.ts';
import { asHoldfastError, HoldfastError, reworded } from '../../../model/errors.ts';
import { advise } from '../../../model/facts/action.ts';
import type { VmId } from '../../../model/ids.ts';
import { Control } from '../../../model/operations/control.ts';
import {
  assertNoStandby,
  originOf,
  type StandbyTag,
  settingsOf,
  standbyDefaults,
  standbyOf,
} from '../../../model/standby/standby.ts';
import { builtInStorage } from '../../../model/storage/storage.ts';
import type {
  StandbyChange,
  StandbyReply,
  StandbyRequest,
  StandbysAdded,
  StandbyTagReply,
} from '../../../schema/standby/standbys.ts';
import type { Task } from '../../../schema/tasks.ts';
import type { Storage, VmView } from '../../../storage/api/storage.ts';
import { assertPoolMapping } from '../../cluster/pools/supply.ts';
import { byName } from '../../name-order.ts';
import { refused } from '../../refused.ts';
import { standbyInfo, standbyViews } from '../../services/records/standbys.ts';
import { repositoryNamed } from '../../services/repositories/resolving.ts';
import { removeVm } from '../../vms/life-cycle/removal.ts';
import { responsibility } from '../backup/schedules/duty.ts';
import { backupNamed, backupsTagged, createStandby } from './follow/first-copy.ts';
import { Follower } from './follow/follower.ts';
import { followedTags, publishGaps, untendedVms } from './follow/gaps.ts';
import type { StandbyContext } from './follow/plan.ts';

export class StandbyVms {
  readonly #context: StandbyContext;
  readonly #follower: Follower;

  constructor(context: StandbyContext) {
    this.#context = context;
    this.#follower = new Follower(context);
  }

  list(): StandbyReply[] {
    return standbyViews(this.#context)
      .map((view) => standbyInfo(this.#context, view))
      .sort(byName);
  }

  /** Those for which this host is on duty. */
  own(): StandbyReply[] {
    return standbyViews(this.#context)
      .filter(responsibility(this.#context))
      .map((view) => standbyInfo(this.#context, view));
  }

  async show(nameOrId: string): Promise<StandbyReply> {
    return standbyInfo(this.#context, await this.#find(nameOrId));
  }

  async add(request: StandbyRequest, user: string | null): Promise<Task<StandbysAdded>> {
    const context = this.#context;
    const { storage, tasks } = context;
    const { vm, tag, name, cluster } = request;
    if ((vm === undefined) === (tag === undefined))
      throw refused('vm', 'expected either a VM or a tag');
    if (tag !== undefined && name !== undefined)
      throw refused('name', 'only a single VM can be given a name');
    await this.#check(request);
    await storage.caughtUp();
    const wanted = { ...standbyDefaults, ...request };
    context.listings.forget(wanted.repository);
    const listing = await context.listings.read({ path: wanted.repository });
    const spec = { kind: 'standby.add', user };
    if (tag === undefined) {
      const backup = backupNamed(context, listing, request);
      const about = { vm: null, name: name ?? backup.vmName };
      return tasks.begin(
        { ...spec, title: `Add standby VM ${about.name}`, vm: about },
        async ({ control }) => ({
          added: [await createStandby(context, backup, wanted, control)],
        }),
      );
    }
    if (context.settings.get('standbyTag', tag) !== null) {
      const hint = `Change its settings with \`holdfast standby set --tag ${tag}\`.`;
      throw new HoldfastError('name-in-use', `The tag ${tag} is followed already`, { hint });
    }
    const rule = { ...settingsOf(wanted), ...(cluster && { cluster }), except: [] };
    const backups = backupsTagged(context, untendedVms(context, listing, tag, rule));
    const title = `Add standby VMs for the tag ${tag}`;
    return tasks.begin({ ...spec, title }, ({ control }) =>
      this.#addAll(backups, tag, rule, control),
    );
  }

  /** The tag is saved last, so that the host on duty does not copy the same VMs, and a failed request can be repeated. */
  async #addAll(
    backups: readonly LabelledBackup[],
    tag: string,
    rule: StandbyTag,
    control: Control,
  ): Promise<StandbysAdded> {
    const added: StandbysAdded['added'][number][] = [];
    const failures: { readonly name: string; readonly error: HoldfastError }[] = [];
    for (const backup of backups) {
      await createStandby(this.#context, backup, rule, control).then(
        (one) => added.push(one),
        (error: unknown) => failures.push({ name: backup.vmName, error: asHoldfastError(error) }),
      );
      control.assertWanted();
    }
    const [first] = failures;
    if (first !== undefined) {
      const { name, error } = first;
      const text = `Added ${added.length} of ${backups.length} standby VMs, and the tag is not followed yet.`;
      const hint = advise`${error.hint ? error : 'Remove the cause.'} Then add the tag again.`;
      throw reworded(error, (why) => `${text} ${name}: ${why}`, hint);
    }
    await this.#context.settings.change('standbyTag', () => rule, tag);
    return { added };
  }

  async set(nameOrId: string, change: StandbyChange): Promise<StandbyReply> {
    const { vm } = await this.#find(nameOrId);
    await this.#check(change);
    await this.#context.storage.changeSpec(vm, (spec) => ({
      ...spec,
      standby: { ...standbyOf(spec), ...change },
    }));
    return this.show(vm);
  }

  /** Resolves when the VM has the newest backup, and rejects if that cannot be applied. */
  async catchUp(nameOrId: string, control = new Control()): Promise<void> {
    await this.#follower.catchUp((await this.#find(nameOrId)).vm, control);
  }

  /** `catchUp` as a task. */
  async update(nameOrId: string, user: string | null): Promise<Task<StandbyReply>> {
    const { tasks } = this.#context;
    const view = await this.#find(nameOrId);
    const title = `Update standby VM ${view.name}`;
    const spec = {
      kind: 'standby.update',
      title,
      vm: view,
      user,
      bytesVerb: 'compared',
      cancelRole: 'operator',
    } as const;
    return tasks.begin(spec, ({ control }) =>
      this.catchUp(view.vm, control).then(() => this.show(view.vm)),
    );
  }

  async remove(nameOrId: string): Promise<void> {
    const { settings } = this.#context;
    const { vm, name, spec } = await this.#find(nameOrId);
    if (standbyOf(spec).demoting !== undefined) {
      const text = `VM ${name} has data that no backup has, because its demotion is not complete`;
      const hint = `Complete it with \`holdfast standby demote ${name}\`, or call it off with \`holdfast standby promote ${name}\`.`;
      throw new HoldfastError('conflict', text, { hint });
    }
    await settings.edit(async (set) => {
      for (const [tag, rule] of settings.all('standbyTag')) {
        const except = [...new Set([...rule.except, originOf(vm, spec)])];
        if (spec.tags?.includes(tag)) await set('standbyTag', { ...rule, except }, tag);
      }
    });
    await removeVm(this.#context, vm);
  }

  tags(): StandbyTagReply[] {
    return followedTags(this.#context);
  }

  async setTag(tag: string, change: StandbyChange): Promise<StandbyTagReply> {
    await this.#check(change);
    const before = this.#rule(tag);
    for (const { vm, tags, repository } of this.list()) {
      if (tags.includes(tag) && repository === before.repository) await this.set(vm, change);
    }
    const changed = () => ({ ...this.#rule(tag), ...change });
    await this.#context.settings.change('standbyTag', changed, tag);
    return this.tags().find((one) => one.tag === tag) as StandbyTagReply;
  }

  async removeTag(tag: string): Promise<void> {
    this.#rule(tag);
    await this.#context.settings.change('standbyTag', () => null, tag);
    await publishGaps(this.#context, tag, []);
  }

  #rule(tag: string): StandbyTag {
    const rule = this.#context.settings.get('standbyTag', tag);
    if (rule !== null) return rule;
    const hint = '`holdfast standby list` shows the tags that are.';
    throw new HoldfastError('unknown-object', `The tag ${tag} is not followed`, { hint });
  }

  async #find(nameOrId: string): Promise<VmView> {
    const view = await this.#context.dispatcher.find(nameOrId);
    standbyOf(view.spec);
    return view;
  }

  async #check({
    repository,
    storage,
    policy,
    policies = {},
    vlans = {},
    bridges = {},
    pools = {},
  }: StandbyChange): Promise<void> {
    const context = this.#context;
    if (repository !== undefined) repositoryNamed(context.settings, repository);
    if (storage !== undefined && storage !== builtInStorage)
      context.runner.cephPools.access(storage);
    for (const name of [policy ?? [], ...Object.entries(policies)].flat())
      await context.policies.resolve('policy', name);
    if (Object.keys(vlans).some((vlan) => !/^(none|[1-9]\d{0,3})$/.test(vlan)))
      throw refused('vlans', 'expected VLAN ids or `none` as keys');
    if (Object.keys(bridges).some((bridge) => !/^[\w.-]{1,15}$/.test(bridge)))
      throw refused('bridges', 'expected names of bridges as keys');
    assertPoolMapping(context.settings, pools);
  }
}

/** Keeps users' requests away from standby VMs. An unknown VM passes. */
export function assertNotStandby(storage: Storage, nameOrId: string, verb: string): void {
  const named = storage.vmsNamed(nameOrId);
  const view =
    storage.vm(nameOrId as VmId) ?? named.find(({ name }) => name === nameOrId) ?? named[0];
  if (view !== undefined) assertNoStandby(view.spec, verb);
}

// Holds a project's VMs to its networks, storages, policies and quota, whoever asks. Only what a VM gains is checked, so
// a project that has been narrowed can still shrink.

import { HoldfastError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import { policyText } from '../../model/policy.ts';
import {
  allows,
  allowsNetwork,
  networkOf,
  notAllowed,
  quotaKinds,
  type StoredProject,
} from '../../model/settings/projects.ts';
import { withDisksNoted } from '../../model/snapshots/disk-history.ts';
import type { MoveDestination } from '../../model/storage/disk-move.ts';
import { builtInStorage } from '../../model/storage/storage.ts';
import { isScratch, separateLabels, type VmSpec } from '../../model/vm/vm.ts';
import type { VmView } from '../../storage/api/storage.ts';
import type { HostContext } from '../context/host.ts';
import { Quotas, quotaExceeded } from './quotas.ts';
import { countedDisks, totalOf, type Usage, usageBy, usageOf } from './usage.ts';

export interface Growth {
  /** Returns the definition as it will be. */
  readonly edit?: (spec: VmSpec) => VmSpec;
  /** What `edit` does not show. */
  readonly diskBytes?: number;
  /** The project that the VM moves to. */
  readonly project?: string | null | undefined;
}

const placeText = (place: MoveDestination): string =>
  'policy' in place ? policyText(place.policy) : 'storage' in place ? place.storage : '';

export class ProjectLimits {
  readonly #context: HostContext;
  readonly #quotas: Quotas;

  constructor(context: HostContext) {
    this.#context = context;
    this.#quotas = new Quotas(context);
  }

  /** Does the work that creates the VM, if its project allows that. */
  creating<Result>(spec: VmSpec, work: () => Promise<Result>): Promise<Result> {
    if (spec.project === undefined) return work();
    return this.#admit({ vm: null, spec, base: totalOf([]), usage: usageOf({ spec }) }, work);
  }

  /** Does the work that changes the VM, if its project allows that. */
  changing<Result>(vm: VmId, growth: Growth, work: () => Promise<Result>): Promise<Result> {
    const view = this.#context.storage.vm(vm);
    if (view === null || (growth.project ?? view.spec.project) === undefined) return work();
    const spec = growth.edit?.(withDisksNoted(view.spec)) ?? view.spec;
    const added = { cpus: 0, memoryBytes: 0, diskBytes: growth.diskBytes ?? 0 };
    const usage = totalOf([usageOf({ spec }), added]);
    if (spec.project === view.spec.project) {
      return this.#admit({ vm, spec, before: view.spec, base: usageOf(view), usage }, work);
    }
    this.#assertUnbound(vm, spec);
    return this.#admit({ vm, spec, base: totalOf([]), usage }, work);
  }

  /** Returns a check of new and changed definitions, in which the earlier ones count. It reserves nothing. */
  trial(): (spec: VmSpec, present?: VmView) => Promise<void> {
    const { settings, storage } = this.#context;
    const planned = new Map<string, { spec: VmSpec }>(storage.vms().map((view) => [view.vm, view]));
    return async (spec, present) => {
      const { project = '' } = spec;
      const stored = settings.get('project', project);
      const used = (): Usage =>
        totalOf([...planned.values()].filter((one) => one.spec.project === project).map(usageOf));
      const before = present?.spec.project === spec.project ? present : undefined;
      if (present && !before) this.#assertUnbound(present.vm, spec);
      if (stored !== null) {
        await this.#assertAllowed(stored, spec, before?.spec);
        const [total, base, usage] = [
          used(),
          before ? usageOf(before) : totalOf([]),
          usageOf({ spec }),
        ];
        for (const kind of quotaKinds.filter((one) => usage[one] > base[one])) {
          const amount = total[kind] + usage[kind] - base[kind];
          const limit = stored.quota[kind] ?? Infinity;
          if (amount > limit) throw quotaExceeded(project, kind, amount, limit);
        }
      }
      planned.set(present?.vm ?? spec.name, { spec });
    };
  }

  /** Rejects unless the VM's project may have a disk there. Only an admin can name a path. */
  async assertPlace({ project: name = '' }: VmSpec, place: MoveDestination): Promise<void> {
    const { settings, policies, runner } = this.#context;
    const project = settings.get('project', name);
    if (project === null || 'path' in place) return;
    const storage = 'storage' in place ? place.storage : builtInStorage;
    const isDefault = storage === (runner.cephPools.defaultStorage() ?? builtInStorage);
    // ISO images are always in the built-in store.
    if (!('media' in place) && !allows(project.storages, storage, isDefault)) {
      throw notAllowed(name, `the storage ${storage}`, project.storages);
    }
    if (!('policy' in place) || project.policies.includes('*')) return;
    const allowed = await Promise.all(
      project.policies.map((one) => policies.resolve('policy', one).then(policyText, () => null)),
    );
    if (allowed.includes(placeText(place))) return;
    throw notAllowed(name, `this storage policy (${placeText(place)})`, project.policies);
  }

  async #admit<Result>(
    {
      vm,
      spec,
      before,
      base,
      usage,
    }: { vm: VmId | null; spec: VmSpec; before?: VmSpec; base: Usage; usage: Usage },
    work: () => Promise<Result>,
  ): Promise<Result> {
    const { name, project = '' } = spec;
    const stored = this.#context.settings.get('project', project);
    if (stored === null) return work();
    await this.#assertAllowed(stored, spec, before);
    const gain = usageBy((kind) => Math.max(0, usage[kind] - base[kind]));
    return this.#quotas.holding(
      { project, vm, name, base, gain, isGranted: false },
      stored.quota,
      work,
    );
  }

  async #assertAllowed(stored: StoredProject, spec: VmSpec, before?: VmSpec): Promise<void> {
    assertNetworks(stored, spec, before);
    for (const disk of countedDisks(spec).filter((one): boolean => !isScratch(one))) {
      const isKept = before?.disks.some(
        (one) => one.name === disk.name && placeText(one) === placeText(disk),
      );
      if (isKept !== true) await this.assertPlace(spec, disk);
    }
  }

  /** Through a rule, the members of one project would steer a VM of another. */
  #assertUnbound(vm: VmId, moved: VmSpec): void {
    const isBound = (other: VmSpec): boolean =>
      [moved.after?.includes(other.name), other.after?.includes(moved.name)].includes(true) ||
      (moved.together !== undefined && moved.together === other.together) ||
      separateLabels(moved).some((label) => separateLabels(other).includes(label));
    const bound = this.#context.storage
      .vms()
      .find(
        (one) =>
          one.vm !== vm &&
          ![undefined, moved.project].includes(one.spec.project) &&
          isBound(one.spec),
      );
    const group = [moved.together ?? '', ...separateLabels(moved)].find((label) => {
      const [, owner = ''] = /^(.*?)\//.exec(label) ?? [];
      return owner !== moved.project && this.#context.settings.get('project', owner) !== null;
    });
    if (bound === undefined && group === undefined) return;
    const to = bound ? `VM ${bound.name} of project ${bound.spec.project}` : `the group ${group}`;
    throw new HoldfastError('rule-violation', `A rule binds VM ${moved.name} to ${to}`, {
      hint: 'Remove the rule first, with `holdfast vm set NAME --unset RULE`.',
    });
  }
}

function assertNetworks({ networks }: StoredProject, spec: VmSpec, before?: VmSpec): void {
  for (const nic of spec.nics ?? []) {
    const isKept = before?.nics?.some(
      (one) => one.name === nic.name && networkOf(one) === networkOf(nic),
    );
    if (isKept === true || allowsNetwork(networks, nic)) continue;
    throw notAllowed(spec.project ?? '', `the network ${networkOf(nic)}`, networks);
  }
}

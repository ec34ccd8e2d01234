// Holds a project's VMs to its networks, filter, addresses, storages, policies, pools and quota, whoever asks. Only what
// a VM gains is checked, so a project that has been narrowed can still shrink, and a failover or a repair is never refused.

import { HoldfastError } from '../../../model/errors.ts';
import { vmSubject } from '../../../model/facts/subject.ts';
import type { VmId } from '../../../model/ids.ts';
import { isPrivateBridge, isTestBridge, mayJoin } from '../../../model/network/private-networks.ts';
import { policyText, type StoragePolicy } from '../../../model/policy.ts';
import {
  allows,
  allowsNetwork,
  notAllowed,
  quotaExceeded,
  quotaKinds,
} from '../../../model/settings/projects.ts';
import type { MoveDestination } from '../../../model/storage/disk-move.ts';
import { builtInStorage } from '../../../model/storage/storage.ts';
import { isBridged, type Nic, networkOf } from '../../../model/vm/nic.ts';
import {
  type DiskSpec,
  isScratch,
  type ObjectDisk,
  separateLabels,
  type VmSpec,
} from '../../../model/vm/vm.ts';
import type { VmCheckReply } from '../../../schema/vm/plan.ts';
import type { ChangeCheck, SpecEditor, VmView } from '../../../storage/api/storage.ts';
import { assertCardsAllowed } from './card-rules.ts';
import { type LimitsContext, Quotas } from './quotas.ts';
import { assertScratchLimited, withPolicyLimits } from './scratch-limits.ts';
import { type Gain, gainOf, placeText, totalOf, type Usage, usageBy, usageOf } from './usage.ts';

export class ProjectLimits {
  readonly #context: LimitsContext;
  readonly #quotas: Quotas;
  /** The definitions that work on this host has reserved room for. */
  readonly #reserved = new Set<{ readonly vm: VmId; readonly spec: VmSpec }>();

  constructor(context: LimitsContext) {
    this.#context = context;
    this.#quotas = new Quotas(context);
  }

  /** Creates the VM, if its project allows that. `vm` is given for one that comes back from the recycle bin. */
  async creating<Result>(
    spec: VmSpec,
    create: () => Promise<Result>,
    vm: VmId | null = null,
  ): Promise<Result> {
    if (spec.project === undefined) return create();
    // Such a VM joins no other project, so the rules that bind it are those that somebody was allowed to make.
    const release = await this.#admit(vm, spec, { ...gainOf(spec, []), isNewcomer: false });
    return create().finally(release);
  }

  /** Writes the VM's definition, if its project allows that. `write` must call the check in the same step as the change,
   * so that it sees the present definition. The check refuses a gain; that is then admitted, and the write repeated. */
  async writing(
    vm: VmId,
    write: (check: ChangeCheck) => Promise<void>,
    admitted: readonly VmSpec[] = [],
  ): Promise<void> {
    try {
      await write((before, after) => {
        const gain = this.#gainOf(vm, before, after, admitted);
        if (gain?.isAny) throw new NotAdmitted(after, gain);
      });
    } catch (error) {
      if (!(error instanceof NotAdmitted)) throw error;
      const release = await this.#admit(vm, error.spec, error.gain);
      await this.writing(vm, write, [...admitted, error.spec]).finally(release);
    }
  }

  /** See `StorageLimits`. */
  async reserve(vm: VmId, edit: SpecEditor): Promise<() => void> {
    const before = this.#context.storage.vm(vm)?.spec;
    if (before?.project === undefined) return () => {};
    const reserved = { vm, spec: edit(before) };
    const gain = this.#gainOf(vm, before, reserved.spec, []);
    const release = gain && (await this.#admit(vm, reserved.spec, gain));
    this.#reserved.add(reserved);
    return () => {
      this.#reserved.delete(reserved);
      release?.();
    };
  }

  /** Returns a check of new and changed definitions, in which the earlier ones count. It reserves nothing. */
  trial(): (spec: VmSpec, present?: VmView) => Promise<Pick<VmCheckReply, 'gain'>> {
    const { settings, storage } = this.#context;
    /** By project: what its VMs count. Each is added up when the first definition needs it. */
    const totals = new Map<string, Usage>();
    const planned = new Map<string, { spec: VmSpec }>(storage.vms().map((view) => [view.vm, view]));
    const usedBy = (project: string): Usage =>
      totals.getOrInsertComputed(project, () =>
        totalOf([...planned.values()].filter(({ spec }) => spec.project === project).map(usageOf)),
      );
    function count(vm: { spec: VmSpec } | undefined, sign: 1 | -1): void {
      const total = totals.get(vm?.spec.project ?? '');
      if (vm?.spec.project === undefined || total === undefined) return;
      const usage = usageOf(vm);
      totals.set(
        vm.spec.project,
        usageBy((kind) => total[kind] + sign * usage[kind]),
      );
    }
    return async (spec, present) => {
      const { project = '' } = spec;
      const gain = gainOf(spec, present ? [present.spec] : [], guestOf(present));
      await this.#assertAllowed(present?.vm ?? null, spec, gain);
      const quota = settings.get('project', project)?.quota;
      for (const kind of quotaKinds.filter((one) => quota && gain.usage[one] > 0)) {
        const amount = usedBy(project)[kind] + gain.usage[kind];
        const limit = quota?.[kind] ?? Infinity;
        if (amount > limit) throw quotaExceeded(project, kind, amount, limit);
      }
      count(planned.get(present?.vm ?? spec.name), -1);
      count({ spec }, 1);
      planned.set(present?.vm ?? spec.name, { spec });
      return { gain: { project: spec.project ?? null, ...gain.usage } };
    };
  }

  /** Call it before addresses are compared with those of other VMs, of which a member must learn nothing outside the
   * project's networks and ranges. */
  assertCards(spec: VmSpec, present?: VmView): void {
    if (spec.project === undefined) return;
    const gain = present ? this.#gainOf(present.vm, present.spec, spec, []) : gainOf(spec, []);
    if (gain !== null) this.#assertCards(spec, gain);
  }

  /** Rejects unless the VM's project may have a disk there. Only an admin can name a path. */
  async assertPlace(
    { project: name = '' }: Pick<VmSpec, 'project'>,
    place: MoveDestination,
  ): Promise<void> {
    const { settings, cephPools } = this.#context;
    const project = settings.get('project', name);
    if (project === null || 'path' in place) return;
    const storage = 'storage' in place ? place.storage : builtInStorage;
    const isDefault = storage === (cephPools.defaultStorage() ?? builtInStorage);
    // ISO images are always in the built-in store.
    if (!('media' in place) && !allows(project.storages, storage, isDefault)) {
      throw notAllowed(name, `the storage ${storage}`, project.storages);
    }
    if (!('policy' in place)) return;
    const allowed = await this.#policiesOf(name);
    if (allowed === null || allowed.map(policyText).includes(placeText(place))) return;
    throw notAllowed(name, `this storage policy (${placeText(place)})`, project.policies);
  }

  /** Gives a new scratch disk of this VM the I/O limits that the project's policies ask for. */
  async limitScratch<Disk extends DiskSpec>(spec: VmSpec, disk: Disk): Promise<Disk | ObjectDisk> {
    if (!isScratch(disk)) return disk;
    return withPolicyLimits(disk, spec, (await this.#policiesOf(spec.project)) ?? []);
  }

  /** The policies that exist and that the project allows. Null: any. */
  async #policiesOf(project = ''): Promise<StoragePolicy[] | null> {
    const { settings, policies } = this.#context;
    const names = settings.get('project', project)?.policies ?? ['*'];
    if (names.includes('*')) return null;
    const found = await Promise.allSettled(names.map((one) => policies.resolve('policy', one)));
    return found.flatMap((one) => (one.status === 'fulfilled' ? one.value : []));
  }

  /** Null: no limit applies. A standby VM follows its backups, and its promotion is the failover of a site. */
  #gainOf(vm: VmId, before: VmSpec, after: VmSpec, admitted: readonly VmSpec[]): Gain | null {
    const isFree = after.project === undefined || before.standby !== undefined;
    if (isFree && before.project === after.project) return null;
    const reserved = [...this.#reserved].flatMap((one) => (one.vm === vm ? one.spec : []));
    return gainOf(after, [before, ...reserved, ...admitted], guestOf(this.#context.storage.vm(vm)));
  }

  /** Resolves with the function that ends the reservation. */
  async #admit(vm: VmId | null, spec: VmSpec, gain: Gain): Promise<() => void> {
    const { name, project = '' } = spec;
    await this.#assertAllowed(vm, spec, gain);
    const quota = this.#context.settings.get('project', project)?.quota;
    if (quota === undefined) return () => {};
    const wanted = { project, vm, name, base: gain.base, gain: gain.usage, isGranted: false };
    return this.#quotas.reserve(wanted, quota);
  }

  async #assertAllowed(vm: VmId | null, spec: VmSpec, gain: Gain): Promise<void> {
    if (vm !== null && gain.isNewcomer) this.#assertUnbound(vm, spec);
    this.#assertCards(spec, gain);
    for (const disk of gain.disks) {
      if (!isScratch(disk)) await this.assertPlace(spec, disk);
      else await this.#assertScratch(spec, disk);
    }
  }

  /** The built-in store is the default storage of scratch disks, also where that of other disks is on Ceph. */
  async #assertScratch(spec: VmSpec, disk: ObjectDisk): Promise<void> {
    const { project: name = '' } = spec;
    const storages = this.#context.settings.get('project', name)?.storages ?? ['*'];
    if (!allows(storages, builtInStorage, true))
      throw notAllowed(name, `the storage ${builtInStorage}, which scratch disks need`, storages);
    assertScratchLimited(disk, spec, (await this.#policiesOf(name)) ?? []);
  }

  #assertCards({ project = '' }: VmSpec, gain: Gain): void {
    const { settings } = this.#context;
    const stored = settings.get('project', project);
    if (stored === null) return;
    const { networks, pools = [] } = stored;
    const pool = gain.pools.find((one) => !allows(pools, one));
    if (pool !== undefined) throw notAllowed(project, `the device pool ${pool}`, pools);
    const isAllowed = (nic: Nic): boolean =>
      isBridged(nic) && isPrivateBridge(nic.bridge)
        ? mayJoin(stored, nic.bridge, settings.get('privateNetwork', nic.bridge))
        : allowsNetwork(networks, nic);
    // No request can name the network of a test.
    const refused = gain.nics.find((nic) => !isAllowed(nic) && !isTestBridge(networkOf(nic)));
    if (refused && isPrivateBridge(networkOf(refused))) {
      const text = `Project ${project} may not use the private network ${networkOf(refused)}`;
      throw new HoldfastError('forbidden', text, {
        hint: "Use one of the project's own. An admin can add this bridge to the project's networks.",
      });
    }
    if (refused) throw notAllowed(project, `the network ${networkOf(refused)}`, networks);
    assertCardsAllowed(project, stored, gain.cards);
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
      subjects: bound && [vmSubject(bound)],
    });
  }
}

/** It never leaves `writing`. */
class NotAdmitted extends HoldfastError {
  readonly spec: VmSpec;
  readonly gain: Gain;

  constructor(spec: VmSpec, gain: Gain) {
    super('conflict', `Project ${spec.project} has not admitted this change yet`);
    this.spec = spec;
    this.gain = gain;
  }
}

/** The definition that the VM's running or suspended guest has, if there is one. */
function guestOf(view: VmView | null | undefined): VmSpec | undefined {
  const isRunning = view?.lock.holder != null && view.lock.use === undefined;
  return isRunning || view?.activeSpec !== view?.spec ? view?.activeSpec : undefined;
}

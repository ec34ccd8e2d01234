// Creates the objects of a VM, in several steps under the VM's lock. The namespace object comes first and names all
// disks, so whatever an interrupted creation leaves can be found and removed (janitor.ts). The VM becomes `ready` last.

import { asHoldfastError, HoldfastError, isError } from '../../model/errors.ts';
import { vmSubject } from '../../model/facts/subject.ts';
import { type HostId, type VmId, vmId } from '../../model/ids.ts';
import { foldName, ownerText } from '../../model/names.ts';
import { components, type DiskRecord, type NamespaceRecord } from '../../model/record.ts';
import { isKept } from '../../model/storage/recycle-bin.ts';
import { awaitsContent, importProgress } from '../../model/vm/import-mark.ts';
import { specOf, type VmSpec, withSpec } from '../../model/vm/vm.ts';
import { typedPeer } from '../../peer/typed-peer.ts';
import type { Creation, Refill, TrialPlacement, VmImages, VmPlacement } from '../api/catalog.ts';
import type { SparePlacement } from '../api/disk-moves.ts';
import type { ComponentMessages } from '../block/messages.ts';
import type { LockParts } from '../lock/parts.ts';
import { withLockReleased, withMetadata } from '../lock/record-edits.ts';
import type { Exclusions } from '../placement/exclusions.ts';
import { needsMoreStripes } from '../placement/shortage.ts';
import type { Sites } from '../placement/sites.ts';
import { type PlanContext, planVm, type VmPlan } from './plan.ts';
import { dropLease, hasImages, type VmRemover } from './remove.ts';

const createTimeoutMs = 5000;
const beingCreated = { kind: 'being-created' } as const;

interface VmCreatorOptions
  extends Pick<
    LockParts,
    'peer' | 'random' | 'log' | 'directory' | 'records' | 'locks' | 'holder'
  > {
  /** Resolves when the directory has what other hosts know. */
  readonly caughtUp: () => Promise<void>;
  readonly remover: VmRemover;
  readonly images: VmImages | undefined;
  readonly placementHosts: () => PlanContext['hosts'];
  readonly absentVoters?: () => PlanContext['hosts'];
  readonly exclusions?: Exclusions;
  readonly members: () => PlanContext['members'];
  readonly sites: Sites;
}

export class VmCreator {
  readonly #options: VmCreatorOptions;
  /** Names and disks of the VMs that this host is creating. */
  readonly #names = new Set<string>();
  readonly #disks = new Map<VmId, readonly DiskRecord[]>();

  constructor(options: VmCreatorOptions) {
    this.#options = options;
  }

  isCreating(name: string): boolean {
    return this.#names.has(foldName(name));
  }

  async create(spec: VmSpec, placement: VmPlacement, creation: Creation): Promise<VmId> {
    const { random, log, records, locks, holder } = this.#options;
    await this.#options.caughtUp(); // a host that has just started knows few names
    this.#assertNameFree(spec.name);
    const vm = creation.vm ?? vmId(random.id());
    const { namespace, disks } = this.#plan(vm, spec, placement, creation);
    this.#names.add(foldName(spec.name));
    this.#disks.set(vm, disks);
    locks.busy(vm, true);
    try {
      await records.create(namespace);
      await locks.holdNew(namespace);
      for (const disk of disks) {
        await this.#createComponents(disk);
        await records.create(disk);
      }
      if (hasImages(namespace)) await this.#options.images?.create(namespace, creation.parents);
      if (creation.fill !== undefined) {
        this.#assertNameOurs(namespace); // before the long part
        await creation.fill(vm, namespace.lock.epoch);
      }
      this.#assertNameOurs(namespace);
      await records.changeNamespace(vm, (current) => asCreated(current, namespace, creation));
      dropLease(holder, vm);
      return vm;
    } catch (error) {
      // Ends the lease: if this host cannot clean up, others must be able to.
      holder.drop(vm);
      const exists = await this.#rollBack(namespace).catch((cleanup: unknown) => {
        log.warn(`cleanup of the incomplete VM ${spec.name} is deferred: ${String(cleanup)}`, {
          vm,
        });
        return false;
      });
      if (exists) return vm;
      log.warn(`VM ${spec.name} could not be created: ${asHoldfastError(error).message}`, { vm });
      throw error;
    } finally {
      this.#names.delete(foldName(spec.name));
      this.#disks.delete(vm);
      locks.busy(vm, false);
    }
  }

  /** Does the work that gives a VM this name, or rejects with `name-in-use`. */
  async holdingName(name: string, work: () => Promise<unknown>): Promise<void> {
    await this.#options.caughtUp();
    this.#assertNameFree(name);
    this.#names.add(foldName(name));
    await work().finally(() => this.#names.delete(foldName(name)));
  }

  async resume(vm: VmId, fill: Refill): Promise<void> {
    const { directory, locks, holder, remover } = this.#options;
    const epoch = await locks.lock(vm, { use: 'serve' }, assertAwaitsContent);
    try {
      const end = await fill(epoch);
      if (end !== 'discard') {
        await locks.changeLocked(vm, epoch, (current) =>
          asFilled(end === 'complete' ? current : withCopied(current, end.copied)),
        );
        return dropLease(holder, vm);
      }
      await locks.changeLocked(vm, epoch, (current) => ({ ...current, lifecycle: 'removing' }));
      const record = directory.namespace(vm);
      if (record !== null) await remover.removeObjects(record, true);
    } catch (error) {
      await locks.unlock(vm, epoch).catch(() => undefined); // it is retried in the background
      throw error;
    }
  }

  /** Creates the one disk of `spec` for an existing VM. `name` enters it in the VM's record before it exists. */
  async createDisk(
    vm: VmId,
    spec: VmSpec,
    placement: SparePlacement,
    name: (disk: DiskRecord) => Promise<void>,
  ): Promise<void> {
    const disks = this.planDisk(vm, spec, placement);
    this.#disks.set(vm, disks);
    try {
      for (const disk of disks) {
        await name(disk);
        await this.#createComponents(disk);
        await this.#options.records.create(disk);
      }
    } finally {
      this.#disks.delete(vm);
    }
  }

  /** Places the one disk of `spec`, and creates nothing. */
  planDisk(
    vm: VmId,
    spec: VmSpec,
    {
      preferred = [],
      mayOvercommit = false,
      isCopy = false,
      isFilled = isCopy,
      toleratesOutage = false,
    }: SparePlacement,
  ): readonly DiskRecord[] {
    const creation = { mayOvercommit: [mayOvercommit || isCopy], isFilled };
    const placement = { toleratesOutage, isCopy, offersDegraded: false };
    return this.#plan(vm, spec, placement, creation, [], preferred).disks;
  }

  trial(): TrialPlacement {
    const planned: DiskRecord[] = [];
    return (spec, placement) => {
      this.#assertNameFree(spec.name);
      const vm = vmId(this.#options.random.id());
      planned.push(...this.#plan(vm, spec, placement, {}, planned).disks);
    };
  }

  #plan(
    vm: VmId,
    spec: VmSpec,
    placement: VmPlacement,
    creation: Creation,
    planned: readonly DiskRecord[] = [],
    preferred: readonly HostId[] = [],
  ): VmPlan {
    const { peer, random, sites, directory, placementHosts, members, exclusions } = this.#options;
    const context: PlanContext = {
      self: peer.self,
      random,
      hosts: placementHosts(),
      absent: this.#options.absentVoters?.() ?? [],
      members: members(),
      sites,
      preferred,
      pendingDisks: [...this.#disks.values(), planned]
        .flat()
        .filter(({ id }) => directory.disk(id) === null),
    };
    const plan = () =>
      planVm({ ...context, excluded: exclusions?.now.hosts }, vm, spec, placement, creation);
    return exclusions === undefined ? plan() : exclusions.explaining(plan);
  }

  #assertNameFree(name: string): void {
    const [other] = this.#options.directory.named(name);
    if (other === undefined && !this.#names.has(foldName(name))) return;
    const state =
      other === undefined || other.lifecycle === 'creating' ? ' (it is being created)' : '';
    throw new HoldfastError(
      'name-in-use',
      `There is a VM named ${other?.name ?? name} already${state}`,
      { subjects: other ? [vmSubject(other)] : [], ...(state !== '' && { details: beingCreated }) },
    );
  }

  /** Another host may have been asked for a VM of this name at the same moment. One of the two aborts. */
  #assertNameOurs({ vm, name }: NamespaceRecord): void {
    const isAhead = (other: NamespaceRecord) => isCreated(other) || other.vm < vm;
    if (this.#options.directory.named(name).some((other) => other.vm !== vm && isAhead(other))) {
      throw new HoldfastError(
        'name-in-use',
        `Another VM named ${name} was created at the same time`,
        { subjects: [], details: beingCreated },
      );
    }
  }

  async #createComponents(disk: DiskRecord): Promise<void> {
    const peer = typedPeer<ComponentMessages>(this.#options.peer);
    const thick = disk.policy.thick === true ? { thick: true as const } : {};
    await Promise.all(
      components(disk.blueprint).map(({ id, host, sizeBytes, store }) => {
        const request = {
          component: id,
          object: disk.id,
          sizeBytes,
          store,
          ...thick,
          format: 2,
        } as const;
        return peer.ask(host, 'component.create', request, createTimeoutMs);
      }),
    ).catch((error: unknown) => {
      throw isError(error, 'policy-unsatisfiable') ? needsMoreStripes(disk, error) : error;
    });
  }

  /**
   * Removes what was created. Returns true if the VM is ready after all: this host may have missed the answer, and
   * others may run the VM by now. The register decides, before any disk is touched.
   */
  async #rollBack(namespace: NamespaceRecord): Promise<boolean> {
    const { directory, records, remover } = this.#options;
    const { vm, lock } = namespace;
    if (directory.namespace(vm) !== null) {
      const isOurs = (current: NamespaceRecord) =>
        current.lifecycle === 'creating' &&
        !isCreated(current) &&
        current.lock.epoch === lock.epoch;
      const committed = await records.changeNamespace(vm, (current) =>
        isOurs(current) ? { ...current, lifecycle: 'removing' } : current,
      );
      if (isCreated(committed)) return true;
      if (committed.lock.epoch !== lock.epoch) {
        // Another host removes it, and may have looked for the images before this one created them.
        if (hasImages(committed)) await this.#options.images?.remove(committed, true);
        return false;
      }
    }
    await remover.removeObjects(namespace, true);
    return false;
  }
}

/** The last step of a creation that began with the record `first`: the VM is `ready` or awaits its content, and its lock
 * is free. */
function asCreated(
  current: NamespaceRecord,
  first: NamespaceRecord,
  creation: Creation,
): NamespaceRecord {
  // Another host finished this very change, and some host may hold the lock by now.
  if (isCreated(current)) return current;
  // While this host was partitioned, another one found the VM incomplete and began to remove it.
  if (current.lock.epoch !== first.lock.epoch || current.lifecycle !== 'creating') {
    throw new HoldfastError(
      'conflict',
      `${ownerText(first.name)} was removed while it was being created`,
    );
  }
  const free = { ...current, lock: { ...current.lock, holder: null } };
  return creation.awaitsContent === true
    ? withMetadata(free, importProgress.service, importProgress.key, '')
    : { ...free, lifecycle: 'ready' };
}

function isCreated(record: NamespaceRecord): boolean {
  return isKept(record) || awaitsContent(record);
}

function assertAwaitsContent(record: NamespaceRecord): void {
  if (awaitsContent(record)) return;
  throw new HoldfastError('conflict', `${ownerText(record.name)} does not await its content`);
}

function asFilled(record: NamespaceRecord): NamespaceRecord {
  const { service, key } = importProgress;
  const { [key]: _, ...entries } = record.metadata[service] ?? {};
  const metadata = { ...record.metadata, [service]: entries };
  return { ...withLockReleased(record, undefined), metadata, lifecycle: 'ready' };
}

function withCopied(record: NamespaceRecord, disks: string): NamespaceRecord {
  const { imported } = specOf(record);
  if (imported?.traits === undefined) return record;
  return withSpec(record, { imported: { ...imported, traits: { ...imported.traits, disks } } });
}

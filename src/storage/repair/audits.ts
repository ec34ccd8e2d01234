// Audits each disk that this host is responsible for, from its record: at least once an hour, and soon if it still has
// format 1. The scrub walks the files of a device, so it cannot miss one that is gone, nor see that two replicas differ.
//
// An open disk audits itself. For any other, the replicas are only asked for their state. If that gives a reason, the disk
// becomes *due*, and offline repair or `DormantMoves` opens it. docs/internals/protocols/checksums.md, "The audit".

import { asHoldfastError } from '../../model/errors.ts';
import type { HostId, ObjectId, StoreId } from '../../model/ids.ts';
import {
  type Component,
  components,
  type DiskRecord,
  type NamespaceRecord,
} from '../../model/record.ts';
import { storedName } from '../../model/storage/kept-spares.ts';
import { isKept } from '../../model/storage/recycle-bin.ts';
import { type Message, type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import { settlesWithin } from '../../ports/clock.ts';
import type { Job } from '../../ports/jobs.ts';
import { type ComponentMessages, type ComponentState, isDamage } from '../block/messages.ts';
import { isSupported } from '../directory/needs.ts';
import type { DirectoryParts } from '../directory/parts.ts';
import type { OpenDisk } from '../disk/open-disk.ts';
import type { ServedDisks } from '../export/served-disks.ts';
import { firstReachableVoter } from './idle-vms.ts';
import type { Retirement } from './retired/retirement.ts';

const maxPeriodMs = 3_600_000;
/** Damage often happens while a host is off, so the first pass comes early. */
const maxFirstMs = 300_000;
const urgentPeriodMs = 10_000;
/** After this time, a new daemon has its devices, its links and the directory. */
const ownAfterMs = 3000;
/** The pass goes on without a disk that takes longer. */
const patienceMs = 60_000;

interface AuditMessages {
  /** One way: the sender's replica of this disk is damaged. */
  'storage.audit': Message<{ readonly object: ObjectId }>;
}

export interface AuditsOptions
  extends Pick<
    DirectoryParts,
    'self' | 'peer' | 'clock' | 'jobs' | 'log' | 'timings' | 'directory' | 'emit'
  > {
  /** A disk whose retired replicas need a review is due too. */
  readonly retirement: Retirement;
  readonly disks: Pick<ServedDisks, 'openDisk'>;
  readonly isStoreReachable: (host: HostId, store: StoreId) => boolean;
}

export class Audits {
  readonly #options: AuditsOptions;
  readonly #due = new Set<ObjectId>();
  /** Disks that have format 1, or whose unreadable blocks are to be accepted. */
  readonly #urgent = new Set<ObjectId>();
  readonly #listeners: ((record: DiskRecord) => void)[] = [];
  /** The last reason why each disk could not be converted, so that it is logged once. */
  readonly #failures = new Map<ObjectId, string>();
  readonly #peer: TypedPeer<AuditMessages>;
  readonly #job: Job;
  #nextPassMs = 0;

  constructor(options: AuditsOptions) {
    this.#options = options;
    const intervalMs = () =>
      Math.min(urgentPeriodMs, Math.max(0, this.#nextPassMs - options.clock.now()));
    this.#job = options.jobs.add('audits', { intervalMs, run: () => this.#pass() });
    options.directory.onChange(({ id }) => this.#onRecord(id));
    options.retirement.onDue = (record) => this.#announce(record);
    this.#peer = typedPeer(options.peer);
    this.#peer.on('storage.audit', (_from, { object }) => void this.#checkIfResponsible(object));
  }

  start(): void {
    const { clock, jobs, directory } = this.#options;
    for (const { record } of directory.entries()) this.#onRecord(record.id);
    this.#nextPassMs = clock.now() + Math.min(maxFirstMs, this.#periodMs);
    this.#job.start();
    let suspects: readonly ObjectId[] | undefined;
    const run = async () => {
      suspects = await this.#inspectOwn(suspects ?? this.#allDisks());
      return suspects.length === 0 && 'idle';
    };
    jobs.start('own-replicas', { intervalMs: urgentPeriodMs, run }, ownAfterMs);
  }

  onDue(listener: (record: DiskRecord) => void): void {
    this.#listeners.push(listener);
  }

  isDue(record: DiskRecord): boolean {
    return this.#due.has(record.id) || this.#options.retirement.isDue(record);
  }

  /** Never rejects. */
  async audit(disk: OpenDisk): Promise<void> {
    const { log, directory } = this.#options;
    const { object } = disk;
    try {
      await disk.audit(directory.disk(object)?.acceptFrom);
      this.#failures.delete(object);
    } catch (error) {
      const { message } = asHoldfastError(error);
      if (this.#failures.get(object) !== message)
        log.warn(`cannot convert disk ${object} yet: ${message}`);
      this.#failures.set(object, message);
    }
    this.#due.delete(object);
    await this.#options.retirement.review(disk);
  }

  get #periodMs(): number {
    return Math.min(maxPeriodMs, this.#options.timings.scrubIntervalMs / 2);
  }

  #allDisks(): ObjectId[] {
    return [...this.#options.directory.namespaces()].flatMap(({ disks }) => disks);
  }

  #onRecord(object: ObjectId): void {
    const record = this.#options.directory.disk(object);
    if (record !== null && isUrgent(record)) return void this.#urgent.add(object);
    this.#urgent.delete(object);
    this.#failures.delete(object);
    if (record === null) this.#due.delete(object);
  }

  async #pass(): Promise<void> {
    const { clock } = this.#options;
    const isFull = clock.now() >= this.#nextPassMs;
    if (isFull) this.#nextPassMs = clock.now() + this.#periodMs;
    for (const object of isFull ? this.#allDisks() : [...this.#urgent]) {
      if (this.#job.isStopped) return;
      await this.#checkIfResponsible(object);
    }
  }

  async #checkIfResponsible(object: ObjectId): Promise<void> {
    const { clock, directory } = this.#options;
    const record = directory.disk(object);
    const vm = record && directory.namespace(record.vm);
    if (this.#job.isStopped || record === null || vm === null) return;
    const check = () => this.#isResponsible(record, vm) && this.#check(record, vm);
    await settlesWithin(clock, patienceMs, Promise.resolve(this.#job.attempt(vm.vm, check)));
  }

  /** Files are often damaged while their host is off, and an operator may stop the next host a minute later. A disk in use
   * needs no such check: its writer opens the replica again. Returns the disks with damage. */
  async #inspectOwn(objects: readonly ObjectId[]): Promise<ObjectId[]> {
    const { self, directory, isStoreReachable } = this.#options;
    const damaged: ObjectId[] = [];
    for (const object of objects) {
      const record = directory.disk(object);
      const vm = record && directory.namespace(record.vm);
      if (this.#job.isStopped) break;
      if (record === null || vm === null || vm.lock.holder !== null || !isSupported(record))
        continue;
      for (const one of components(record.blueprint)) {
        if (one.host !== self || !record.inSync.includes(one.id)) continue;
        if ((await this.#inspect(one, record, vm)) !== 'damaged') continue;
        damaged.push(object);
        const responsible = firstReachableVoter(vm, isStoreReachable);
        if (responsible !== null) this.#peer.send(responsible, 'storage.audit', { object });
      }
    }
    return damaged;
  }

  #isResponsible(record: DiskRecord, vm: NamespaceRecord): boolean {
    const { self, isStoreReachable } = this.#options;
    if (!isKept(vm) || !isSupported(vm) || !isSupported(record)) return false;
    return (vm.lock.holder ?? firstReachableVoter(vm, isStoreReachable)) === self;
  }

  async #check(record: DiskRecord, vm: NamespaceRecord): Promise<void> {
    const { disks } = this.#options;
    const open = disks.openDisk(record);
    if (open !== null) return this.audit(open);
    if (!isUrgent(record) && !(await this.#isSuspect(record, vm)))
      return void this.#due.delete(record.id);
    if (this.#due.has(record.id)) return;
    this.#due.add(record.id);
    this.#announce(record);
  }

  #announce(record: DiskRecord): void {
    for (const listener of this.#listeners) listener(record);
  }

  async #isSuspect(record: DiskRecord, vm: NamespaceRecord): Promise<boolean> {
    const { mirrors } = record.blueprint;
    for (const stripe of (mirrors[0]?.stripes ?? []).keys()) {
      const all = mirrors.flatMap(({ stripes }) => stripes[stripe] ?? []);
      const inSync = all.filter(({ id }) => record.inSync.includes(id));
      const states = await Promise.all(inSync.map((one) => this.#inspect(one, record, vm)));
      if (states.includes('damaged')) return true;
      const known = states.filter((state) => typeof state === 'object');
      if (record.format === 2 && known.some(({ proof }) => proof === null)) return true;
      if (new Set(known.flatMap(({ proof }) => proof?.root ?? [])).size > 1) return true;
    }
    return false;
  }

  async #inspect(
    { id, host, store }: Component,
    record: DiskRecord,
    vm: NamespaceRecord,
  ): Promise<ComponentState | 'damaged' | 'unknown'> {
    const { peer, isStoreReachable, emit } = this.#options;
    if (!isStoreReachable(host, store)) return 'unknown';
    try {
      const typed = typedPeer<ComponentMessages>(peer);
      const state = await typed.ask(host, 'component.inspect', { component: id }, patienceMs);
      const where = `${vm.name}/${storedName(vm, record)} on ${host}`;
      if (state.mended !== null) emit('storage.replicaDamaged', `${where}: ${state.mended}`, vm);
      return state;
    } catch (error) {
      return isDamage(error) ? 'damaged' : 'unknown';
    }
  }
}

const isUrgent = ({ format, acceptFrom }: DiskRecord): boolean =>
  format === undefined || acceptFrom !== undefined;

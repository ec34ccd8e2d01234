// The limit of a job's backups at a time: a counting semaphore at the coordinator. The slots in use are the claims in the
// VMs' records, so the coordinator remembers only the grants that have not become claims yet.

import { type JobProgress, progressKeyOf } from '../../../../model/backup/job.ts';
import type { HostId, VmId } from '../../../../model/ids.ts';
import { AnyNetwork } from '../../../../peer/any-network.ts';
import type { Message } from '../../../../peer/typed-peer.ts';
import { readCovered, readJob } from '../../../services/records/backup-jobs.ts';
import { readValues } from '../../../services/records/backup-values.ts';
import type { ScheduleContext } from '../schedules/context.ts';
import { coordinatorOf } from '../schedules/duty.ts';

type Request = {
  readonly job: string;
  readonly host: HostId;
  readonly vm: VmId;
  readonly dueAt: number;
  /** When the VM's last attempt began. */
  readonly lastAt: number | null;
};

type Noted = Request & { readonly atMs: number };

interface Messages {
  /** The response says whether the sender may claim the VM's run now. */
  'manager.backupSlot': Message<Request, boolean>;
}

const askTimeoutMs = 3000;
/** A host uses a grant within this time, or not at all. */
const usableMs = 5000;
/** How long the coordinator remembers a request or a grant. */
const rememberedMs = 15_000;
/** A VM whose grant has not become a claim lets the others go first for this long. */
const yieldMs = 60_000;

export class JobSlots {
  readonly #context: ScheduleContext;
  readonly #network: AnyNetwork<Messages>;
  readonly #onGrant: () => void;
  /** The jobs for which this host awaits an answer. */
  readonly #asking = new Set<string>();
  /** What this host was granted, and has not claimed yet. */
  #received: Noted[] = [];
  /** As coordinator: the grants, and each host's last refused request for each job. */
  #granted: Noted[] = [];
  #refused: Noted[] = [];
  /** Keyed by the name of each job for which this host has lately decided: the VMs that may have a claim. */
  readonly #claimants = new Map<string, { readonly vms: Set<VmId>; readonly atMs: number }>();

  constructor(context: ScheduleContext, onGrant: () => void) {
    this.#context = context;
    this.#onGrant = onGrant;
    this.#network = new AnyNetwork<Messages>(context.peers);
    this.#network.serve('manager.backupSlot', (request) => this.#decide(request));
  }

  /** Whether this host has a slot for the VM. If not, it asks for one, for one VM of a job at a time. */
  has(request: Request): boolean {
    this.#received = this.#recent(this.#received, yieldMs);
    const grant = this.#received.find(({ job, vm }) => job === request.job && vm === request.vm);
    if (grant !== undefined) return this.#context.clock.now() - grant.atMs < usableMs;
    if (!this.#asking.has(request.job)) void this.#ask(request);
    return false;
  }

  /** Whether `has` would neither find a grant nor ask for one. */
  isBehind(job: string, vm: VmId): boolean {
    return this.#asking.has(job) && !this.#received.some((it) => it.job === job && it.vm === vm);
  }

  /** The backups' values of these VMs have changed. */
  noteChanged(vms: readonly VmId[]): void {
    for (const [job, claimants] of this.#claimants) {
      if (this.#context.clock.now() - claimants.atMs >= rememberedMs) this.#claimants.delete(job);
      else for (const vm of vms) claimants.vms.add(vm);
    }
  }

  claimed(job: string, vm: VmId): void {
    this.#received = this.#received.filter((it) => it.job !== job || it.vm !== vm);
  }

  /** Without an answer this host decides by itself: a backup matters more than the limit. */
  async #ask(request: Request): Promise<void> {
    const { self, clock } = this.#context;
    const coordinator = coordinatorOf(this.#context) ?? self;
    this.#asking.add(request.job);
    const answer = await (coordinator === self
      ? Promise.resolve(null)
      : this.#network
          .ask(coordinator, 'manager.backupSlot', request, askTimeoutMs)
          .catch(() => null));
    this.#asking.delete(request.job);
    if (!(answer ?? this.#decide(request))) return;
    this.#received.push({ ...request, atMs: clock.now() });
    this.#onGrant();
  }

  /** VMs that have been due for longer go first, so that a job which never completes a run still reaches all of them. */
  #decide(request: Request): boolean {
    const job = readJob(this.#context, request.job);
    if (job === null) return false;
    const isOfJob = (it: Noted): boolean => it.job === job.name;
    const claimants = this.#claimants.get(job.name)?.vms;
    const wanted = claimants && [
      ...claimants,
      ...this.#granted.filter(isOfJob).map(({ vm }) => vm),
    ];
    const values = readValues(this.#context, progressKeyOf(job.name), wanted);
    const progress = new Map(values.map(({ vm, value }) => [vm, value as JobProgress]));
    const claims = [...progress].flatMap(([vm, { running }]) => (running === null ? [] : vm));
    this.#claimants.set(job.name, { vms: new Set(claims), atMs: this.#context.clock.now() });
    const members = readCovered(this.#context, claims, [job])[0]?.members ?? [];
    const running = members.flatMap(({ vm, isActive }) => (isActive ? vm : []));
    const isServed = ({ vm, lastAt }: Noted): boolean => {
      const now = progress.get(vm);
      return now?.jobId === job.id && (now.last?.startedAt ?? null) !== lastAt;
    };
    const isCurrent = (it: Noted): boolean => !isOfJob(it) || !isServed(it);
    this.#granted = this.#recent(this.#granted, rememberedMs).filter(isCurrent);
    this.#refused = this.#recent(this.#refused, rememberedMs).filter(
      (it) => !isOfJob(it) || it.host !== request.host,
    );
    const taken = new Set([...running, ...this.#granted.filter(isOfJob).map(({ vm }) => vm)]);
    taken.delete(request.vm);
    const ahead = this.#refused.filter((it) => isOfJob(it) && it.dueAt < request.dueAt);
    const isGranted = taken.size + ahead.length < job.parallel;
    (isGranted ? this.#granted : this.#refused).push({
      ...request,
      atMs: this.#context.clock.now(),
    });
    return isGranted;
  }

  #recent(all: readonly Noted[], forMs: number): Noted[] {
    return all.filter(({ atMs }) => this.#context.clock.now() - atMs < forMs);
  }
}

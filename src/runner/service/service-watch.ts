// Runs the service checks of one guest of this host, and derives its service state. A guest without checks has no timer.
// See docs/internals/protocols/service-checks.md.

import type { EventDetails, EventType } from '../../model/events.ts';
import type { VmId } from '../../model/ids.ts';
import { checkLimits, type ServiceStatus } from '../../model/vm/service-checks.ts';
import { vmSettings } from '../../model/vm/settings/table.ts';
import { checkSettingsOf, hasChecks } from '../../model/vm/settings/values.ts';
import type { DiskActivity, Guest } from '../../ports/guests.ts';
import { slowdownOf } from '../../ports/hypervisor/cpu-share.ts';
import type { CheckOutcome } from '../../ports/hypervisor/service-checks.ts';
import type { Job } from '../../ports/jobs.ts';
import type { LockedVm } from '../ceph/image-writers.ts';
import type { RunnerContext } from '../context.ts';
import type { LifeCycle } from '../life-cycle.ts';
import { runChecks } from './check-round.ts';

/** Other VMs and users wait for a starting service. */
const startingIntervalMs = 500;

interface WatchedVm extends LockedVm {
  readonly life: LifeCycle;
  readonly guest: Guest | null;
  readonly addresses: readonly string[];
}

interface Options {
  readonly vm: VmId;
  readonly entry: () => WatchedVm;
  /** Holdfast itself keeps the guest from answering, so results mean nothing. */
  readonly isHeld: () => boolean;
  /** Failures are reported, but may have a cause that a restart does not cure. */
  readonly isExcused: () => boolean;
  readonly activity: () => Promise<DiskActivity | null>;
  readonly changed: () => void;
}

export class ServiceWatch {
  readonly #context: RunnerContext;
  readonly #options: Options;
  #settings = checkSettingsOf({});
  #status: ServiceStatus | null = null;
  readonly #job: Job;
  /** Grows whenever the round under way becomes meaningless. */
  #round = 0;
  #isEnded = false;
  #isBooting: boolean;
  /** When the grace period began; null once the checks have passed. */
  #graceFromMs: number | null = null;
  /** The latest rounds in a row that did not pass, and ended alike. */
  #streak: {
    readonly state: 'failing' | 'unknown';
    readonly sinceMs: number;
    count: number;
  } | null = null;
  /** Since when it has been `failing` without an excuse. */
  #unexcusedSinceMs: number | null = null;
  #requests: number | null = null;
  #failedForMs: number | null = null;

  constructor(context: RunnerContext, options: Options, isBooting: boolean) {
    this.#context = context;
    this.#options = options;
    this.#isBooting = isBooting;
    const intervalMs = () => this.#intervalMs();
    this.#job = context.jobs.add('service-checks', {
      vm: options.vm,
      intervalMs,
      run: () => this.#poll(),
    });
  }

  /** Null if the VM has no checks. */
  get status(): ServiceStatus | null {
    return this.#status;
  }

  /** The VM has checks, and their latest round has passed. */
  get isPassing(): boolean {
    return this.#status?.state === 'serving' && this.#streak === null;
  }

  /** Set while the guest should be restarted: how long it had failed when that was decided. */
  get failedForMs(): number | null {
    return this.#failedForMs;
  }

  get isRestartDue(): boolean {
    return this.#failedForMs !== null && !this.#options.isHeld() && !this.#options.isExcused();
  }

  /** The guest has begun or ceased to run. The caller reports the change of its row. */
  guestChanged(): void {
    const { life } = this.#options.entry();
    if (life.is('stopping')) return this.end();
    this.#readSettings();
    if (this.#status === null && life.is('running')) this.#isBooting = false;
    if (this.#status?.state === 'starting') this.#graceFromMs = this.#context.clock.now();
    this.#startOver();
  }

  /** The VM's definition may have changed. */
  followDefinition(): void {
    if (this.#isEnded || !this.#readSettings()) return;
    this.#startOver();
    this.#options.changed();
  }

  /** The guest boots again. */
  reset(): void {
    if (this.#status === null) return;
    this.#isBooting = true;
    this.#beginGrace();
    this.#startOver();
  }

  /** Continues with the status that the source of a migration had. */
  inherit(status: ServiceStatus | undefined): void {
    if (status === undefined || this.#status === null || status.state === 'starting') return;
    this.#status = status;
    this.#isBooting = false;
    if (status.state !== 'unknown') this.#graceFromMs = null;
  }

  /** The verdict stays, because the last row of a killed guest must say why. */
  end(): void {
    this.#isEnded = true;
    this.#round += 1;
    this.#job.stop();
  }

  /** Returns whether they have changed. */
  #readSettings(): boolean {
    const { vm, name } = this.#options.entry();
    const spec = this.#context.storage.vm(vm)?.activeSpec;
    if (spec === undefined || (!hasChecks(spec) && this.#status === null)) return false;
    const before = this.#settings;
    this.#settings = checkSettingsOf(spec);
    if (!hasChecks(spec)) {
      this.#status = null;
      this.#isBooting = false;
      this.#emit('vm.serviceUnknown', `VM ${name} has no service checks any more`, {
        removed: true,
      });
    } else if (before.checks.join('\n') !== this.#settings.checks.join('\n')) this.#beginGrace();
    return JSON.stringify(before) !== JSON.stringify(this.#settings);
  }

  #beginGrace(): void {
    this.#status = { state: 'starting' };
    this.#graceFromMs = this.#context.clock.now();
  }

  #startOver(): void {
    this.#round += 1;
    this.#job.stop();
    this.#forgetFailures();
    const isRunning = !this.#isEnded && this.#options.entry().life.is('running');
    if (this.#status !== null && isRunning) this.#job.start(0);
  }

  #forgetFailures(): void {
    this.#streak = null;
    this.#unexcusedSinceMs = null;
    this.#failedForMs = null;
  }

  async #poll(): Promise<void> {
    const { entry, isHeld, activity, changed } = this.#options;
    const { storage, clock } = this.#context;
    const { vm, guest, addresses } = entry();
    const round = this.#round;
    const begunAtMs = clock.now();
    const spec = storage.vm(vm)?.activeSpec;
    const outcome = spec && !isHeld() ? await runChecks(guest?.checker, spec, addresses) : null;
    const mayRestart = outcome?.kind === 'failed' && this.#settings.whenFailing === 'restart';
    const disks = mayRestart ? await activity().catch(() => null) : null;
    if (round !== this.#round) return;
    const before = JSON.stringify([this.#status, this.#failedForMs]);
    if (outcome === null || isHeld()) this.#forgetFailures();
    else if (outcome.kind === 'passed') this.#passed();
    else this.#notPassed(outcome, begunAtMs);
    this.#decideRestart(disks);
    if (before !== JSON.stringify([this.#status, this.#failedForMs])) changed();
  }

  #intervalMs(): number {
    if (this.#status?.state === 'starting') return startingIntervalMs;
    const { checkIntervalMs } = this.#settings;
    return this.#streak === null
      ? checkIntervalMs
      : Math.min(checkIntervalMs, vmSettings.checkIntervalMs.default);
  }

  #passed(): void {
    const nowMs = this.#context.clock.now();
    const waitedMs = Math.round(nowMs - (this.#graceFromMs ?? nowMs));
    this.#forgetFailures();
    this.#graceFromMs = null;
    if (this.#status?.state === 'serving') return;
    this.#status = { state: 'serving' };
    const { name } = this.#options.entry();
    this.#emit('vm.serving', `VM ${name} is serving`, { afterBoot: this.#isBooting, waitedMs });
    this.#isBooting = false;
  }

  #notPassed({ kind, why }: Exclude<CheckOutcome, { kind: 'passed' }>, begunAtMs: number): void {
    const nowMs = this.#context.clock.now();
    const state = kind === 'failed' ? 'failing' : 'unknown';
    const was = this.#status?.state;
    if (this.#streak?.state !== state) this.#streak = { state, sinceMs: begunAtMs, count: 0 };
    this.#streak.count += 1;
    const isInGrace = nowMs < (this.#graceFromMs ?? -Infinity) + this.#settings.checkGraceMs;
    if (isInGrace && kind !== 'impossible') {
      this.#status = { state: 'starting', problem: why };
      return;
    }
    if (was !== 'starting' && this.#streak.count < checkLimits.failures) return;
    this.#status = { state, problem: why };
    if (was === state) return;
    const subject = `The service of VM ${this.#options.entry().name}`;
    const forMs = Math.round(nowMs - this.#streak.sinceMs);
    if (state === 'failing')
      this.#emit('vm.serviceFailing', `${subject} is failing: ${why}`, { forMs });
    else this.#emit('vm.serviceUnknown', `${subject} cannot be checked: ${why}`, {});
  }

  /** `disks` is null unless this round has failed, and the VM has opted in. */
  #decideRestart(disks: DiskActivity | null): void {
    const nowMs = this.#context.clock.now();
    const isStalled = disks === null || (disks.inFlight > 0 && disks.requests === this.#requests);
    this.#requests = disks?.requests ?? null;
    const streak = this.#status?.state === 'failing' ? this.#streak : null;
    if (streak === null || isStalled || this.#options.isExcused()) {
      this.#unexcusedSinceMs = null;
      this.#failedForMs = null;
      return;
    }
    this.#unexcusedSinceMs ??= nowMs;
    if (streak.count < checkLimits.failures) return;
    const graceMs = this.#settings.checkGraceMs * slowdownOf(this.#options.entry().guest?.cpu);
    if (nowMs - this.#unexcusedSinceMs < graceMs) return;
    this.#failedForMs ??= Math.round(nowMs - streak.sinceMs);
  }

  #emit(type: EventType, text: string, details: EventDetails): void {
    const entry = this.#options.entry();
    this.#context.emit(type, text, entry, { epoch: entry.epoch, ...details });
  }
}

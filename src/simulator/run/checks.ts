// Evaluates a scenario's checks against the simulated world: the true state of the guests, and what the hosts would
// report to a user.

import type { Check, CheckResult, Step } from '../../scenario/scenario.ts';
import {
  type CheckOf,
  checkAtEnd,
  checkNow,
  type MomentCheck,
  type ProtectionSaid,
  type Reply,
  type Seen,
  type Sight,
  seenFor,
} from '../../scenario/verdicts.ts';
import { guestsOf } from '../checkers/liveness.ts';
import type { VirtualGuest } from '../world/guest/guest.ts';
import type { DiskWriter } from '../world/guest/program.ts';
import { type Machine, type Observer } from '../world/machine.ts';
import type { World } from '../world/world.ts';
import type { RunRecord } from './record.ts';
import type { Request } from './steps.ts';

type Waiting = readonly { readonly name: string; readonly reason: string }[];

/** Collects the results of a run's checks. `now` makes a check of one moment; `results` returns them all at the end. */
export class Checks implements Observer, Sight {
  readonly #world: World;
  readonly #record: RunRecord;
  readonly #checks: readonly Check[];
  readonly #results = new Map<Check, CheckResult>();
  readonly #begun: CheckOf<'never'>[] = [];
  readonly #broken = new Map<Check, string>();
  /** VMs that were seen off against a check. That does not count if the next guest has migrated in: the source may
   * exit a moment before the target runs. */
  #seenOff: { readonly check: Check; readonly vm: string; readonly atMs: number }[] = [];
  readonly #replies = new Map<Step, Reply | null>();
  readonly #wroteAtMs = new WeakMap<DiskWriter, number>();

  constructor(world: World, checks: readonly Check[], record: RunRecord) {
    this.#world = world;
    this.#checks = checks;
    this.#record = record;
    world.observe(this);
  }

  /** Makes a check of one moment, at that moment. */
  now(check: MomentCheck): void {
    this.#results.set(check, checkNow(check, this));
  }

  applied(step: Step, request: Request): void {
    this.#replies.set(step, null);
    void request?.then((reply) => this.#replies.set(step, reply));
  }

  /** Begins the `never` checks whose span starts now. Call it after the steps of that time: a VM whose host crashes
   * at 10 s is never running from 10 s on. */
  beginSpans(atMs: number): void {
    for (const check of this.#checks) {
      if (check.kind !== 'never' || check.fromMs !== atMs) continue;
      this.#begun.push(check);
      for (const machine of this.#world.machines) {
        for (const guest of check.vms.map((vm) => machine.guest(vm))) {
          if (guest !== null) this.guestChanged(machine, guest);
        }
      }
      this.sample();
    }
  }

  /** Looks for VMs that wait or are off and never should be; guests report their own states (`guestChanged`). */
  sample(): void {
    // The status of all hosts is costly: ask at most once.
    let waiting: Waiting | undefined;
    const waitingOnce = () => (waiting ??= this.#waiting());
    for (const check of this.#nevers()) {
      if (check.state === 'running' || check.state === 'paused') continue;
      for (const vm of check.vms) {
        if (seenFor(check, vm, this, this.stateOf(vm, waitingOnce)).state !== check.state) continue;
        if (check.state !== 'off') this.#break(check, vm);
        else if (!this.#seenOff.some((one) => one.check === check && one.vm === vm)) {
          this.#seenOff.push({ check, vm, atMs: this.#world.nowMs() });
        }
      }
    }
  }

  guestChanged(machine: Machine, guest: VirtualGuest): void {
    if (guest.state === 'running') this.#settleOff(guest);
    for (const check of this.#nevers()) {
      if (check.state !== guest.state || !check.vms.includes(guest.name)) continue;
      this.#break(check, `${guest.name} on ${machine.name}`);
    }
  }

  /** Results in the order of the file. */
  results(): CheckResult[] {
    for (const { check, vm, atMs } of this.#seenOff) this.#break(check, vm, atMs);
    return checkAtEnd(this.#checks, {
      record: this.#record,
      moments: this.#results,
      replies: this.#replies,
      restartTolerance: 1,
      contradiction: (check) => this.#broken.get(check) ?? null,
    });
  }

  #nevers(): CheckOf<'never'>[] {
    const nowMs = this.#world.nowMs();
    return this.#begun.filter((check) => nowMs <= check.toMs);
  }

  #settleOff({ name, hasMigratedIn }: VirtualGuest): void {
    for (const { check, vm, atMs } of this.#seenOff) {
      if (vm === name && !hasMigratedIn) this.#break(check, vm, atMs);
    }
    this.#seenOff = this.#seenOff.filter(({ vm }) => vm !== name);
  }

  #break(check: Check, who: string, atMs = this.#world.nowMs()): void {
    if (this.#broken.has(check)) return;
    this.#broken.set(check, `${who} at ${(atMs / 1000).toFixed(3)}s`);
  }

  acknowledged(_machine: Machine, writer: DiskWriter): void {
    this.#wroteAtMs.set(writer, this.#world.time.now());
  }

  sinceWriteMs(vm: string, host: string): number | null {
    const guest = guestsOf(this.#world, vm).find(({ on }) => on === host)?.guest;
    const atMs = guest && this.#wroteAtMs.get(guest);
    return atMs === undefined ? null : this.#world.time.now() - atMs;
  }

  fullHosts(): string[] {
    return this.#world.machines.flatMap(({ name, member }) =>
      member.kind === 'full' ? [name] : [],
    );
  }

  masters(): string[] {
    return this.#world.machines.filter(isMaster).map(({ name }) => name);
  }

  #waiting(): Waiting {
    return this.#world.machines.flatMap(({ host }) => host?.manager.status().waiting ?? []);
  }

  stateOf(vm: string, allWaiting = () => this.#waiting()): Seen {
    const guests = guestsOf(this.#world, vm);
    const running = guests.filter(({ guest }) => guest.state === 'running');
    if (running.length > 0) {
      return { state: 'running', detail: running.map(({ on }) => on).join(' and ') };
    }
    const waiting = allWaiting().find((one) => one.name === vm);
    if (waiting !== undefined) return { state: 'waiting', detail: waiting.reason };
    const [paused] = guests;
    if (paused !== undefined) return { state: 'paused', detail: paused.on };
    return { state: 'off', detail: '' };
  }

  protectionSaid(vm: string): ProtectionSaid[] {
    return this.#world.machines.flatMap(({ name, host, isFrozen }) => {
      const info = isFrozen ? undefined : host?.manager.vms().find((one) => one.name === vm);
      return info?.accessible === true ? [{ host: name, ...info.protection }] : [];
    });
  }
}

function isMaster(machine: Machine): boolean {
  return machine.host !== null && machine.host.manager.ha.status().master === machine.name;
}

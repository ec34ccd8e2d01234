// The statistics of a simulated run: counters, and the true time of each stage of each VM restart. It only observes.

import type { ClusterEvent } from '../../model/events.ts';
import type { HostId } from '../../model/ids.ts';
import type { Point } from '../../ports/probe.ts';
import { RunCounts } from '../../scenario/run-counts.ts';
import type { VirtualGuest } from '../world/guest/guest.ts';
import { type Machine, type Observer } from '../world/machine.ts';
import type { World } from '../world/world.ts';

interface Instance {
  readonly machine: HostId;
  readonly guest: VirtualGuest;
  /** When the guest stopped running; null while it runs. */
  stoodSinceMs: number | null;
  /** It has been paused, and has not run since. */
  wasPaused?: boolean;
}

export class RunRecord extends RunCounts implements Observer {
  readonly #world: World;
  readonly #instances = new Map<string, Instance>();
  #isOn = false;

  constructor(world: World) {
    super();
    this.#world = world;
    world.observe(this);
  }

  /** Starts to count; instances that run already are known. */
  begin(): void {
    this.#isOn = true;
  }

  reached(_machine: Machine, point: Point): void {
    if (this.#isOn) this.count(point.at);
  }

  emitted(_machine: Machine, { type, vmName }: ClusterEvent): void {
    if (this.#isOn) this.count(type);
    if (vmName !== undefined) this.noteEvent(vmName, type, Math.round(this.#world.nowMs()));
  }

  guestChanged(machine: Machine, guest: VirtualGuest): void {
    const known = this.#instances.get(guest.name);
    if (known?.guest !== guest) {
      if (guest.state === 'running') this.#began(machine, guest, known);
      return;
    }
    if (guest.state === 'running') {
      if (this.#isOn && known.stoodSinceMs !== null) this.counters.resumes += 1;
      known.stoodSinceMs = null;
      known.wasPaused = false;
    } else {
      if (this.#isOn && guest.state === 'paused') this.counters.pauses += 1;
      known.wasPaused ||= guest.state === 'paused';
      known.stoodSinceMs ??= this.#world.nowMs();
    }
  }

  #began(machine: Machine, guest: VirtualGuest, before: Instance | undefined): void {
    this.#instances.set(guest.name, { machine: machine.name, guest, stoodSinceMs: null });
    if (guest.hasMigratedIn) {
      // The guard pauses the source in every lock transfer.
      if (this.#isOn && before?.wasPaused === true) this.counters.pauses -= 1;
      return;
    }
    const atMs = Math.round(this.#world.nowMs());
    const former = before && { host: before.machine, stoppedAtMs: before.stoodSinceMs ?? atMs };
    this.noteStart(guest.name, machine.name, atMs, this.#isOn && former ? former : null);
  }
}

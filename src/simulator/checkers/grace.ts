// Checks both promises of keepers, by sampling the world: a fault of a daemon alone costs no guest its memory, and no other fault
// makes HA wait longer for a lock.

import { gracesInBudget } from '../../model/ha/keeper.ts';
import type { VmId } from '../../model/ids.ts';
import { daemonGraceMs, hasSecondPath } from '../../model/settings/settings.ts';
import type { Point } from '../../ports/probe.ts';
import type { VirtualGuest } from '../world/guest/guest.ts';
import type { Machine, Observer } from '../world/machine.ts';
import type { VirtualNetwork } from '../world/network.ts';
import type { Watch } from './checker.ts';
import { Checker } from './checker.ts';

const sampleMs = 100;
/** For the master's next query of a lock, and for the drift of clocks. */
const slackMs = 1000;

/** Since when each condition has held without a break; infinite: it does not hold. */
class Spells {
  readonly #sinceMs = new Map<string, number>();

  note(key: string, holds: boolean, nowMs: number): void {
    if (!holds) this.#sinceMs.delete(key);
    else if (!this.#sinceMs.has(key)) this.#sinceMs.set(key, nowMs);
  }

  since(key: string): number {
    return this.#sinceMs.get(key) ?? Number.POSITIVE_INFINITY;
  }
}

interface Watched {
  /** Something other than its daemon's fault may have cost the guest its lock. */
  isExcused: boolean;
  wasRunning: boolean;
  pausedMs: number;
}

export class Grace extends Checker implements Observer {
  readonly #leaseMs = this.world.options.timings.leaseDurationMs;
  readonly #spells = new Spells();
  readonly #guests = new WeakMap<VirtualGuest, Watched>();
  readonly #pausedMsOn = new Map<Machine, number>();
  #graceMs = daemonGraceMs(undefined);

  constructor(watch: Watch) {
    super(watch);
    this.#sample();
  }

  reached(taker: Machine, point: Point): void {
    if (point.at !== 'lock.taken' || !point.byHa) return;
    for (const machine of this.world.machines) {
      const guest = machine.guests.get(point.vm);
      if (guest?.state !== 'paused' || this.#guests.get(guest)?.isExcused !== false) continue;
      const text = `${taker.name} takes ${guest.name}, although only the daemon of ${machine.name} has failed`;
      this.report('daemon-fault-spares-guests', text);
    }
  }

  #sample(): void {
    const world = this.world;
    const nowMs = world.time.now();
    const settings = world.answering()?.host?.settings;
    const graceMs = settings === undefined ? this.#graceMs : daemonGraceMs(settings);
    const isWhole = world.networks('both').every((network) => network.isWhole);
    this.#spells.note('usual', isWhole && graceMs === this.#graceMs, nowMs);
    this.#graceMs = graceMs;
    for (const machine of world.machines) this.#sampleMachine(machine, nowMs);
    for (const { vm, name, lock } of this.ledger.namespaces()) {
      if (lock.holder !== null) this.#checkWait(vm, name, world.machine(lock.holder), nowMs);
    }
    world.time.after(sampleMs, () => this.#sample());
  }

  #sampleMachine(machine: Machine, nowMs: number): void {
    const { name, host, keeper } = machine;
    const { machines, storageNetwork, haNetwork } = this.world;
    const others = machines.filter((one) => one !== machine);
    const isCut = (network: VirtualNetwork) => others.every((it) => network.isCut(name, it.name));
    const isLinked = others.some((it) => !storageNetwork.isCut(name, it.name));
    const answers = host !== null && !machine.isFrozen;
    const note = (key: string, holds: boolean) => this.#spells.note(`${key} ${name}`, holds, nowMs);
    note('answers', answers);
    note('silent', !answers);
    note('linked', isLinked && others.some((it) => !haNetwork.isCut(name, it.name)));
    note('dead', !machine.isPowered || (isCut(storageNetwork) && isCut(haNetwork)));
    note('no storage', !isLinked && host !== null && !hasSecondPath(host.settings));
    note('kept', keeper?.process?.isFrozen === false);
    const guests = [...machine.guests.values()];
    if (guests.some(({ state }) => state === 'paused'))
      this.#pausedMsOn.set(machine, (this.#pausedMsOn.get(machine) ?? 0) + sampleMs);
    for (const guest of guests) this.#sampleGuest(machine, guest, nowMs);
  }

  #sampleGuest(machine: Machine, guest: VirtualGuest, nowMs: number): void {
    const lasts = (key: string) => nowMs - this.#spells.since(key);
    const watched = this.#guests.get(guest) ?? { isExcused: true, wasRunning: true, pausedMs: 0 };
    this.#guests.set(guest, watched);
    const isRunning = guest.state === 'running';
    const answersMs = lasts(`answers ${machine.name}`);
    const usualMs = Math.min(lasts('usual'), lasts(`kept ${machine.name}`));
    watched.pausedMs = isRunning ? 0 : watched.pausedMs + sampleMs;
    const isSpent =
      watched.pausedMs >= this.#graceMs - slackMs ||
      (this.#pausedMsOn.get(machine) ?? 0) >= (gracesInBudget - 1) * this.#graceMs;
    const lacksVoters = !isRunning && answersMs >= (watched.wasRunning ? 0 : 2 * this.#leaseMs);
    if (usualMs < this.#leaseMs || isSpent || lacksVoters) watched.isExcused = true;
    else if (isRunning && answersMs >= slackMs) watched.isExcused = false;
    watched.wasRunning = isRunning;
    this.#spells.note(`exited ${machine.name} ${guest.vm}`, guest.state === 'exited', nowMs);
  }

  #checkWait(vm: VmId, name: string, holder: Machine, nowMs: number): void {
    const leaseMs = this.#leaseMs;
    const since = (key: string) => this.#spells.since(`${key} ${holder.name}`);
    const exitedAtMs = holder.guests.has(vm)
      ? this.#spells.since(`exited ${holder.name} ${vm}`)
      : Number.POSITIVE_INFINITY;
    // A daemon that was silent a moment before the cut gets time to regain its leases.
    const wasCalm = since('answers') < since('no storage') - leaseMs;
    const cutAtMs = Math.max(since('no storage'), since('answers'));
    const dueAtMs = Object.entries({
      'is dead or cut off': since('dead') + leaseMs,
      'has no storage network': cutAtMs + (wasCalm ? 2 : 5) * leaseMs,
      'has lost the guest': Math.max(since('silent'), exitedAtMs) + leaseMs,
      'has had its grace': since('silent') + leaseMs + this.#graceMs,
    });
    const [why] = dueAtMs.find(([, atMs]) => nowMs > atMs + slackMs) ?? [];
    if (why === undefined || !this.#waitsForLock(vm, holder, nowMs)) return;
    this.report('grace-is-bounded', `HA waits for the lock of ${name}, but ${holder.name} ${why}`);
  }

  /** Only if the other hosts have been calm for a while: a voter that restarts or was cut off waits for a lease, too. */
  #waitsForLock(vm: VmId, holder: Machine, nowMs: number): boolean {
    const others = this.world.machines.filter((one) => one !== holder);
    const calmAtMs = Math.max(
      ...others.flatMap(({ name }) =>
        ['answers', 'linked'].map((key) => this.#spells.since(`${key} ${name}`)),
      ),
    );
    if (nowMs < calmAtMs + 2 * this.#leaseMs + slackMs) return false;
    return others.some(({ name, host }) => {
      const { master = null, waiting = [] } = host?.manager.ha.status() ?? {};
      return master === name && waiting.some((it) => it.vm === vm && it.reason === 'lock');
    });
  }
}

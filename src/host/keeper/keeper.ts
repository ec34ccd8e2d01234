// The decisions of a host's keeper, the process that tells a silent daemon from a dead host. When the daemon's pulse stops, it
// asks the voters to hold the locks of the guests until a daemon has regained their leases, and it kills a daemon that
// hangs. See docs/internals/protocols/keeper.md.

import { GraceAccount, type HoldRequest, type Pulse } from '../../model/ha/keeper.ts';
import type { Epoch, HostId, VmId } from '../../model/ids.ts';
import type { Clock, Timer } from '../../ports/clock.ts';

export interface KeeperPorts {
  readonly clock: Pick<Clock, 'now' | 'after'>;
  /** Sets the hosts to stay connected to. */
  setVoters(voters: ReadonlySet<HostId>): void;
  /** Sends the request to each of them that can be reached. */
  ask(request: HoldRequest): void;
  /** Sets the guests to watch. */
  watch(vms: readonly VmId[]): void;
  /** Whether a watched guest is known to have exited. */
  hasExited(vm: VmId): boolean;
  killDaemon(silentMs: number): void;
  exit(): void;
}

const maxRepeatMs = 250;
/** A longer time between two rounds was a stall of the keeper itself, which proves nothing about the daemon. */
const maxRoundMs = 1000;

/** The time from a silence of the daemon until its leases are renewed. */
interface Outage {
  roundAtMs: number;
  /** The silence that the keeper has witnessed; null: the daemon is back. */
  silentMs: number | null;
  /** When the last silence ended. */
  backAtMs: number;
}

export class Keeper {
  readonly #ports: KeeperPorts;
  readonly #account = new GraceAccount();
  #last: { readonly pulse: Pulse; readonly atMs: number } | null = null;
  #daemon: 'connected' | 'killed' | 'gone' = 'gone';
  #locks = new Map<VmId, Epoch>();
  #voters: ReadonlySet<HostId> = new Set();
  #outage: Outage | null = null;
  #silenceTimer: Timer | null = null;
  #roundTimer: Timer | null = null;

  constructor(ports: KeeperPorts) {
    this.#ports = ports;
  }

  /** Whether the keeper could exit without harm to a guest. */
  get isIdle(): boolean {
    return this.#outage === null;
  }

  pulse(pulse: Pulse): void {
    const { clock } = this.#ports;
    const nowMs = clock.now();
    const outage = this.#outage;
    this.#last = { pulse, atMs: nowMs };
    this.#daemon = 'connected';
    this.#silenceTimer?.cancel();
    this.#silenceTimer = clock.after(pulse.silentAfterMs, () => this.#fellSilent());
    if (outage !== null && outage.silentMs !== null) {
      outage.silentMs = null;
      outage.backAtMs = nowMs;
    }
    // A lease that lapses without a silence is that of a host that is cut off, and other hosts must not wait for it.
    const mayRegain = outage !== null && nowMs - outage.backAtMs < pulse.regainMs;
    const kept = pulse.locks.filter(
      ([vm, epoch, lease]) => lease !== 'lapsed' || (mayRegain && this.#locks.get(vm) === epoch),
    );
    this.#locks = new Map(kept.map(([vm, epoch]) => [vm, epoch]));
    if (kept.every(([, , lease]) => lease === 'renewed')) this.#endOutage();
    // A new daemon may not know its voters yet.
    this.#voters = new Set([...pulse.voters, ...(this.isIdle ? [] : this.#voters)]);
    this.#ports.setVoters(this.#voters);
  }

  /** The daemon's process has ended, or the daemon has stopped its host. */
  daemonEnded(): void {
    this.#daemon = 'gone';
    if (this.#last === null) this.#ports.exit();
    else this.#fellSilent();
  }

  #fellSilent(): void {
    const nowMs = this.#ports.clock.now();
    this.#silenceTimer?.cancel();
    const silentMs = this.#outage?.silentMs ?? this.#last?.pulse.silentAfterMs ?? 0;
    this.#outage = { roundAtMs: nowMs, silentMs, backAtMs: nowMs };
    this.#round();
  }

  #endOutage(): void {
    if (this.#outage === null) return;
    this.#outage = null;
    this.#roundTimer?.cancel();
    this.#ports.watch([]);
  }

  #round(): void {
    const [outage, last] = [this.#outage, this.#last];
    if (outage === null || last === null) return;
    const { clock } = this.#ports;
    const { pulse } = last;
    const nowMs = clock.now();
    if (outage.silentMs !== null) outage.silentMs += Math.min(nowMs - outage.roundAtMs, maxRoundMs);
    outage.roundAtMs = nowMs;
    this.#roundTimer?.cancel();
    this.#roundTimer = clock.after(Math.min(pulse.leaseMs / 16, maxRepeatMs), () => this.#round());
    this.#ask(pulse, nowMs - last.atMs);
    if (this.#daemon === 'connected' && (outage.silentMs ?? 0) >= pulse.hungAfterMs) {
      this.#daemon = 'killed';
      this.#ports.killDaemon(Math.round(nowMs - last.atMs));
    }
    if (this.#daemon === 'gone' && this.#locks.size === 0) this.#ports.exit();
  }

  #ask({ locks, leaseMs, graceMs }: Pulse, sincePulseMs: number): void {
    if (this.#locks.size === 0) return;
    const ports = this.#ports;
    ports.watch([...this.#locks.keys()]);
    for (const vm of this.#locks.keys()) if (ports.hasExited(vm)) this.#locks.delete(vm);
    const isNeeded =
      sincePulseMs > leaseMs ||
      locks.some(([vm, , lease]) => lease === 'lapsed' && this.#locks.has(vm));
    const forMs = this.#account.allow(ports.clock.now(), leaseMs / 2, graceMs, isNeeded);
    if (forMs === 0) this.#locks.clear();
    ports.ask({ locks: [...this.#locks], forMs });
  }
}

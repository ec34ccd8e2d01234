// The keeper of a simulated machine: the production `Keeper` in a process of its own. A request reaches each voter to which one of the
// two networks is open, and is lost otherwise.

import { Keeper } from '../../host/keeper/keeper.ts';
import type { HoldRequest, Pulse } from '../../model/ha/keeper.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import type { Keepers } from '../../ports/keepers.ts';
import type { VirtualNetwork } from './network.ts';
import type { Process } from './process.ts';
import type { VirtualTime } from './time.ts';

/** How long a keeper's process takes to start. */
const startMs = 150;
const delayMs = 0.4;

export interface KeeperSurroundings {
  readonly name: HostId;
  readonly time: VirtualTime;
  readonly networks: readonly VirtualNetwork[];
  newProcess(): Process;
  keeperOf(host: HostId): VirtualKeeper | null;
  hasExited(vm: VmId): boolean;
  killDaemon(): void;
}

export class VirtualKeeper {
  readonly #with: KeeperSurroundings;
  #run: { readonly process: Process; readonly keeper: Keeper } | null = null;
  #isStarting = false;
  /** The machine's present daemon, as the receiver of all keepers' requests. */
  #deliver: ((from: HostId, request: HoldRequest) => void) | null = null;

  constructor(surroundings: KeeperSurroundings) {
    this.#with = surroundings;
  }

  /** Null: no keeper runs. */
  get process(): Process | null {
    return this.#run?.process ?? null;
  }

  port(daemon: Process): Keepers {
    return {
      pulse: (pulse) => daemon.receive(() => this.#pulse(daemon, pulse)),
      onRequest: (listener) => {
        this.#deliver = (from, request) => daemon.receive(() => listener(from, request));
      },
    };
  }

  daemonEnded(): void {
    const run = this.#run;
    if (run !== null) this.#with.time.after(0, () => run.keeper.daemonEnded(), run.process);
  }

  kill(): void {
    this.#run?.process.kill();
    this.#run = null;
  }

  #pulse(daemon: Process, pulse: Pulse): void {
    const { time } = this.#with;
    const run = this.#run;
    if (run !== null) return void time.after(0, () => run.keeper.pulse(pulse), run.process);
    if (this.#isStarting) return;
    this.#isStarting = true;
    time.after(startMs, () => {
      this.#isStarting = false;
      if (!daemon.isAlive || daemon.isFrozen) return;
      this.#start();
      this.#pulse(daemon, pulse);
    });
  }

  #start(): void {
    const process = this.#with.newProcess();
    let voters: ReadonlySet<HostId> = new Set();
    const keeper = new Keeper({
      clock: process,
      setVoters(hosts) {
        voters = hosts;
      },
      ask: (request) => {
        for (const voter of voters) this.#send(voter, request);
      },
      watch() {},
      hasExited: (vm) => this.#with.hasExited(vm),
      killDaemon: () => this.#with.killDaemon(),
      exit: () => this.kill(),
    });
    this.#run = { process, keeper };
  }

  #send(to: HostId, request: HoldRequest): void {
    const { name, time, networks } = this.#with;
    const isOpen = (network: VirtualNetwork) =>
      !network.isCut(name, to) && !network.isCut(to, name);
    if (to !== name && !networks.some(isOpen)) return;
    const voter = this.#with.keeperOf(to);
    if (voter !== null) time.after(delayMs, () => voter.#deliver?.(name, request));
  }
}

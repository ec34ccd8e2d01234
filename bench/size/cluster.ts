// A large simulated cluster in three rooms, whose daemons are charged for their CPU time.

import { crc32 } from 'node:zlib';
import type { Manager } from '../../src/manager/api.ts';
import type { ScheduleBackend } from '../../src/manager/recovery/backup/schedules/context.ts';
import type { EventType } from '../../src/model/events.ts';
import { type Timings, timings } from '../../src/model/limits.ts';
import { settlePromises } from '../../src/platform/promises.ts';
import { type Clock, pause } from '../../src/ports/clock.ts';
import type { Machine } from '../../src/simulator/world/machine.ts';
import { virtualSoftware } from '../../src/simulator/world/software.ts';
import { World, type WorldHost } from '../../src/simulator/world/world.ts';
import { ChargedProcess, Meter } from './charged-process.ts';

export interface Size {
  readonly hosts: number;
  readonly vms: number;
  /** Of each host, and of each VM. */
  readonly drives: number;
  readonly disks: number;
  /** How many blocks of each disk a guest uses. */
  readonly blocks: number;
}

const GiB = 2 ** 30;
const rooms = 3;
/** So many VMs are asked for at once while the cluster is set up. */
const batch = 200;
const backupMs = 2000;
const progressMs = 60_000;

export class LargeCluster {
  readonly size: Size;
  readonly world: World;
  readonly meter = new Meter();
  /** All daemons read these, so a play can shorten a delay. */
  readonly timings: Record<keyof Timings, number> = { ...timings };
  /** The names of the guests that have been paused because their lease ran out. */
  readonly paused = new Set<string>();
  /** The text of the last event of each type. */
  readonly #events = new Map<EventType, string>();
  #backups = 0;
  #toldAtMs = performance.now();

  constructor(size: Size) {
    const { meter } = this;
    const settle = settlePromises();
    this.size = size;
    this.world = new World({
      seed: 1,
      networks: 'separate',
      loss: { storage: 0, ha: 0 },
      timings: this.timings,
      workload: { intervalMs: 10_000, blocks: size.blocks },
      settle,
      crc32,
      log: null,
      hosts: Array.from({ length: size.hosts }, (_, index) => hostOf(size, index)),
      newDaemon: ({ name: host }, clock) =>
        new ChargedProcess({ host, time: this.world.time, meter, settle }, clock),
      parts: (_, clock) => ({ scheduleBackend: this.#backend(clock) }),
    });
    for (const machine of this.world.machines)
      machine.software = virtualSoftware(machine, this.world.time);
    this.world.observe({
      emitted: (_, { type, text, vmName }) => {
        this.#events.set(type, text);
        if (type === 'vm.paused') this.paused.add(String(vmName));
      },
      daemonFailed: ({ name }, error) => console.error(`The daemon of ${name} has failed:`, error),
    });
  }

  /** That of the last host that is up. */
  get manager(): Manager {
    const manager = this.world.machines.findLast(({ host }) => host !== null)?.host?.manager;
    if (manager === undefined) throw new Error('no host is up');
    return manager;
  }

  /** Creates and starts the VMs, each through its own host. None of that is charged. */
  setUp(): void {
    const { world, size } = this;
    for (const machine of world.machines) machine.powerOn();
    this.until('the boot', () => this.#hasMaster(world.machines));
    const diskBytes = Array.from({ length: size.disks }, () => GiB);
    this.#forEachVm((manager, name) => {
      world.addVm(name, diskBytes);
      const disks = diskBytes.map((sizeBytes) => ({ sizeBytes }));
      return manager.createVm({ name, memoryBytes: GiB, disks });
    });
    this.#forEachVm((manager, name, { name: on }) => manager.startVm(name, { on }));
    this.untilAllRun();
    world.time.advance(15_000);
  }

  until(what: string, condition: () => boolean, limitMs = 600_000): void {
    const { time } = this.world;
    const beganMs = time.now();
    const hasEnded = (): boolean => {
      this.#tellProgress(what, time.now() - beganMs);
      return condition();
    };
    if (!time.advanceUntil(hasEnded, limitMs, 1000))
      throw new Error(`${what} has not ended after ${limitMs / 1000} s`);
  }

  /** A play of the full size can take an hour. */
  #tellProgress(what: string, waitedMs: number): void {
    if (performance.now() - this.#toldAtMs < progressMs) return;
    this.#toldAtMs = performance.now();
    const backups = this.#backups > 0 ? `, ${this.#backups} backups` : '';
    console.error(`waiting for ${what}: ${Math.round(waitedMs / 1000)} simulated s${backups}`);
  }

  untilEvent(success: EventType, failure: EventType): void {
    const events = this.#events;
    this.until(success, () => events.has(success) || events.has(failure), 7_200_000);
    if (events.has(failure)) throw new Error(events.get(failure));
  }

  untilAllRun(): void {
    const { machines } = this.world;
    const running = ({ guests }: Machine): number =>
      [...guests.values()].filter(({ state }) => state === 'running').length;
    const allRun = () => machines.reduce((sum, one) => sum + running(one), 0) === this.size.vms;
    this.until('the start of the VMs', allRun);
    this.until('their protection', () => this.manager.status().vms.protected === this.size.vms);
  }

  /** Powers the machines on, and waits until their replicas are in sync again. */
  bringBack(machines: readonly Machine[]): void {
    for (const machine of machines) machine.powerOn();
    this.until('the boot', () => this.#hasMaster(machines));
    this.untilAllRun();
    this.untilRepaired();
    this.until('the return of the votes', () => this.#areVotesHome());
  }

  untilRepaired(): void {
    this.until('the repair', () => this.manager.status().vms.degraded === 0);
  }

  #areVotesHome(): boolean {
    return this.manager.objects({}).every(({ homeVoters }) => homeVoters === undefined);
  }

  #hasMaster(machines: readonly Machine[]): boolean {
    return machines.every(({ host }) =>
      host?.manager.hosts().some(({ state }) => state === 'master'),
    );
  }

  #forEachVm(ask: (manager: Manager, name: string, machine: Machine) => Promise<unknown>): void {
    const { machines, time } = this.world;
    for (let from = 0; from < this.size.vms; from += batch) {
      const asked = Array.from({ length: Math.min(batch, this.size.vms - from) }, (_, at) => {
        const machine = machines[(from + at) % machines.length];
        if (!machine?.host) throw new Error('a host is down');
        return ask(machine.host.manager, `vm-${from + at + 1}`, machine);
      });
      time.await(Promise.all(asked), 120_000);
    }
  }

  /** A backup only takes time: its data is the work of another process. */
  #backend(clock: Clock): ScheduleBackend {
    const repository = { id: 'simulated', encrypted: false };
    const backUp = async () => {
      await pause(clock, backupMs);
      return { id: `backup-${++this.#backups}`, missingDisks: [] };
    };
    return {
      runBackup: () => ({ done: backUp() }),
      repositories: {
        open: async () => repository,
        list: async () => ({ repository, backups: [], unreadable: [] }),
        prune: () => ({ done: Promise.resolve({ freedBytes: 0 }), cancel() {} }),
      },
    };
  }
}

function hostOf({ hosts, vms, drives }: Size, index: number): WorldHost {
  return {
    name: `h${index + 1}`,
    kind: 'full',
    site: `room-${1 + (index % rooms)}`,
    drift: 0,
    cpus: 64,
    memoryBytes: Math.max(512, (4 * vms) / hosts) * GiB,
    diskBytes: 480e9,
    devices: Array.from({ length: drives }, (_, at) => ({
      name: `drive${at + 1}`,
      class: 'large',
      diskBytes: 8e12,
    })),
  };
}

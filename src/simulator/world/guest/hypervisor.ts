// The guest driver of a simulated machine: it starts guests, finds those that an earlier daemon left, and connects the
// streams of migrations.

import { HoldfastError } from '../../../model/errors.ts';
import type { HostId, VmId } from '../../../model/ids.ts';
import type { HostCapabilities } from '../../../model/vm/capabilities.ts';
import { type PathDisk, unusableText } from '../../../model/vm/path-disk.ts';
import type { RuleCounts } from '../../../model/vm/port-rules.ts';
import type {
  Guest,
  GuestDriver,
  GuestLaunch,
  PathLock,
  ServedDisk,
} from '../../../ports/guests.ts';
import { layersOfDisks } from '../../../ports/hypervisor/disk-layers.ts';
import type { IncomingRequest, OutgoingRequest } from '../../../ports/hypervisor/migration.ts';
import type { FileClient } from '../disk/file-client.ts';
import { virtualLayerFormat } from '../layers/format.ts';
import type { Process } from '../process.ts';
import type { LocalStreams } from '../streams.ts';
import type { VirtualTime } from '../time.ts';
import { type GuestSurroundings, VirtualGuest } from './guest.ts';
import { GuestHandle } from './guest-handle.ts';
import { StreamReceiver, StreamSender } from './migration.ts';
import type { VirtualPassthrough } from './passthrough.ts';
import { lockingDisks } from './path-locks.ts';
import { loadMs, MemorySaver, readSavedMemory } from './saved-memory.ts';

/** The part of `Machine` that the driver reads. Tests change it at any time. */
interface GuestHost {
  readonly name: HostId;
  readonly guests: Map<VmId, VirtualGuest>;
  readonly incoming: Map<VirtualGuest, StreamReceiver | null>;
  readonly cpus: number;
  readonly memoryBytes: number;
  readonly capabilities: HostCapabilities;
  readonly passthrough: VirtualPassthrough;
  readonly startFailure: HoldfastError | null;
  readonly startsFailUntilMs: ReadonlyMap<string, number>;
  readonly comesUpMs: number;
  readonly bootProblem: string | null;
  readonly sharedStorageProblem: string | null;
  readonly pathLookMs: number;
  readonly pathIds: ReadonlyMap<string, string>;
  readonly recoverMs: number;
  readonly ruleCounts: RuleCounts;
}

interface HypervisorWorld {
  readonly time: VirtualTime;
  readonly streams: LocalStreams;
  surroundings(launch: GuestLaunch): GuestSurroundings;
  machine(name: string): GuestHost;
  streamTo(target: HostId): () => boolean;
  usedBlocks(disk: number): number[];
  pathLock(path: string): PathLock;
  /** Gives the disk at `path` a second name. */
  link(path: string, name: string): void;
}

/** From the order to start a guest until its process runs. */
const spawnMs = 100;

export class Hypervisor {
  readonly #host: GuestHost;
  readonly #world: HypervisorWorld;
  #receivers = 0;
  /** Those of its guests, and of former ones whose requests the kernel keeps. */
  #clients: FileClient[] = [];

  constructor(host: GuestHost, world: HypervisorWorld) {
    this.#host = host;
    this.#world = world;
  }

  driver(daemon: Process): GuestDriver {
    const host = this.#host;
    const pause = (ms: number) => this.#world.time.pause(ms, daemon);
    return {
      accelerator: 'none',
      layerFormat: virtualLayerFormat(this.#world, daemon),
      capabilities: () => host.passthrough.offer(host.capabilities),
      passthrough: host.passthrough.port(daemon),
      capacity: () => ({ cpus: host.cpus, memoryBytes: host.memoryBytes }),
      recover: async () => {
        if (host.recoverMs > 0) await pause(host.recoverMs);
        this.killIncoming();
        for (const guest of [...host.guests.values()]) if (guest.isHeld) guest.kill();
        const handles = [...host.guests.values()].map((guest) => this.#handle(guest, daemon));
        for (const guest of host.guests.values()) {
          // Its saved memory may be committed, so it continues only at its next `resume`.
          if (guest.isSaving) guest.pause();
          guest.isSaving = false;
          guest.continueProcessors();
        }
        return handles;
      },
      bootProblem: async () => host.bootProblem,
      ruleCounts: async () => host.ruleCounts,
      targetFiles: {
        create: async (path, draft) => this.#world.link(path, draft),
        remove: async () => {},
      },
      pathHead: async () => null,
      isPathDrained: async () => !this.#clients.some((it) => it.isOrphaned && it.hasRequests),
      pathLock: async (path) => this.#world.pathLock(path),
      pathIdentity: async (path) =>
        host.sharedStorageProblem === null ? [host.pathIds.get(path) ?? `nfs:${path}`] : null,
      pathProblem: async () => {
        if (host.pathLookMs > 0) await pause(host.pathLookMs);
        return host.sharedStorageProblem;
      },
      start: (launch) => this.#start(launch, null, daemon),
      startIncoming: (launch, request) => this.#start(launch, request, daemon),
      startFromSavedMemory: (launch, from) => this.#load(launch, from, daemon),
    };
  }

  killIncoming(): void {
    for (const guest of this.#host.incoming.keys()) guest.kill();
  }

  async #load(launch: GuestLaunch, from: ServedDisk, daemon: Process): Promise<Guest> {
    const { time, streams } = this.#world;
    const saved = await readSavedMemory({ time, streams, daemon }, from);
    const disks = launch.disks.filter(({ name }) => saved.disks.includes(name));
    const layers = layersOfDisks(saved.disks, launch.layers);
    const request = { source: this.#host.name, machine: saved.hardware };
    const handle = await this.#start({ ...launch, disks, layers }, request, daemon);
    const receiver = [...this.#host.incoming].find(([{ vm }]) => vm === launch.vm)?.[1];
    time.after(loadMs(launch.memoryBytes), () => receiver?.load(saved.memory), daemon);
    return handle;
  }

  #start(launch: GuestLaunch, request: IncomingRequest | null, daemon: Process): Promise<Guest> {
    const { time } = this.#world;
    return new Promise((resolve, reject) => {
      const spawn = () => {
        const guest = this.#spawn(launch, request, daemon);
        if (guest instanceof HoldfastError) return reject(guest);
        const kept = this.#clients.filter((it) => it.hasRequests || !it.hasExited());
        this.#clients = [...kept, guest.paths.client];
        const handle = this.#handle(guest, daemon);
        // The start resolves when the guest answers, or when its guard has stopped it.
        const look = (leftMs: number) => {
          guest.extend(launch.leaseDeadline?.() ?? 0);
          if (leftMs <= 0 || guest.state !== 'running') resolve(handle);
          else time.after(Math.min(leftMs, 100), () => look(leftMs - 100), daemon);
        };
        const opened = (problem: string | null) => {
          if (problem !== null) {
            guest.kill();
            reject(failure(launch, `cannot open its image: ${problem}`));
          } else if (this.#host.comesUpMs < Number.POSITIVE_INFINITY) look(this.#host.comesUpMs);
        };
        guest.openImages((problem) => daemon.receive(() => opened(problem)));
      };
      time.after(spawnMs, spawn, daemon);
    });
  }

  #spawn(
    launch: GuestLaunch,
    request: IncomingRequest | null,
    daemon: Process,
  ): VirtualGuest | HoldfastError {
    const { time } = this.#world;
    const { guests, incoming, startFailure, startsFailUntilMs } = this.#host;
    if (startFailure !== null) return startFailure;
    if (time.now() < (startsFailUntilMs.get(launch.name) ?? 0)) {
      return failure(launch, 'exited while it was starting');
    }
    const all = [...guests.values(), ...incoming.keys()];
    if (all.some(({ vm, state }) => vm === launch.vm && state !== 'exited')) {
      return failure(launch, 'has a guest here already');
    }
    const isLocked = ({ path }: PathDisk) => this.#world.pathLock(path).isHeld;
    const locked = request === null ? lockingDisks(launch).find(isLocked) : undefined;
    if (locked !== undefined) {
      const text = unusableText(launch.name, locked, this.#host.name, 'it is locked');
      return new HoldfastError('path-unusable', text, { details: { kind: 'disk-locked' } });
    }
    const surroundings = this.#world.surroundings(launch);
    // The guard refuses a guest that it would have to stop at once.
    if (launch.deadlineMs <= surroundings.clock.now())
      return failure(launch, 'is past its deadline');
    const { cpu, qemuVersion } = this.#host.capabilities;
    const slots = request === null ? this.#host.passthrough.allocate(launch) : [];
    if (slots instanceof HoldfastError) return slots;
    const guest = new VirtualGuest(
      { ...surroundings, cpuVendor: cpu?.vendor, qemuVersion, slots },
      launch,
      request !== null,
    );
    if (launch.isPrestarted === true) incoming.set(guest, null);
    else if (request === null) {
      guests.set(launch.vm, guest);
      surroundings.changed(guest);
    } else if (request.machine === guest.hardware) {
      this.#receivers += 1;
      incoming.set(guest, new StreamReceiver(time, daemon, guest, this.#receivers));
    } else {
      guest.kill();
      const text = `VM ${launch.name} was built with other hardware than it has: ${guest.hardware}`;
      return new HoldfastError('conflict', text);
    }
    return guest;
  }

  #handle(guest: VirtualGuest, daemon: Process): GuestHandle {
    const world = this.#world;
    const send = (sent: VirtualGuest, { target, endpoint, ...limits }: OutgoingRequest) => {
      const receivers = [...world.machine(target).incoming.values()];
      const receiver = receivers.find((one) => one?.endpoint === endpoint) ?? null;
      if (receiver === null) {
        throw new HoldfastError('guest-failed', `${target} does not accept the stream`);
      }
      receiver.guest.devices.portRules = sent.devices.portRules;
      const isLinked = world.streamTo(target);
      return new StreamSender(
        { time: world.time, daemon, guest: sent, receiver, isLinked },
        limits,
      );
    };
    const receiver = this.#host.incoming.get(guest) ?? undefined;
    const { time, streams } = world;
    const save = (to: ServedDisk) => new MemorySaver({ time, streams, daemon }, guest, to);
    return new GuestHandle(guest, daemon, { send, save, ...(receiver && { receiver }) });
  }
}

function failure({ name }: GuestLaunch, why: string): HoldfastError {
  return new HoldfastError('guest-failed', `${name} ${why}`);
}

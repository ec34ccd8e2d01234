// A simulated cluster for the disk layer alone: hosts that store the components of one disk, and a writer that moves
// between them. The disk's record is a variable whose updates can fail, be delayed or lose their reply. The test
// controls the lease.

import { HoldfastError } from '../../src/model/errors.ts';
import { supportedLevel } from '../../src/model/feature-level.ts';
import {
  componentId,
  epoch,
  type HostId,
  hostId,
  objectId,
  revision,
  storeId,
  vmId,
} from '../../src/model/ids.ts';
import type { JsonValue } from '../../src/model/json.ts';
import { timings } from '../../src/model/limits.ts';
import {
  type Blueprint,
  type Component,
  components,
  type DiskRecord,
} from '../../src/model/record.ts';
import { createPeer, type Peer } from '../../src/peer/peer.ts';
import type { Clock } from '../../src/ports/clock.ts';
import { DiskError } from '../../src/ports/disk.ts';
import { noProbe } from '../../src/ports/probe.ts';
import { liveBlocks } from '../../src/simulator/checkers/storage/live-blocks.ts';
import type { BadBlock } from '../../src/storage/block/messages.ts';
import { layOver } from '../../src/storage/component/ring/ring-format.ts';
import { Scrubs } from '../../src/storage/component/scrub/scrubs.ts';
import { type ComponentStore, createComponentStore } from '../../src/storage/component/store.ts';
import { type Device, type DevicePool, soleDevice } from '../../src/storage/devices/pool.ts';
import { openDisk } from '../../src/storage/disk/disk.ts';
import { FailingReplicas } from '../../src/storage/disk/failing-replicas.ts';
import type { OpenDisk } from '../../src/storage/disk/open-disk.ts';
import { retainingPartials } from '../../src/storage/disk/retire-steps.ts';
import { RepairBudget } from '../../src/storage/mirror/copy/repair-budget.ts';
import type { Gate } from '../../src/storage/mirror/mirror.ts';
import { serveSalvage } from '../../src/storage/salvage/server.ts';
import { BlockOracle, blockBytes } from './block-oracle.ts';
import { SeededRandom } from './seeded-random.ts';
import { SilentLog } from './silent-log.ts';
import { TestDisk, TestNetwork, VirtualClock } from './virtual-ports.ts';

export interface DiskWorldOptions {
  readonly seed: number | string;
  /** Default: 3. */
  readonly hosts?: number;
  /** Hosts 1 to `copies` hold a copy each. */
  readonly copies?: number;
  readonly stripes?: number;
  readonly stripeBytes?: number;
  readonly sizeBytes?: number;
  /** Of the components. Default: 2. */
  readonly format?: 1 | 2;
  /** See `Probe.forcesRings`. Most random requests then cover whole blocks. */
  readonly forcesRings?: boolean;
}

/** Clears bits and brings copies back soon, so that this happens amid the faults. */
const hasty = { ...timings, bitmapClearMs: 60, resyncRetryMs: 100 };

interface Running {
  readonly clock: Clock & { kill(): void };
  readonly peer: Peer & { start(): void };
  readonly store: ComponentStore;
  readonly pool: DevicePool;
}

/** One opening of the disk by one host. */
export class Session {
  disk: OpenDisk | null = null;
  isOpen = true;
  isOver = false;
  /** The disk of this session must not answer any more. */
  isMute = false;
  pending = 0;
  lost = 0;
  /** When the last acknowledged flush was issued. */
  flushedAtMs = -1;
  readonly #waiting: (() => void)[] = [];
  readonly host: HostId;

  constructor(host: HostId) {
    this.host = host;
  }

  readonly gate: Gate = {
    isOpen: () => this.isOpen,
    pass: (proceed) => {
      if (this.isOpen) proceed();
      else this.#waiting.push(() => this.gate.pass(proceed));
    },
  };

  setGate(isOpen: boolean): void {
    this.isOpen = isOpen;
    if (isOpen) for (const proceed of this.#waiting.splice(0)) proceed();
  }
}

export class DiskWorld {
  readonly clock = new VirtualClock();
  readonly refusals = new FailingReplicas(this.clock);
  readonly random: SeededRandom;
  readonly network: TestNetwork;
  readonly log = new SilentLog();
  readonly hosts: readonly HostId[];
  readonly disks = new Map<HostId, TestDisk>();
  readonly running = new Map<HostId, Running>();
  /** Running hosts whose daemons have been told to end. */
  readonly stopping = new Set<HostId>();
  #oracle: BlockOracle | null = null;
  readonly trace: string[] = [];
  record: DiskRecord;
  session: Session | null = null;
  /** The highest latency that single operations of a device have now and then. */
  slowestMs = 1;
  /** Probability that a change of the record fails, or does not tell its outcome. */
  changeTrouble = 0;
  /** Blocks may be bad on all copies: reads may fail, and must not return what is wrong. */
  mayBeUnreadable = false;
  /** What becomes of the next changes of the record; after these, chance decides. */
  readonly fates: ('refused' | 'applied' | 'late')[] = [];
  /** By default the interval is so long that there is no scrub. */
  scrubIntervalMs = 1e9;
  /** How long it takes to end a guest that has seen lost writes. */
  endsGuestAfterMs = 1;
  /** When a host was last started. */
  startedAtMs = 0;
  /** Blocks in which bits were flipped and that were not repaired since, as events name them. */
  readonly corrupted = new Set<string>();
  /** The test has damaged a component's files. */
  isDamaged = false;
  readonly #forcesRings: boolean;
  #isCorrupted = false;
  #epoch = 0;
  #runs = 0;
  #stamp = 0;

  constructor(options: DiskWorldOptions) {
    this.random = new SeededRandom(options.seed);
    this.#forcesRings = options.forcesRings === true;
    this.hosts = Array.from({ length: options.hosts ?? 3 }, (_, index) =>
      hostId(`host-${index + 1}`),
    );
    this.network = new TestNetwork(this.clock, this.random.stream('network'), { giveUpMs: 30 });
    const stripes = options.stripes ?? 1;
    const sizeBytes = options.sizeBytes ?? 24 * 1024;
    const mirrors = this.hosts.slice(0, options.copies ?? 2).map((host, mirror) => ({
      stripes: Array.from({ length: stripes }, (_, stripe) => ({
        id: componentId(`disk.m${mirror}.s${stripe}`),
        host,
        store: storeId(host),
        sizeBytes: sizeBytes / stripes,
      })),
    }));
    this.record = {
      kind: 'disk',
      id: objectId('disk'),
      vm: vmId('vm'),
      name: 'disk0',
      revision: revision(1),
      policy: { failuresToTolerate: mirrors.length - 1, stripes },
      voters: [],
      sizeBytes,
      blueprint: { stripeBytes: options.stripeBytes ?? 4096, mirrors },
      inSync: mirrors.flatMap((mirror) => mirror.stripes.map((component) => component.id)),
      fence: { epoch: epoch(0), open: 0 },
      ...(options.format !== 1 && { format: 2 }),
    };
  }

  get format(): { readonly format?: 2 } {
    return this.record.format === 2 ? { format: 2 } : {};
  }

  /** Made on first use, because it is as large as the disk. */
  get oracle(): BlockOracle {
    this.#oracle ??= new BlockOracle(this.record.sizeBytes);
    return this.#oracle;
  }

  async start(): Promise<void> {
    for (const host of this.hosts) {
      const disk = new TestDisk(this.clock);
      const dice = this.random.stream(`latency of ${host}`);
      disk.latencyMs = () => dice.next() * dice.pick([0.1, 1, 1, this.slowestMs]);
      this.disks.set(host, disk);
      this.startHost(host);
    }
    await this.clock.run(1);
    const peer = (this.running.get(this.hosts[0] as HostId) as Running).peer;
    for (const { id, host, sizeBytes } of components(this.record.blueprint)) {
      const request: JsonValue = { component: id, object: 'disk', sizeBytes, ...this.format };
      await this.clock.wait(peer.ask(host, 'component.create', request, 5000));
    }
  }

  /** Of all hosts' stores. */
  floor = supportedLevel;

  note(text: string): void {
    this.trace.push(`${this.clock.now().toFixed(1)} ${text}`);
  }

  startHost(host: HostId): void {
    this.note(`start ${host}`);
    this.startedAtMs = this.clock.now();
    const clock = this.clock.process();
    const transport = this.network.attach(host);
    const peer = createPeer({ self: host, network: 'storage', transport, clock, log: this.log });
    this.#runs += 1;
    const pool = soleDevice(this.disk(host).attach());
    const store = createComponentStore({
      peer,
      clock,
      scrubs: new Scrubs(),
      scrubIntervalMs: this.scrubIntervalMs,
      timeoutMs: timings.componentTimeoutMs,
      onBadBlock: ({ component, offset }) => this.note(`found: offset ${offset} of ${component}`),
      pool,
      log: this.log,
      incarnation: this.#runs,
      isDeleted: () => false,
      diskOf: () => null,
      freeBytesForReplicas: () => Infinity,
      floor: () => this.floor,
      probe: { ...noProbe, forcesRings: this.#forcesRings },
    });
    serveSalvage(peer, pool, () => null);
    peer.on('component.bad', (_from, body, _payload, reply) => {
      const { component, offset } = body as unknown as BadBlock;
      if (this.session?.host === host) this.session.disk?.verify(component, offset);
      reply.ok(this.session?.host === host);
    });
    this.running.set(host, { clock, peer, store, pool });
    peer.start();
    transport.setPeers(
      new Map(this.hosts.filter((other) => other !== host).map((other) => [other, ''])),
    );
  }

  /** `power`: writes that were not synced may be lost; otherwise only the daemon ends. */
  crash(host: HostId, power: boolean): void {
    this.note(`${power ? 'cut power of' : 'kill'} ${host}`);
    this.running.get(host)?.clock.kill();
    this.running.delete(host);
    this.network.detach(host);
    if (power) this.disk(host).cutPower(this.random.stream('disk'));
    else this.disk(host).kill(this.random.stream('disk'));
    if (this.session?.host === host) this.endSession();
  }

  /** Tells the host's daemon to end, which it does in good order. */
  stopHost(host: HostId): void {
    const running = this.running.get(host);
    if (running === undefined || this.stopping.has(host)) return;
    this.note(`stop ${host}`);
    this.stopping.add(host);
    void running.store.close(running.pool.devices[0] as Device).then(() => {
      this.stopping.delete(host);
      this.crash(host, false);
    });
  }

  disk(host: HostId): TestDisk {
    return this.disks.get(host) as TestDisk;
  }

  /** Ends the present writer: its lease has ended, or its host has. */
  endSession(): void {
    if (this.session === null) return;
    this.note(`writer on ${this.session.host} is over`);
    this.session.isOver = true;
    this.session.setGate(false);
    this.session = null;
  }

  /** Opens the disk on a host, after the lease of the writer before has ended. */
  open(host: HostId, sameEpoch = false, guestRuns = true): void {
    this.endSession();
    const running = this.running.get(host);
    if (running === undefined) return;
    if (!sameEpoch) this.#epoch += 1;
    const session = new Session(host);
    this.session = session;
    this.note(`open on ${host} with epoch ${this.#epoch}`);
    const end = (why: string) => {
      this.note(`writer on ${host} ends: ${why}`);
      if (this.session === session) this.endSession();
    };
    void openDisk({
      object: this.record.id,
      name: 'disk',
      epoch: epoch(this.#epoch),
      guestRuns,
      onWritesLost: () => {
        this.note('writes lost');
        session.lost += 1;
        // A writer that is over may learn of it last: the guest of the next one is a new one.
        if (!session.isOver || this.session?.disk == null) this.oracle.writesLost();
        session.isMute = true;
        // The guest of this session is ended, and started anew.
        running.clock.after(this.endsGuestAfterMs, () => {
          if (this.session === session) this.open(host, false, false);
        });
      },
      onFenced: () => end('fenced'),
      onDeviceError: () => {},
      ownLink: {
        hasPassedSince: () => true,
        confirm: (_, done) => done(true),
        isBlackHole: () => false,
      },
      failingReplicas: this.refusals,
      onEvent: (type, text) => {
        this.note(`${type}: ${text}`);
        const isOfBlock = type === 'repaired' || type === 'unreadable';
        if (isOfBlock && !this.#isCorrupted && !this.isDamaged)
          this.oracle.problems.push(`nothing is wrong: ${text}`);
        const isOfFiles = type === 'replicaDamaged' || type === 'diverged';
        if (isOfFiles && !this.isDamaged) this.oracle.problems.push(`no file is damaged: ${text}`);
        if (type !== 'repaired') return;
        for (const one of [...this.corrupted]) if (text.includes(one)) this.corrupted.delete(one);
      },
      gate: session.gate,
      budget: new RepairBudget(running.clock),
      change: (_object, change) => this.#change(running.clock, change),
      isReachable: (other) => running.peer.isConnected(other),
      mayReturn: () => false,
      peer: running.peer,
      clock: running.clock,
      timings: hasty,
      log: this.log,
      probe: noProbe,
    }).then(
      (disk) => {
        session.disk = disk;
        this.note(`opened on ${host}`);
      },
      (error: unknown) => end(String(error)),
    );
  }

  write(fua: boolean): void {
    const session = this.session;
    if (session?.disk == null || session.pending > 20) return;
    const { offset, length } = this.#range();
    this.#stamp = (this.#stamp % 255) + 1;
    const bytes = new Uint8Array(length).fill(this.#stamp);
    const stamp = this.#stamp;
    this.note(`write ${stamp} to ${offset / blockBytes}+${length / blockBytes}`);
    const acknowledged = this.oracle.write(offset, bytes, fua);
    session.pending += 1;
    session.disk.write(offset, bytes, fua, (error) => {
      this.#answered(session, error);
      if (error !== null || session.isOver) return;
      this.note(`wrote ${stamp}`);
      acknowledged();
    });
  }

  zero(): void {
    const session = this.session;
    if (session?.disk == null || session.pending > 20) return;
    // The oracle expects requests in their order, which a TRIM of several regions does not keep.
    const { offset, length } = this.#range(false);
    const options = { unmap: this.random.chance(0.7), fua: this.random.chance(0.1) };
    const what = `zeros to ${offset / blockBytes}+${length / blockBytes}`;
    this.note(`${options.unmap ? 'unmaps ' : ''}${what}`);
    const acknowledged = this.oracle.write(offset, new Uint8Array(length), options.fua);
    session.pending += 1;
    session.disk.zero(offset, length, options, (error) => {
      this.#answered(session, error);
      if (error !== null || session.isOver) return;
      this.note(`wrote ${what}`);
      acknowledged();
    });
  }

  read(all = false): void {
    const session = this.session;
    if (session?.disk == null || session.pending > 20) return;
    const { offset, length } = all ? { offset: 0, length: this.record.sizeBytes } : this.#range();
    const check = this.oracle.read(
      offset,
      length,
      `read of ${session.host} at ${this.clock.now()}`,
    );
    session.pending += 1;
    session.disk.read(offset, length, (error, bytes) => {
      this.#answered(session, error);
      if (session.isOver) return;
      if (error === null) check(bytes);
      else if (!this.mayBeUnreadable && error.code !== 'stopped') {
        this.oracle.problems.push(`a read fails: ${error.message}`);
      }
    });
  }

  flush(): void {
    const session = this.session;
    if (session?.disk == null || session.pending > 20) return;
    const flushed = this.oracle.flush();
    const issuedAtMs = this.clock.now();
    session.pending += 1;
    session.disk.flush((error) => {
      this.#answered(session, error);
      if (error !== null || session.isOver) return;
      this.note('flushed');
      session.flushedAtMs = issuedAtMs;
      flushed();
    });
  }

  #answered(session: Session, error: HoldfastError | null): void {
    session.pending -= 1;
    if (error === null && session.isMute)
      this.oracle.problems.push('answers after a loss of writes');
  }

  /** Makes some change that another policy may ask for, and that keeps at least this many mirrors. */
  changeTree(leastMirrors: number): void {
    const { session, random } = this;
    const disk = session?.disk;
    if (session === null || disk == null) return;
    const policy = { ...this.record.policy, failuresToTolerate: leastMirrors - 1 };
    this.record = { ...this.record, policy };
    const { blueprint } = this.record;
    const hosts = this.hosts.filter((host) => !blueprint.mirrors.some((it) => isOn(it, host)));
    const told = (what: string, change: Promise<void>) => {
      change.then(
        () => this.note(`${what}: done`),
        (error: Error) => this.note(`${what}: ${error.message}`),
      );
    };
    const dice = random.next();
    const filling = disk.fillProgress();
    if (filling !== null) {
      if (dice < 0.15) told('give up', disk.abortLayoutChange(filling.next, 'nobody wants it'));
    } else if (dice < 0.5) {
      const mirrors = leastMirrors + random.below(4 - leastMirrors);
      const next = this.#tree(disk, 1 + random.below(3), this.#shuffledHosts().slice(0, mirrors));
      const parts = components(next).map((part) => `${part.id} on ${part.host}`);
      this.note(`restripe to ${parts.join(', ')}`);
      const make = () => this.#makeAll(session.host, components(next));
      told('restripe', disk.restripe(next, make));
    } else if (dice < 0.75 && hosts.length > 0) {
      const host = random.pick(hosts);
      const [model] = blueprint.mirrors;
      const suffix = disk.newSuffix();
      const stripes = (model?.stripes ?? []).map((one, stripe) => {
        const id = componentId(`disk.m9.s${stripe}.${suffix}`);
        return { id, host, store: storeId(host), sizeBytes: one.sizeBytes };
      });
      this.note(`add a mirror on ${host}`);
      const made = this.#makeAll(session.host, stripes);
      told(
        'add',
        made.then(() => disk.addMirror(stripes)),
      );
    } else if (blueprint.mirrors.length > leastMirrors) {
      const mirror = random.pick(blueprint.mirrors);
      this.note(`remove the mirror on ${mirror.stripes[0]?.host}`);
      const gone = new Set(mirror.stripes.map(({ id }) => id));
      told('remove', disk.removeMirror(gone));
    }
  }

  #shuffledHosts(): HostId[] {
    const weights = new Map(this.hosts.map((host) => [host, this.random.next()]));
    return [...this.hosts].sort((a, b) => (weights.get(a) ?? 0) - (weights.get(b) ?? 0));
  }

  #tree(disk: OpenDisk, stripes: number, hosts: readonly HostId[]): Blueprint {
    const { sizeBytes, blueprint } = this.record;
    const chunks = Math.ceil(sizeBytes / blueprint.stripeBytes);
    const suffix = disk.newSuffix();
    return {
      stripeBytes: blueprint.stripeBytes,
      mirrors: hosts.map((host, mirror) => ({
        stripes: Array.from({ length: stripes }, (_, stripe) => ({
          id: componentId(`disk.m${mirror}.s${stripe}.${suffix}`),
          host,
          store: storeId(host),
          sizeBytes: Math.ceil((chunks - stripe) / stripes) * blueprint.stripeBytes,
        })),
      })),
    };
  }

  async #makeAll(from: HostId, parts: readonly Component[]): Promise<void> {
    const peer = this.running.get(from)?.peer;
    for (const { id, host, sizeBytes } of parts) {
      const request: JsonValue = {
        component: id,
        object: 'disk',
        sizeBytes,
        mustCopyAll: true,
        ...this.format,
      };
      await peer?.ask(host, 'component.create', request, 1000);
    }
  }

  isWhole(): boolean {
    return this.record.inSync.length === components(this.record.blueprint).length;
  }

  #everyStripeCounts(): boolean {
    const { blueprint, inSync } = this.record;
    return (blueprint.mirrors[0]?.stripes ?? []).every((_, stripe) =>
      blueprint.mirrors.some(({ stripes }) => inSync.some((id) => id === stripes[stripe]?.id)),
    );
  }

  /** Says where two copies of a stripe differ; null if none do. */
  difference(): string | null {
    const [first, ...others] = this.record.blueprint.mirrors;
    for (const [stripe, component] of (first?.stripes ?? []).entries()) {
      const bytes = this.dataOf(component);
      for (const mirror of others) {
        const other = mirror.stripes[stripe] as typeof component;
        const copy = this.dataOf(other);
        if (Buffer.compare(bytes, copy) === 0) continue;
        const at = bytes.findIndex((byte, index) => byte !== copy[index]);
        if (at >= 0)
          return `${component.id} and ${other.id} differ at ${at}: ${bytes[at]}, ${copy[at]}`;
      }
    }
    return null;
  }

  /** Flips bits in some block of a copy's data at rest, or makes the block unreadable until it is written. */
  corrupt(host: HostId): void {
    const here = components(this.record.blueprint).filter((one) => one.host === host);
    if (here.length === 0) return;
    const component = this.random.pick(here);
    const block = this.random.below(component.sizeBytes / 4096);
    this.note(`corrupt block ${block} of ${component.id} on ${host}`);
    const name = `components/${component.id}.data`;
    if (this.random.chance(0.3)) this.#loseBlock(host, name, block * 4096);
    else {
      for (let flips = this.random.pick([1, 1, 3, 20]); flips > 0; flips -= 1) {
        const offset = block * 4096 + this.random.below(4096);
        this.disk(host).damage(name, offset, 1 + this.random.below(255));
      }
    }
    this.#isCorrupted = true;
    const { mirrors } = this.record.blueprint;
    const stripe = mirrors
      .find((one) => one.stripes.includes(component))
      ?.stripes.indexOf(component);
    const of = (mirrors[0]?.stripes.length ?? 1) > 1 ? ` of stripe ${stripe}` : '';
    this.corrupted.add(`offset ${block * 4096}${of} on ${host}`);
  }

  #loseBlock(host: HostId, name: string, at: number): void {
    this.note('it can not be read');
    const disk = this.disk(host);
    const { fault } = disk;
    let isLost = true;
    disk.fault = (operation) => {
      const { kind, file, offset, bytes } = operation;
      if (isLost && file === name && offset < at + 4096 && offset + bytes > at) {
        if (kind === 'read') return new DiskError('failed', 'injected');
        isLost = false;
      }
      return fault(operation);
    };
  }

  /** The data of a copy, without its checksums. */
  dataOf({ id, host, sizeBytes }: Component): Uint8Array {
    const file = `components/${id}.data`;
    const bytes = this.disk(host).bytesOf(file).subarray(0, sizeBytes);
    layOver(liveBlocks(this.disk(host), file, 'content'), 0, bytes);
    return bytes;
  }

  /** Changes the record as the register does: the change is applied, refused, or of unknown outcome. A change of
   * unknown outcome may still happen later, until something else is committed. */
  async #change(clock: Clock, change: (record: DiskRecord) => DiskRecord): Promise<DiskRecord> {
    const { random } = this;
    const pause = (ms: number) => new Promise<void>((resolve) => clock.after(ms, resolve));
    await pause(random.next() * random.pick([2, 5, 300]));
    const apply = () => {
      const next = retainingPartials(this.record, change(this.record));
      if (next !== this.record)
        this.record = { ...next, revision: revision(this.record.revision + 1) };
      if (!this.#everyStripeCounts()) {
        this.oracle.problems.push('no copy of a stripe counts any more');
      }
      this.note(
        `record: fence ${next.fence.epoch}.${next.fence.open} inSync ${next.inSync.join()}`,
      );
      return this.record;
    };
    const planned = this.fates.shift();
    if (planned === undefined && !random.chance(this.changeTrouble)) {
      const record = apply();
      await pause(random.next() * random.pick([1, 20, 500]));
      return record;
    }
    const fate = planned ?? random.pick(['refused', 'applied', 'applied', 'late'] as const);
    const then = this.record;
    if (fate === 'refused') {
      await pause(random.next() * 300);
      throw new HoldfastError('inaccessible', 'no majority');
    }
    if (fate === 'applied') apply();
    else {
      this.clock.after(random.next() * 3000, () => {
        if (this.record !== then) return;
        this.note('a change of unknown outcome happens:');
        try {
          apply();
        } catch {
          // refused: it did not happen
        }
      });
    }
    await pause(random.next() * 1000);
    throw new HoldfastError('outcome-unknown', 'no answer');
  }

  #range(mayBeWhole = this.#forcesRings): { offset: number; length: number } {
    const unit = mayBeWhole && this.random.chance(0.7) ? 4096 : blockBytes;
    const blocks = this.record.sizeBytes / unit;
    const first = this.random.below(blocks);
    const count = Math.min(blocks - first, 1 + this.random.below(this.random.pick([1, 4, 12])));
    return { offset: first * unit, length: count * unit };
  }
}

function isOn({ stripes }: Blueprint['mirrors'][number], host: HostId): boolean {
  return stripes.some((one) => one.host === host);
}

// The layers of a simulated guest. A merge copies the blocks once while the guest runs, so that the layer below has
// changed. The top layer's are copied again when the guest is held.

import { HoldfastError } from '../../../model/errors.ts';
import type { GuestLaunch } from '../../../ports/guests.ts';
import type {
  GuestLayers,
  LayerWork,
  ServedObject,
} from '../../../ports/hypervisor/disk-layers.ts';
import type { DiskClient } from '../disk/shared-disk.ts';
import { commandsTo, type GuestInside } from '../guest/inside.ts';
import { NbdClient } from '../guest/nbd-client.ts';
import { numberOf } from '../guest/program.ts';
import type { Process } from '../process.ts';
import { Chain, type Link } from './chain.ts';

/** I/O of the guest's process; `error` is null until it has ended. */
interface Pass {
  error: number | null;
}

const commandMs = 2;
const pollMs = 10;
const copyMs = 500;

export class VirtualLayers {
  readonly #with: GuestInside;
  readonly #chains = new Map<string, Chain>();
  #prepared = new Map<string, Link>();
  #work: LayerWork | null = null;
  #pass: Pass = { error: 0 };
  #isHeld = false;
  #startedAtMs = 0;
  readonly atLaunch: readonly string[];

  constructor(inside: GuestInside, layers: GuestLaunch['layers'] = {}) {
    this.#with = inside;
    this.atLaunch = Object.keys(layers);
    this.open(layers);
  }

  open(layers: GuestLaunch['layers'] = {}): void {
    for (const [disk, served] of Object.entries(layers)) {
      for (const layer of served) this.#push(disk, this.#link(layer));
    }
  }

  get isActive(): boolean {
    return this.#work !== null;
  }

  /** By disk, from the bottom up. */
  get names(): Record<string, string[]> {
    const layers = (chain: Chain) => chain.links.slice(1).map(({ name }) => name);
    return Object.fromEntries([...this.#chains].map(([disk, chain]) => [disk, layers(chain)]));
  }

  /** The guest has released the disk. */
  forget(disk: string): void {
    this.#chains.delete(disk);
  }

  /** The guest has exited. */
  end(): void {
    for (const { client } of this.#prepared.values()) client.close();
  }

  seenBy(daemon: Process): GuestLayers {
    const { time, guest } = this.#with;
    const wait = (ms: number) => time.pause(ms, daemon);
    const call = <Result>(work: () => Result) => commandsTo(this.#with, daemon)(commandMs, work);
    /** Resolves with the error of the present pass. */
    const passed = async (): Promise<number> => {
      while (this.#pass.error === null && guest.state !== 'exited') await wait(pollMs);
      return call(() => this.#pass.error ?? 0);
    };
    const held = async (begin: () => void): Promise<void> => {
      const work = this.#work;
      await call(begin);
      if ((await passed()) !== 0 || this.#work !== work) throw failed();
      this.#isHeld = true;
    };
    const unsettled = () => this.#work;
    return {
      atLaunch: this.atLaunch,
      get unsettled() {
        return unsettled();
      },
      chains: () => call(() => this.names),
      reconnect: async () => {},
      prepare: (layers) => call(() => this.#prepare(layers)),
      hold: async () => {
        if (this.#work === null) await call(() => this.#prepare({}));
        await held(() => this.#hold());
      },
      switchOver: () => call(() => this.#switchOver()),
      release: () => call(() => this.#release()),
      startMerge: (disk, layer) => call(() => this.#startMerge(disk, layer)),
      mergeProgress: () => call(() => this.#progress()),
      holdMerge: () => held(() => this.#holdMerge()),
      settleMerge: async (outcome) => {
        await passed();
        const closing = this.#settleMerge(outcome);
        // As QEMU does, it drains the requests that may still read the layer.
        while (closing?.error === null && guest.state !== 'exited') await wait(pollMs);
      },
    };
  }

  #begin(work: LayerWork): void {
    if (this.#work !== null) throw new HoldfastError('conflict', 'its layers are in use');
    this.#work = work;
    this.#isHeld = false;
  }

  #run(io: (done: (error: number) => void) => void): void {
    const pass: Pass = { error: null };
    this.#pass = pass;
    io((error) => (pass.error = error));
  }

  #prepare(layers: Readonly<Record<string, ServedObject>>): void {
    this.#begin({ kind: 'hold' });
    const lacking = Object.keys(layers).find((disk) => !this.#with.guest.diskNames.includes(disk));
    if (lacking !== undefined) {
      throw new HoldfastError('guest-failed', `the guest does not have ${lacking}`);
    }
    this.#prepared = new Map(Object.entries(layers).map(([disk, it]) => [disk, this.#link(it)]));
  }

  #hold(): void {
    if (this.#work?.kind !== 'hold') throw failed();
    const flush = ([disk, ...rest]: readonly string[], done: (error: number) => void): void => {
      if (disk === undefined) return done(0);
      const client = this.#with.program.clientOf(numberOf(disk));
      client?.flush((error) => (error === 0 ? flush(rest, done) : done(error)));
    };
    this.#run((done) => this.#with.program.stop(() => flush(this.#with.guest.diskNames, done)));
  }

  #switchOver(): void {
    if (!this.#isHeld) throw new HoldfastError('conflict', 'the guest is not held');
    for (const [disk, link] of this.#prepared) this.#push(disk, link);
    this.#prepared.clear();
    this.#with.truth.snapshotTaken(this.#with.guest.epoch);
  }

  #release(): void {
    if (this.#work?.kind !== 'hold') return;
    this.end();
    this.#prepared.clear();
    this.#pass = { error: 0 };
    this.#finish();
  }

  #startMerge(disk: string, layer: string): void {
    this.#begin({ kind: 'merge', disk, layer });
    this.#startedAtMs = this.#with.time.now();
    if (this.names[disk]?.includes(layer) !== true) throw failed();
    this.#run((done) => this.#copyDown(disk, layer, done));
  }

  #copyDown(disk: string, layer: string, done: (error: number) => void): void {
    this.#chains.get(disk)?.copyDown(layer, this.#with.truth.usedBlocks(numberOf(disk)), done);
  }

  #progress() {
    const { error } = this.#pass;
    if (error !== null && error !== 0) throw failed();
    const copiedBytes = Math.min(copyMs, Math.floor(this.#with.time.now() - this.#startedAtMs));
    return { copiedBytes, totalBytes: copyMs, isReady: copiedBytes === copyMs && error === 0 };
  }

  #holdMerge(): void {
    const work = this.#work;
    if (work?.kind !== 'merge' || this.#pass.error !== 0) throw failed();
    if (this.names[work.disk]?.at(-1) !== work.layer) return;
    this.#run((done) => this.#with.program.stop(() => this.#copyDown(work.disk, work.layer, done)));
  }

  #settleMerge(outcome: 'merged' | 'kept'): Pass | null {
    const work = this.#work;
    if (work?.kind !== 'merge') return null;
    if (outcome === 'kept') {
      this.#finish();
      return null;
    }
    const chain = this.#chains.get(work.disk);
    if (!this.#isHeld || chain === undefined) {
      throw new HoldfastError('conflict', 'the merge is incomplete');
    }
    // A read that is under way counts on the places of the links.
    const links = chain.links.filter(({ name }) => name !== work.layer);
    const gone = chain.links.find(({ name }) => name === work.layer);
    this.#use(work.disk, links);
    this.#run((done) =>
      this.#with.program.afterRound(() => {
        gone?.client.close();
        this.#finish();
        done(0);
      }),
    );
    return this.#pass;
  }

  #finish(): void {
    this.#work = null;
    this.#isHeld = false;
    this.#with.program.continue();
  }

  #link({ name, socket }: ServedObject): Link {
    const { time, streams, process } = this.#with;
    return { name, client: new NbdClient(time, streams, socket, process) };
  }

  #push(disk: string, link: Link): void {
    const base = { name: disk, client: this.#with.program.clientOf(numberOf(disk)) as DiskClient };
    this.#use(disk, [...(this.#chains.get(disk)?.links ?? [base]), link]);
  }

  #use(disk: string, links: readonly Link[]): void {
    const [base] = links;
    const misread = (layer: string) =>
      this.#with.misread(this.#with.guest, `${layer} has no valid header`);
    const chain = links.length > 1 ? new Chain(links, misread) : null;
    if (chain === null) this.#chains.delete(disk);
    else this.#chains.set(disk, chain);
    this.#with.program.useClient(numberOf(disk), chain ?? (base as Link).client);
  }
}

function failed(): HoldfastError {
  return new HoldfastError('guest-failed', 'the work on its layers has failed');
}

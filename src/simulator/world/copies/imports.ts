// The clients of resumable imports, and their old VMs. A client follows docs/internals/protocols/resumable-imports.md.
// Each version of an old disk has other data and other zeros, so a disk that mixes two versions is found when it is read.

import type { Host } from '../../../host/create-host.ts';
import type { VmRequest } from '../../../manager/api.ts';
import { importCancelled, type VmImport } from '../../../manager/services/vm/import.ts';
import { HoldfastError } from '../../../model/errors.ts';
import type { VmId } from '../../../model/ids.ts';
import { blockBytes } from '../guest/disk-truth.ts';
import type { VirtualTime } from '../time.ts';
import { connectOnce } from './connection.ts';
import type { Machine } from './copies.ts';

interface Surroundings {
  readonly time: VirtualTime;
  answering(via?: string | null): Machine | null;
  addVm(name: string, diskBytes: readonly number[]): void;
  usedBlocks(disk: number): number[];
  notify(event: 'badCopy', problem: string): void;
  tell(message: string): void;
}

interface OldVm {
  readonly request: VmRequest;
  version: number;
  /** What keeps the end of the run waiting; null once the new disk has been read. */
  problem: string | null;
}

interface Progress {
  readonly version: number;
  /** So many of `blocks` are durable. */
  readonly copied: number;
}

const diskBytes = 2 ** 20;
const blocks = Array.from({ length: 24 }, (_, index) => 20 + 10 * index);
const blocksPerFlush = 4;
const blockMs = 120;
const retryMs = 10_000;
const triesAfterLoss = 2;

const digestOf = (value: number): string => String(value).padStart(32, '0');
/** 0: the client skips the block. */
const byteOf = (version: number, index: number): number =>
  (version + index) % 3 === 0 ? 0 : 1 + ((32 * version + index) % 255);

export class Imports {
  readonly #world: Surroundings;
  /** Keyed by the name of the new VM. */
  readonly #oldVms = new Map<string, OldVm>();
  /** The VMs of which a client has said that all is written. */
  readonly #finished = new Set<VmId>();
  readonly #started = new Set<VmId>();
  #retryAtMs = 0;
  #tries = 0;

  constructor(world: Surroundings) {
    this.#world = world;
  }

  changeSource(name: string): void {
    const old = this.#oldVms.get(name);
    if (old !== undefined) old.version += 1;
  }

  guestChanged({ vm, name }: { readonly vm: VmId; readonly name: string }): void {
    if (!this.#oldVms.has(name)) return;
    this.#started.add(vm);
    if (!this.#finished.has(vm)) this.#world.notify('badCopy', `${name} has started half imported`);
  }

  /** One attempt. `storage` is that of a new VM's disk. The client dies after `livesMs`. Resolves with what its user sees. */
  run(
    via: string | null,
    name: string,
    storage: string | null,
    livesMs = Infinity,
  ): Promise<string> {
    const old = this.#oldVms.getOrInsertComputed(name, () => {
      this.#world.addVm(name, [diskBytes]);
      const [id, digest] = [digestOf(this.#oldVms.size), digestOf(0)];
      const source = { id, digest, location: name, traits: { family: id, names: [], options: {} } };
      const disks = [{ sizeBytes: diskBytes, ...(storage !== null && { storage }) }];
      const request = { name, memoryBytes: 32 * 2 ** 20, protected: false, disks, source };
      return { request, version: 1, problem: 'it is not complete' };
    });
    return this.#attempt(this.#world.answering(via) as Machine, old, livesMs);
  }

  /** For the end of a run. Call it repeatedly: it completes the imports, and reads their disks. Unless the cluster `isWhole`,
   * it may lack the hosts for that, and gets only a few tries. */
  problems(isWhole: boolean): string[] {
    const open = [...this.#oldVms.values()].filter(({ problem }) => problem !== null);
    const machine = this.#world.answering();
    if (machine !== null && this.#world.time.now() >= this.#retryAtMs) {
      this.#tries += 1;
      this.#retryAtMs = this.#world.time.now() + retryMs;
      for (const old of open)
        this.#complete(machine, old).catch((error: unknown) => {
          if (old.problem !== null) old.problem = String(error);
        });
    }
    if (!isWhole && this.#tries > triesAfterLoss) return [];
    return open.map(({ request, problem }) => `the import of ${request.name}: ${problem}`);
  }

  async #attempt(machine: Machine, old: OldVm, livesMs: number): Promise<string> {
    const { time } = this.#world;
    const host = machine.host as Host;
    const diesAtMs = time.now() + livesMs;
    const waitFor = async (ms: number): Promise<void> => {
      do await new Promise<void>((resolve) => void time.after(ms, resolve));
      while (machine.host === host && machine.isFrozen);
      if (machine.host !== host) throw new HoldfastError('unreachable', 'the host is gone');
    };
    const nextStep = async (): Promise<void> => {
      await waitFor(blockMs);
      if (time.now() >= diesAtMs) throw new HoldfastError('stopped', 'the client has died');
    };
    const work = await host.manager.importVm(old.request);
    if (work.resumed === undefined) return 'it was imported before';
    work.done.catch(() => undefined);
    try {
      await this.#copy(machine, old, work, nextStep);
    } catch (error) {
      // The host notices the closed connection.
      await waitFor(1);
      work.abort(importCancelled());
      throw error;
    }
    await work.done;
    return 'it is imported';
  }

  async #copy(machine: Machine, old: OldVm, work: VmImport, nextStep: () => Promise<void>) {
    const resumed = work.resumed as NonNullable<VmImport['resumed']>;
    const { version, copied }: Progress =
      resumed.progress === '' ? { version: old.version, copied: 0 } : JSON.parse(resumed.progress);
    const changed = new HoldfastError('conflict', 'the old VM has changed');
    if (version !== old.version) return resumed.discard(changed);
    if (copied > 0)
      this.#world.tell(`the import of ${old.request.name} goes on at block ${copied}`);
    const save = async (count: number): Promise<void> => {
      await nextStep();
      await resumed.save(JSON.stringify({ version, copied: count } satisfies Progress));
    };
    const disk = await connectOnce(machine.streams, work.disks[0]?.socket ?? '', 'disk0');
    try {
      await save(copied);
      for (const [index, block] of [...blocks.entries()].slice(copied)) {
        await nextStep();
        const byte = byteOf(old.version, index);
        if (byte !== 0) await disk.write(block * blockBytes, new Uint8Array(blockBytes).fill(byte));
        if ((index + 1) % blocksPerFlush !== 0) continue;
        await disk.flush();
        await save(index + 1);
      }
    } finally {
      disk.close();
    }
    await nextStep();
    if (version !== old.version) throw changed;
    this.#finished.add(work.vm);
    resumed.noteCopied(digestOf(version));
    work.finish();
  }

  /** Hosts that could not reach each other may each have begun a VM. The user removes a half-imported twin. */
  async #complete(machine: Machine, old: OldVm): Promise<void> {
    const { manager } = machine.host as Host;
    await this.#attempt(machine, old, Infinity);
    for (const { id, name, spec, importing, power } of manager.vms()) {
      if (name !== old.request.name) continue;
      if (importing !== undefined) await manager.removeVm(id);
      else {
        if (power !== 'off') await manager.stopVm(id, { force: true });
        await this.#check(machine, id, Number(spec.imported?.traits?.disks));
      }
    }
    if (manager.vms().some(({ name }) => name === old.request.name)) old.problem = null;
  }

  async #check({ host, streams }: Machine, vm: VmId, version: number): Promise<void> {
    const socket = `for users/${vm}/disk0`;
    const options = { disk: 'disk0', socket, readOnly: true, onEnded() {} };
    const service = await (host as Host).manager.serveDisk(vm, options);
    try {
      const disk = await connectOnce(streams, socket, 'disk0');
      const bytes = await disk.read(0, diskBytes).finally(() => disk.close());
      const ofGuest = this.#started.has(vm) ? this.#world.usedBlocks(0) : [];
      for (let block = 0; block < diskBytes / blockBytes; block++) {
        const wanted = blocks.includes(block) ? byteOf(version, blocks.indexOf(block)) : 0;
        const found = bytes.subarray(block * blockBytes, (block + 1) * blockBytes);
        if (ofGuest.includes(block) || found.every((byte) => byte === wanted)) continue;
        const problem = `block ${block} of the imported ${service.vm} is not that of version ${version}`;
        return this.#world.notify('badCopy', problem);
      }
      this.#world.tell(`the disk of ${service.vm} is exactly version ${version} of its source`);
    } finally {
      await service.close();
    }
  }
}

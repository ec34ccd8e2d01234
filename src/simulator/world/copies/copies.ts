// Reads the backups and clones that steps have asked for, and has the oracle of their source judge them.

import type { Host } from '../../../host/create-host.ts';
import type { ClusterEvent } from '../../../model/events.ts';
import { hardDisks, isScratch } from '../../../model/vm/vm.ts';
import type { NbdDisk, SourceDisk } from '../../../ports/backup-repositories.ts';
import { blockBytes, type CopiedBlock, type DiskTruth } from '../guest/disk-truth.ts';
import { numberOf } from '../guest/program.ts';
import type { LocalStreams } from '../streams.ts';
import type { VirtualTime } from '../time.ts';
import { connectOnce } from './connection.ts';

export interface Machine {
  readonly host: Host | null;
  readonly isFrozen: boolean;
  readonly streams: LocalStreams;
}

interface Surroundings {
  readonly time: VirtualTime;
  readonly machines: readonly Machine[];
  usedBlocks(disk: number): number[];
  notify(event: 'badCopy', problem: string): void;
  tell(message: string): void;
}

export interface CopiedDisk {
  readonly sizeBytes: number;
  readonly blocks: readonly CopiedBlock[];
}

const retryMs = 3000;

export class Copies {
  /** By name, the clones that were created and could not be read yet, with the reason. */
  readonly unread = new Map<string, string>();
  /** The repository and the VM of each complete backup. */
  readonly backups: string[] = [];
  /** How many blocks incremental backups have taken from their parents. */
  skippedBlocks = 0;
  /** The incremental backups that differ from their disks. */
  readonly wrongBackups: string[] = [];
  readonly #world: Surroundings;
  #jobs = 0;
  #hasCopiedDisks = false;
  /** The VMs whose `disk1` is a copy of their source's `disk0`. */
  readonly #ofFirstDisk = new Set<string>();
  /** By path, the ids of the repositories that have one of their own. */
  readonly repositoryIds = new Map<string, string>();
  /** By the id of a backup and the name of a disk. Deleting an entry prunes the backup. */
  readonly parents = new Map<string, ReadonlyMap<string, CopiedDisk>>();
  /** By the name of a clone, the path of a repository, or that of a job's repository and the id of a VM. */
  readonly #judges = new Map<string, ReturnType<DiskTruth['expectCopy']>>();

  constructor(world: Surroundings) {
    this.#world = world;
  }

  expectClone(name: string, source: DiskTruth): void {
    if (!this.#judges.has(name)) this.#judges.set(name, source.expectCopy());
  }

  /** Returns a repository for this backup alone, by which it is recognised. */
  expectBackup(source: DiskTruth): string {
    const path = `/backups/${this.#judges.size + 1}`;
    this.#judges.set(path, source.expectCopy());
    return path;
  }

  /** Returns a repository for one run of a job. `sources` are by the id of their VM. */
  expectJob(sources: readonly (readonly [string, DiskTruth])[]): string {
    this.#jobs += 1;
    const path = `/jobs/${this.#jobs}`;
    for (const [vm, source] of sources) this.#judges.set(`${path}/${vm}`, source.expectCopy());
    return path;
  }

  checkBackup(path: string, vm: string, blocks: readonly CopiedBlock[]): void {
    this.backups.push(`${path}/${vm}`);
    this.#check(this.#judges.has(path) ? path : `${path}/${vm}`, blocks);
  }

  #check(name: string, blocks: readonly CopiedBlock[]): void {
    const problem = this.#judges.get(name)?.(blocks);
    if (problem === null) this.#world.tell(`the copy ${name} is one instant of its source`);
    else if (problem !== undefined) this.#world.notify('badCopy', `${name}: ${problem}`);
  }

  /** Reads the blocks that can hold data. `pace` is awaited before each. */
  async read(
    streams: LocalStreams,
    { name, sizeBytes, socketPath, exportName }: NbdDisk,
    pace?: () => Promise<void>,
  ): Promise<CopiedBlock[]> {
    const disk = numberOf(name);
    const connection = await connectOnce(streams, socketPath, exportName);
    const blocks: CopiedBlock[] = [];
    try {
      for (const block of this.#world.usedBlocks(disk)) {
        if (block * blockBytes >= sizeBytes) continue;
        await pace?.();
        blocks.push({ disk, block, bytes: await connection.read(block * blockBytes, blockBytes) });
      }
      return blocks;
    } finally {
      connection.close();
    }
  }

  /** The disk as an incremental backup has it: the parent's blocks, except where the bitmap is set. Null: it must be read in
   * full. `copy` is what a full read has found. */
  async incremental(
    streams: LocalStreams,
    source: SourceDisk,
    copy: CopiedDisk,
  ): Promise<CopiedDisk | null> {
    const { name, changes, socketPath, exportName } = source;
    const parent = this.parents.get(changes?.parent ?? '')?.get(name);
    if (changes === undefined || parent?.sizeBytes !== copy.sizeBytes) return null;
    const context = `qemu:dirty-bitmap:${changes.bitmap}`;
    const bitmap = await connectOnce(streams, socketPath, exportName, undefined, context);
    const blocks: CopiedBlock[] = [];
    try {
      for (const one of copy.blocks) {
        const isClean = (await bitmap.cleanBytes(one.block * blockBytes, blockBytes)) >= blockBytes;
        const former = parent.blocks.find(({ block }) => block === one.block)?.bytes;
        const bytes = former ?? (this.#mayBeCopied(one) ? one.bytes : new Uint8Array(blockBytes));
        blocks.push(isClean ? { ...one, bytes } : one);
        if (isClean) this.skippedBlocks += 1;
      }
      return { sizeBytes: copy.sizeBytes, blocks };
    } finally {
      bitmap.close();
    }
  }

  /** A copy of a `disk0` under another name has data that no guest has written there, and that a parent has thus not read. */
  #mayBeCopied({ disk, block }: CopiedBlock): boolean {
    return disk > 0 && this.#hasCopiedDisks && this.#world.usedBlocks(0).includes(block);
  }

  /** For a backup that is complete. */
  compare(backup: string, { blocks }: CopiedDisk, disk: CopiedDisk): void {
    const wrong = blocks.find(({ bytes }, at) =>
      bytes.some((byte, index) => byte !== disk.blocks[at]?.bytes[index]),
    );
    if (wrong === undefined) return;
    const problem = `${backup}: block ${wrong.block} of disk${wrong.disk} has changed, and its dirty bitmap is clean`;
    this.wrongBackups.push(problem);
    this.#world.notify('badCopy', problem);
  }

  emitted({ type, vmName: name }: ClusterEvent): void {
    this.#hasCopiedDisks ||= type === 'vm.diskCopied';
    const isCopy = type === 'vm.cloned' || type === 'vm.diskCopied';
    if (!isCopy || name === undefined || !this.#judges.has(name)) return;
    if (type === 'vm.diskCopied') this.#ofFirstDisk.add(name);
    this.unread.set(name, 'no host has answered');
    this.#readLater(name, 0);
  }

  /** Asks one host after the other, because a host that dies never answers. */
  #readLater(name: string, attempt: number): void {
    const { time, machines } = this.#world;
    time.after(retryMs, () => {
      if (!this.unread.has(name)) return;
      this.#readLater(name, attempt + 1);
      this.#readClone(machines[attempt % machines.length] as Machine, name).catch(
        (error: unknown) => {
          if (this.unread.has(name)) this.unread.set(name, String(error));
        },
      );
    });
  }

  async #readClone({ host, isFrozen, streams }: Machine, vm: string): Promise<void> {
    if (host === null || isFrozen) return;
    const { manager } = host;
    const blocks: CopiedBlock[] = [];
    const isOfFirst = this.#ofFirstDisk.has(vm);
    const names = hardDisks(manager.vm(vm).spec.disks).flatMap((one) =>
      isScratch(one) ? [] : one.name,
    );
    for (const name of isOfFirst ? ['disk1'] : names) {
      const socket = `for users/${vm}/${name}`;
      const service = await manager.serveDisk(vm, {
        disk: name,
        socket,
        readOnly: true,
        onEnded() {},
      });
      const disk = { name, sizeBytes: service.sizeBytes, socketPath: socket, exportName: name };
      try {
        blocks.push(...(await this.read(streams, isOfFirst ? { ...disk, name: 'disk0' } : disk)));
      } finally {
        await service.close();
      }
    }
    if (this.unread.delete(vm)) this.#check(vm, blocks);
  }
}

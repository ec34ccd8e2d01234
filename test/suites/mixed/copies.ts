// Keeps track of the VM's copies, and reads each of them back: snapshots, backups, clones, restored VMs and exports.

import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type ApiClient, ApiError } from '../../../src/api/client/client.ts';
import { isPurgeNeeded } from '../../../src/model/storage/recycle-bin.ts';
import type { ServeReply } from '../../../src/schema/storage/disk.ts';
import { type TaskReply } from '../../../src/schema/tasks.ts';
import { type Removal } from '../../../src/schema/vm/recycle-bin.ts';
import type { VmReply } from '../../../src/schema/vm/vm.ts';
import type { Findings } from '../crash/findings.ts';
import { NbdClient } from '../crash/nbd-client.ts';
import { type Instant, instantProblem } from './disk-content.ts';
import { clientOf, hardDisks, type Testbed, vmName } from './testbed.ts';

type Images = ReadonlyMap<string, Buffer>;

export class Copies {
  readonly snapshots = new Map<string, Instant>();
  readonly backups = new Map<string, Instant>();
  /** By name, the VMs that are made from an earlier copy. Any other VM shows the step that has made it. */
  readonly vms = new Map<string, Instant | undefined>();
  /** The VMs whose further disks are copies of the first disk of the VM, or of a backup. */
  readonly ofOneDisk = new Set<string>();
  /** The VMs that the present step restores live, with the instants of their backups. */
  readonly live: (readonly [name: string, Instant])[] = [];
  /** For each import of the present step, what completes and checks it. */
  readonly imports: (() => Promise<void>)[] = [];
  /** Exports of the present step, which are checked at its end. */
  readonly exports: Images[] = [];
  /** Whether the present step may have changed the repository. */
  isRepositoryChanged = false;
  readonly #testbed: Testbed;
  readonly #findings: Findings;
  #sockets = 0;

  constructor(testbed: Testbed, findings: Findings) {
    this.#testbed = testbed;
    this.#findings = findings;
  }

  /** Checks what a step has left, even if its request has failed, and removes the VMs that it has made. */
  async checkNew(vm: VmReply, instant: Instant): Promise<void> {
    for (const images of this.exports.splice(0)) {
      this.check('export', vmName, images, { ...instant, disks: [...images.keys()] });
    }
    const snapshots = (vm.spec.snapshots ?? []).map(({ name }) => name);
    for (const name of update(this.snapshots, snapshots, instant)) {
      await this.checkSnapshot(vm, name);
    }
    for (const { name } of await this.#testbed.client.vms()) {
      if (name !== vmName) await this.#checkVm('VM', name, this.vms.get(name) ?? instant);
    }
    const { client, repository } = this.#testbed;
    if (!this.isRepositoryChanged || !existsSync(join(repository, 'repository.json'))) return;
    this.isRepositoryChanged = false;
    const { backups, unreadable } = await client.call('GET /v1/backups', { query: { repository } });
    assert.deepEqual(unreadable, []);
    const ids = backups.map(({ id }) => id);
    for (const id of update(this.backups, ids, instant)) {
      await this.#testbed.follow(
        client.call('POST /v1/backups/:backup/restore', {
          backup: id,
          body: { repository, name: id },
        }),
      );
      const isIncremental = backups[ids.indexOf(id)]?.incremental === true;
      await this.#checkVm(isIncremental ? 'incremental backup' : 'full backup', id, instant);
    }
  }

  /** The newest backup with all the VM's disks. The guest would take a disk that stays ahead for lost writes. */
  coveringBackup(vm: VmReply): string | undefined {
    const names = hardDisks(vm).map(({ name }) => name);
    return [...this.backups].findLast(([, { disks }]) =>
      names.every((name) => disks.includes(name)),
    )?.[0];
  }

  async checkSnapshot(vm: VmReply, name: string, via?: ApiClient): Promise<void> {
    const instant = this.snapshots.get(name) as Instant;
    const client = vm.host === null && via ? via : clientOf([this.#testbed.host(vm.host)]);
    this.check('snapshot', name, await this.read(client, vmName, instant.disks, name), instant);
  }

  async #checkVm(kind: string, name: string, instant: Instant): Promise<void> {
    const { client } = this.#testbed;
    const disks = hardDisks(await client.vm(name)).map((disk) => disk.name);
    // Each copy is read after a stay in the recycle bin.
    const { binItem } = await client.call('DELETE /v1/vms/:vm', { vm: name });
    const item = binItem?.id ?? assert.fail(`${name} is not in the recycle bin`);
    await client.call('POST /v1/recycle-bin/:item/restore', { item, body: {} });
    await this.#undoMistakes(name, disks);
    const images = await this.read(client, name, disks);
    if (!this.ofOneDisk.has(name)) this.check(kind, name, images, instant);
    else {
      for (const [disk, image] of [...images].slice(1))
        this.check('disk', name, new Map([[disk, image]]), { ...instant, disks: [disk] });
    }
    await client.call('DELETE /v1/vms/:vm', { vm: name });
    await client.call('DELETE /v1/recycle-bin/:item', { item });
  }

  /** Removes the last disk, also while a new snapshot has it, and reverts to that snapshot. Each is undone after the requests that would
   * have destroyed its item. */
  async #undoMistakes(vm: string, disks: readonly string[]): Promise<void> {
    const testbed = this.#testbed;
    const { client } = testbed;
    type Request = () => Promise<TaskReply<Partial<Removal>>>;
    async function undo(mistake: Request, ...hazards: Request[]): Promise<void> {
      const { binItem, whyNotKept } = await testbed.follow(mistake());
      const item = binItem?.id ?? assert.fail(`nothing of ${vm} is in the bin: ${whyNotKept}`);
      for (const hazard of hazards)
        await assert.rejects(
          testbed.follow(hazard()),
          isPurgeNeeded,
          `undo-kept: nothing has kept the item of ${vm}`,
        );
      await client.call('POST /v1/recycle-bin/:item/restore', { item, body: {} });
    }
    const { spec } = await client.vm(vm);
    if (spec.snapshots !== undefined || spec.disks.some((disk) => 'path' in disk)) return;
    const disk = disks.slice(1).at(-1);
    const snapshot = 'mistake';
    const removeDisk = () =>
      client.call('DELETE /v1/vms/:vm/disks/:disk', { vm, disk: disk ?? '' });
    const removeSnapshot = () =>
      client.call('DELETE /v1/vms/:vm/snapshots/:snapshot', { vm, snapshot });
    if (disk) await undo(removeDisk);
    await testbed.follow(
      client.call('POST /v1/vms/:vm/snapshots', { vm, body: { name: snapshot } }),
    );
    if (disk) await undo(removeDisk, removeDisk, removeSnapshot);
    await undo(
      () => client.call('POST /v1/vms/:vm/snapshots/:snapshot/revert', { vm, snapshot, body: {} }),
      removeSnapshot,
    );
  }

  check(kind: string, name: string, images: Images, instant: Instant): void {
    const problem = instantProblem(images, instant);
    assert(problem === null, `copy-is-one-instant: ${kind} ${name}: ${problem}`);
    this.#findings.count(`checked: ${kind}`);
  }

  /** Reads disks over NBD, as `disk export` does. */
  async read(
    client: ApiClient,
    vm: string,
    disks: readonly string[],
    snapshot?: string,
  ): Promise<Images> {
    const images = new Map<string, Buffer>();
    for (const disk of disks) {
      const socket = join(this.#testbed.folder, `export-${++this.#sockets}.sock`);
      const over = new AbortController();
      const stop = () => over.abort();
      let image: Promise<Buffer> | undefined;
      const onServing = (reply: ServeReply) => {
        image = readExport(reply);
        image.then(stop, stop);
      };
      const body = { socket, readOnly: true, ...(snapshot && { snapshot }) };
      const ended = await client.serveDisk({ vm, disk }, body, { signal: over.signal, onServing });
      if (ended !== null) throw new ApiError(ended);
      images.set(disk, await (image as Promise<Buffer>));
    }
    return images;
  }
}

/** Makes `known` list the copies that exist, and returns the new ones. */
function update(known: Map<string, Instant>, names: readonly string[], instant: Instant): string[] {
  for (const name of known.keys()) if (!names.includes(name)) known.delete(name);
  const added = names.filter((name) => !known.has(name));
  for (const name of added) known.set(name, instant);
  return added;
}

async function readExport({ socket, disk, sizeBytes }: ServeReply): Promise<Buffer> {
  const pieceBytes = 2 ** 18;
  let nbd: NbdClient | undefined;
  try {
    nbd = await NbdClient.open(socket, disk);
    const pieces: Promise<Buffer>[] = [];
    for (let at = 0; at < sizeBytes; at += pieceBytes) pieces.push(nbd.read(at, pieceBytes));
    return Buffer.concat(await Promise.all(pieces));
  } catch (error) {
    throw new ApiError({
      code: 'disk-error',
      message: `The export broke: ${String(error)}`,
      todo: '',
    });
  } finally {
    nbd?.close();
  }
}

// Copies the disks of a VMware VM layer by layer. A warm import begins while the VM runs, with the layers that snapshots
// have frozen. Either way, the new VM is completed only if a last look finds the old one off, and its disks made of
// exactly the layers that were copied, each as it was before its copy began.

import { basename } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { ApiError } from '../../../api/client/client.ts';
import { copyLayer } from '../../../import/vmware/layer-copy.ts';
import type { Layer } from '../../../import/vmware/vmdk-chain.ts';
import { printable } from '../../../model/text/printable.ts';
import { connectNbd } from '../../../platform/net/nbd-socket.ts';
import type { ImportBegun } from '../../../schema/vm/vm-change.ts';
import { progressBar } from '../../images/progress.ts';
import { UsageError } from '../../shell/failure.ts';
import type { Session } from '../../shell/session.ts';
import type { OldDisk, OldState, OldVm } from './old-vm.ts';

const pollMs = 1000;
const maxRereads = 3;

interface Transfer {
  readonly session: Session;
  readonly old: OldVm;
  /** The state that the new VM was planned from. */
  readonly planned: OldState;
  readonly isWarm: boolean;
  readonly sockets: ImportBegun['disks'];
  readonly signal: AbortSignal;
}

/** A layer as it was before its copy began. */
interface Stamp {
  readonly path: string;
  readonly wasFrozen: boolean;
  /** Its descriptor, and the size and time of each of its files. */
  readonly content: unknown;
}

export class DiskTransfer {
  readonly #transfer: Transfer;
  readonly #vm: string;
  /** By the name of the disk, the base first. */
  readonly #copied = new Map<string, Stamp[]>();

  constructor(transfer: Transfer) {
    this.#transfer = transfer;
    this.#vm = transfer.planned.conversion.vm.name;
  }

  async run(): Promise<void> {
    const { session, planned, isWarm, signal } = this.#transfer;
    let isAnnounced = false;
    for (;;) {
      const state = await this.#look();
      await this.#assertUnchanged(state);
      const runs = state.signOfLife !== null || (isWarm && state.isSuspended);
      if (runs && !isWarm)
        throw this.#refusal(`The old VM was started during the copy: ${state.signOfLife}`);
      if (await this.#copyNewLayers(state, runs)) isAnnounced = false;
      else if (runs) {
        if (!isAnnounced) this.#announce();
        isAnnounced = true;
        await sleep(pollMs, null, { signal });
      } else {
        if (!session.json && !isDeepStrictEqual(state.conversion.vm, planned.conversion.vm))
          session.io.err(
            `warning: the settings of ${this.#vm} changed during the copy; the earlier ones are imported.\n`,
          );
        return;
      }
    }
  }

  /** For a trial: copies the disks as they were at the newest snapshot, and waits for no shutdown. */
  async runToSnapshot(): Promise<void> {
    await this.#copyNewLayers(this.#transfer.planned, true);
    await this.#assertUnchanged(await this.#look());
  }

  /** A script waits for this line too. */
  #announce(): void {
    const { io, json } = this.#transfer.session;
    const text = `The snapshots of ${this.#vm} are copied. Shut it down in VMware now; the import then copies the rest.`;
    io.err(`${json ? JSON.stringify({ vm: this.#vm, waitingFor: 'shutdown' }) : text}\n`);
  }

  /** VMware rewrites several files for a snapshot or a shutdown, and a look may fall between them. */
  async #look(): Promise<OldState> {
    const { old, signal } = this.#transfer;
    for (let rereads = 0; ; rereads++) {
      try {
        const state = await old.state();
        this.#assertSameDisks(state);
        return state;
      } catch (error) {
        if (!(error instanceof UsageError)) throw error;
        if (rereads === maxRereads) throw this.#refusal(error.message.replace(/\.$/, ''));
        await sleep(pollMs, null, { signal });
      }
    }
  }

  #assertSameDisks(state: OldState): void {
    const shapeOf = ({ disks }: OldState): string =>
      disks.map(({ label, sizeBytes }) => `${label} ${sizeBytes}`).join();
    if (shapeOf(state) !== shapeOf(this.#transfer.planned))
      throw new UsageError('A disk was added, removed or resized during the copy.');
  }

  async #assertUnchanged({ disks }: OldState): Promise<void> {
    for (const { name, layers } of disks) {
      for (const [index, stamp] of (this.#copied.get(name) ?? []).entries()) {
        const layer = layers[index];
        // Deleting a snapshot merges it into its parent, which a server without times of change would not show.
        const isStillFrozen = index < layers.length - 1 || !stamp.wasFrozen;
        if (
          layer === undefined ||
          !isStillFrozen ||
          !isDeepStrictEqual(await this.#contentOf(layer), stamp.content)
        )
          throw this.#refusal(`${stamp.path} has changed since its copy began`);
      }
    }
  }

  async #contentOf(layer: Layer): Promise<unknown> {
    const { store } = this.#transfer.old;
    return [layer, await Promise.all(layer.extents.map(({ path }) => store.status(path)))];
  }

  /** Returns whether there were any. */
  async #copyNewLayers({ disks }: OldState, runs: boolean): Promise<boolean> {
    let hasCopied = false;
    for (const disk of disks) {
      const stamps = this.#copied.get(disk.name) ?? [];
      this.#copied.set(disk.name, stamps);
      for (const layer of disk.layers.slice(stamps.length, runs ? -1 : undefined)) {
        stamps.push({
          path: layer.path,
          wasFrozen: layer !== disk.layers.at(-1),
          content: await this.#contentOf(layer),
        });
        await this.#copy(disk, layer);
        hasCopied = true;
      }
    }
    return hasCopied;
  }

  async #copy({ name, layers }: OldDisk, layer: Layer): Promise<void> {
    const { session, old, sockets, signal } = this.#transfer;
    const socket = sockets.find((one) => one.name === name)?.socket;
    if (socket === undefined) throw new Error(`The host does not serve ${name}`);
    const disk = await connectNbd(socket, { exportName: name }, signal);
    const bar = progressBar(
      session,
      `importing ${this.#vm}/${name} from ${printable(basename(layer.path))}`,
    );
    try {
      await copyLayer(old.store, layer, {
        disk,
        isEmpty: layer === layers[0],
        signal,
        onProgress: bar.update,
      });
    } finally {
      bar.end();
      disk.close();
    }
  }

  #refusal(why: string): ApiError {
    return new ApiError({
      code: 'conflict',
      message: `${printable(why)}. VM ${this.#vm} was not created.`,
      todo: 'Run the command again. Until it ends, do not start the old VM, change its disks or delete its snapshots.',
    });
  }
}

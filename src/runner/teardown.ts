// Tears a VM down on this host, in the reverse order of a start: kill the guest, close the disks, release the lock.
// The VM stays protected, so HA restarts it, here or elsewhere. A deliberate power-off is in power-off.ts.

import { asHoldfastError } from '../model/errors.ts';
import type { Epoch } from '../model/ids.ts';
import type { ImageWriters } from './ceph/image-writers.ts';
import type { ChangeTracker } from './changes/tracker.ts';
import type { RunnerContext } from './context.ts';
import type { LocalVm, LocalVms } from './local-vms.ts';
import type { PathFence } from './path-fence.ts';

export async function killAndCloseDisks(entry: LocalVm): Promise<void> {
  await entry.guest?.kill();
  if (entry.guest?.isDrained === false) entry.wasDrained = false;
  entry.guest = null;
  await closeDisks(entry);
}

export function powerOffGuest(entry: LocalVm): Promise<void> | undefined {
  entry.exit ??= 'killed';
  return entry.guest?.powerOff();
}

export async function closeDisks(entry: LocalVm): Promise<void> {
  await entry.reopening.catch(() => undefined);
  const { disks } = entry;
  entry.disks = null;
  await disks?.close();
  if (entry.relays.size > 0) await closeRelays(entry);
}

/** Never rejects: a client that could not flush is fenced like any other. */
export async function closeRelays(
  { relays }: LocalVm,
  which: (id: string, disk: string) => boolean = () => true,
): Promise<void> {
  const closing = [...relays].filter(([id, { disk }]) => which(id, disk));
  for (const [id] of closing) relays.delete(id);
  await Promise.allSettled(closing.map(([, relay]) => relay.close()));
}

export interface Kill {
  /** `halted`: its processors will never run again. `storage`: it relies on a disk or on writes that are gone. */
  readonly cause: 'halted' | 'storage' | 'hung' | 'failing' | 'fencing' | 'revert';
  /** A clause. */
  readonly evidence: string;
}

interface Parts {
  readonly vms: LocalVms;
  readonly writers: ImageWriters;
  readonly tracker: ChangeTracker;
  readonly pathFence: PathFence;
}

export class Teardown {
  readonly #context: RunnerContext;
  readonly #parts: Parts;

  constructor(context: RunnerContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
  }

  /** `locked`: the epoch of the lock to release; null if none was taken. */
  async run(entry: LocalVm, locked: Epoch | null): Promise<void> {
    await killAndCloseDisks(entry);
    const stamping = this.noteClientsEnded(entry);
    if (stamping !== null) await stamping;
    if (locked !== null) await this.releaseLock(entry, locked);
    this.#parts.vms.remove(entry);
  }

  /** Call it when the guest's process is gone. The result is the work that comes before the release of the lock, if there is
   * any: the stamping of the guest's images, and its removal from the writers of disks at paths. */
  noteClientsEnded(entry: LocalVm): Promise<unknown> | null {
    const { vm, epoch, exit } = entry;
    const state = exit === 'clean' ? 'idle' : 'killed';
    void this.#parts.writers.ended(vm, (client) => client.epoch === epoch, state);
    const stamping = this.#parts.tracker.stampImages(entry);
    const unlisting = this.#parts.pathFence.ended(entry);
    return unlisting === null ? stamping : Promise.all([stamping, unlisting]);
  }

  /** Does not reject: the store retries in the background. */
  async releaseLock({ vm, name }: LocalVm, locked: Epoch): Promise<void> {
    const { storage, log } = this.#context;
    await storage.unlock(vm, locked).catch((error: unknown) => {
      log.warn(`the lock of ${name} will be released later: ${asHoldfastError(error).message}`, {
        vm,
      });
    });
  }

  /** Tells why the guest must not continue, and queues its teardown. Only kills.ts, fencing and a user's request may call it. */
  kill(entry: LocalVm, { cause, evidence }: Kill): void {
    this.#context.emit('vm.exited', `VM ${entry.name} was killed: ${evidence}`, entry, {
      cause,
      evidence,
    });
    this.crashed(entry);
  }

  /** Queues the teardown of a guest that has crashed or must not continue. If its user is powering it off just now, it
   * counts as powered off instead. */
  crashed(entry: LocalVm): void {
    if (entry.life.is('stopping')) return entry.onExit?.();
    if (!entry.life.become('stopping', 'its guest failed')) return;
    this.#parts.vms.step(entry, 'teardown after a crash', () => this.run(entry, entry.epoch));
  }
}

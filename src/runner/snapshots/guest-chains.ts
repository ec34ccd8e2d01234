// Brings a running guest's chains and the VM's record together again, after a failure or a restart of the daemon.

import { asHoldfastError, HoldfastError, isError } from '../../model/errors.ts';
import { KeyedMutex } from '../../model/primitives/mutex.ts';
import { succeeds } from '../../model/primitives/succeeds.ts';
import { layersOf } from '../../model/snapshots/chain.ts';
import { objectDisks } from '../../model/vm/vm.ts';
import { pause, unlessObstacle } from '../../ports/clock.ts';
import type { GuestLayers } from '../../ports/hypervisor/disk-layers.ts';
import type { OpenDisks } from '../../storage/api/storage.ts';
import type { RunnerContext } from '../context.ts';
import { killUnable } from '../kills.ts';
import type { LocalVm, LocalVms } from '../local-vms.ts';
import { settleTimeout } from '../settle-timeout.ts';
import type { Teardown } from '../teardown.ts';

const pollMs = 200;

export class GuestChains {
  readonly #context: RunnerContext;
  readonly #vms: LocalVms;
  readonly #teardown: Teardown;
  readonly #settling = new KeyedMutex<LocalVm>();

  constructor(context: RunnerContext, vms: LocalVms, teardown: Teardown) {
    this.#context = context;
    this.#vms = vms;
    this.#teardown = teardown;
  }

  /** Opens the disks of an adopted guest with `open`, as the record names them once no commit can be on its way. */
  async reopen(entry: LocalVm, open: () => Promise<OpenDisks>): Promise<OpenDisks> {
    const { storage } = this.#context;
    const layers = entry.guest?.layers;
    // The store takes the overlays of each disk from this host's copy of the record, which must therefore be the newest.
    // A copy without objects opens none, and such a guest must go on where no record can be written.
    const known = storage.vm(entry.vm)?.spec.disks;
    if (known === undefined || objectDisks(known).length > 0)
      await storage.spareDisks.refresh(entry.vm, entry.epoch);
    if (layers === undefined) return open();
    const disks = await open();
    const all = objectDisks(storage.vm(entry.vm)?.spec.disks ?? []);
    const isLayer = (name: string) =>
      all.some((it) => it.name === name && it.media === 'layer' && it.overlay !== true);
    const served = disks.disks.filter(({ name }) => isLayer(name));
    try {
      if (served.length > 0) await layers.reconnect(served);
    } catch (error) {
      await disks.close();
      throw error;
    }
    // Not awaited: QEMU answers only once a paused guest has been resumed.
    if (layers.unsettled !== null) void this.settle(entry, layers, true);
    return disks;
  }

  /** Ends the guest's hold or merge as the record says. Unless `isRecordKnown`, a commit may be on its way, and the
   * processors stay stopped until its outcome is known. Never rejects. False: the guest is gone, or left to the next
   * daemon. */
  settle(entry: LocalVm, layers: GuestLayers, isRecordKnown: boolean): Promise<boolean> {
    // An earlier call that is still retrying would otherwise end the work that this caller begins next.
    return this.#settling.run(entry, () => this.#settle(entry, layers, isRecordKnown));
  }

  /** Runs `end` as soon as no commit can be on its way. Never rejects. False: as for `settle`. */
  async whenKnown(entry: LocalVm, isKnown: boolean, end: () => Promise<void>): Promise<boolean> {
    if (!isKnown) await this.#untilRecordKnown(entry);
    if (!this.#isThere(entry)) return false;
    const gone = () => (this.#isThere(entry) ? null : new HoldfastError('not-running', 'it ended'));
    return succeeds(unlessObstacle(this.#context.clock, pollMs, end(), gone));
  }

  async #untilRecordKnown(entry: LocalVm): Promise<void> {
    const { storage, clock } = this.#context;
    while (this.#isThere(entry) && !(await succeeds(storage.spareDisks.abandon(entry.vm))))
      await pause(clock, pollMs);
  }

  #isThere({ isLost, guest }: LocalVm): boolean {
    return !this.#vms.isClosed && !isLost && (guest?.state ?? 'exited') !== 'exited';
  }

  async #settle(entry: LocalVm, layers: GuestLayers, isRecordKnown: boolean): Promise<boolean> {
    const { storage, clock } = this.#context;
    if (!isRecordKnown) await this.#untilRecordKnown(entry);
    const hasTimedOut = settleTimeout(this.#context, entry);
    while (this.#isThere(entry)) {
      const work = layers.unsettled;
      const spec = storage.vm(entry.vm)?.spec;
      if (work === null) return true;
      try {
        if (work.kind === 'hold') await layers.release();
        else if (spec !== undefined) {
          const isKept = layersOf(spec, work.disk).some(({ name }) => name === work.layer);
          await layers.settleMerge(isKept ? 'kept' : 'merged');
        }
        if (layers.unsettled === null) return true;
      } catch (error) {
        if (isError(error, 'conflict') || (await hasTimedOut(this.#waitsForSpace(entry)))) {
          const why = `its layers cannot be put in order: ${asHoldfastError(error).message}`;
          if (this.#mayKill(entry)) killUnable(this.#teardown, entry, 'storage', why);
          return false;
        }
      }
      await pause(clock, pollMs);
    }
    return false;
  }

  /** A merge cannot end while its writes wait for a full device. */
  #waitsForSpace({ vm }: LocalVm): boolean {
    const { storage } = this.#context;
    const objects = storage.vm(vm) === null ? [] : storage.objects(vm).map(({ object }) => object);
    return storage.space.shortage({ objects, freesSpace: true }, true) !== null;
  }

  killForRevert(entry: LocalVm): void {
    if (this.#mayKill(entry))
      this.#teardown.kill(entry, { cause: 'revert', evidence: 'it is being reverted' });
  }

  #mayKill(entry: LocalVm): boolean {
    return !this.#vms.isStopping(entry) && !entry.isLost;
  }
}

export function layersOfGuest({ guest }: LocalVm): GuestLayers {
  if (guest?.layers === undefined) throw new HoldfastError('not-running', 'its guest stopped');
  return guest.layers;
}

// Disks that a running guest does without: the VM does not require them, and they could not be reached when it was
// started. The VM's metadata names them, under the epoch of its lock, for everybody who shows the VM. This host tries
// each of them again and again, and plugs it into the guest when it can be served.
//
// Which disks a guest has is known from its driver, not from that note: a daemon that finds a guest asks the driver. So
// the note may lag, and what an earlier daemon began is simply done once more.

import { asHoldfastError, isError } from '../model/errors.ts';
import type { Epoch, VmId } from '../model/ids.ts';
import type { Timings } from '../model/limits.ts';
import { type DetachedDisks, detachedKey, runnerService } from '../model/vm/vm.ts';
import type { Clock } from '../ports/clock.ts';
import type { Guest } from '../ports/guests.ts';
import type { Log } from '../ports/log.ts';
import type { OpenDisks, Storage } from '../storage/api/storage.ts';
import type { Emit } from '../telemetry/event-log.ts';

interface Vm {
  readonly vm: VmId;
  readonly name: string;
  readonly epoch: Epoch;
}

export interface AbsentDisks {
  /** Notes in the VM's metadata which disks are missing. This is durable before the guest exists, because whoever looks
   * at the guest wants to know what it lacks. */
  noteMissing(vm: Vm, missing: OpenDisks['missing']): Promise<void>;
  /** Plugs in the disks that the guest lacks, each as soon as it can be served, until the guest has them all or
   * `isOver`. */
  attachLater(work: {
    readonly vm: Vm;
    readonly guest: Guest;
    readonly disks: OpenDisks;
    readonly absent: readonly string[];
    /** Disks that may be only partly attached, because an earlier daemon may have died in between. */
    readonly doubtful: readonly string[];
    readonly isOver: () => boolean;
  }): void;
}

export function createAbsentDisks(options: {
  readonly storage: Storage;
  readonly clock: Clock;
  readonly log: Log;
  readonly timings: Timings;
  readonly emit: Emit;
}): AbsentDisks {
  const { storage, clock, log, timings, emit } = options;

  async function note({ vm, epoch }: Vm, disks: readonly string[]): Promise<void> {
    const value: DetachedDisks | null = disks.length === 0 ? null : { epoch, disks };
    await storage.setMetadata(vm, runnerService, detachedKey, value, { heldAtEpoch: epoch });
  }

  return {
    async noteMissing(vm, missing) {
      if (missing.length === 0) return;
      await note(
        vm,
        missing.map((one) => one.name),
      );
      for (const { name, reason } of missing) {
        const without = `VM ${vm.name} starts without ${name}, which it does not require`;
        emit('vm.diskDetached', `${without}: ${reason}`, vm);
      }
    },

    attachLater({ vm, guest, disks, absent, doubtful, isOver }) {
      const wanted = new Set([...absent, ...doubtful]);
      /** Disks that the guest will not get before its next start. */
      const refused: string[] = [];
      let noted: number | null = null;

      /** Returns whether the guest has the disk; if not, it is tried again. Throws `guest-failed` if the guest can not
       * get the disk before its next start; after any other error it is tried again. */
      async function attach(name: string): Promise<boolean> {
        const opened = await disks.openLate(name);
        if ('reason' in opened || isOver() || guest.state !== 'running') return false;
        await guest.attachDisk({ name, socket: opened.socket });
        if (absent.includes(name) && !isOver()) {
          emit('vm.diskAttached', `VM ${vm.name} has ${name}: it was plugged in`, vm);
        }
        return true;
      }

      async function attachAll(): Promise<void> {
        for (const name of [...wanted]) {
          if (isOver() || guest.state !== 'running') return;
          try {
            if (await attach(name)) wanted.delete(name);
          } catch (error) {
            const { message } = asHoldfastError(error);
            const text = `${vm.name}: ${name} is not plugged in: ${message}`;
            if (isError(error, 'guest-failed')) {
              wanted.delete(name);
              refused.push(name);
              log.warn(`${text}; the guest gets it at its next start`, { vm: vm.vm });
            } else log.debug(text, { vm: vm.vm });
          }
        }
      }

      async function look(): Promise<void> {
        if (isOver()) return;
        await attachAll();
        const lacking = [...wanted, ...refused].filter((name) => absent.includes(name));
        if (!isOver() && noted !== lacking.length) {
          await note(vm, lacking).then(
            () => (noted = lacking.length),
            (error: unknown) => log.debug(`${vm.name}: ${String(error)}`, { vm: vm.vm }),
          );
        }
        if (wanted.size > 0 || noted !== lacking.length) later();
      }

      function later(): void {
        clock.after(timings.resyncRetryMs, () => {
          look().catch((error: unknown) => log.error(`${vm.name}: ${String(error)}`));
        });
      }

      if (wanted.size > 0) later();
    },
  };
}

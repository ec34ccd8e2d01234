// Serves one disk of a VM that is switched off to any NBD client, for as long as somebody wants it (`holdfast disk
// serve`). The service holds the VM's lock as a guest would. So nothing else runs the VM or writes to it meanwhile, and
// a power-on is refused. The VM's metadata says who serves the disk, together with the epoch of the lock, so that every
// host can name the server. That entry is void if the lock has another epoch.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import type { Epoch, HostId, VmId } from '../../model/ids.ts';
import { objectDisks } from '../../model/vm/vm.ts';
import type { Log } from '../../ports/log.ts';
import type {
  OpenDisks,
  StorageDisks,
  StorageLocks,
  StorageMetadata,
  VmView,
} from '../../storage/api/storage.ts';

/** Service of the metadata that names who serves a disk. */
export const serveService = 'serve';
const key = 'disk';

export interface DiskServiceRequest {
  readonly disk: string;
  /** Where to listen, on the machine of the host that is asked. */
  readonly socket: string;
  readonly readOnly: boolean;
  /** Called when the service has ended by itself: the lock or writes were lost, or the daemon stops. `close` is done
   * already. */
  readonly onEnded: (reason: HoldfastError) => void;
}

export interface DiskService {
  readonly vm: string;
  readonly disk: string;
  readonly socket: string;
  readonly sizeBytes: number;
  readonly readOnly: boolean;
  /** Disconnects the clients and gives the lock back. May also be called while `finish` is in progress. */
  close(): Promise<void>;
  /** Does the same once all that the clients have written is durable. Rejects with the reason if the service ended
   * before. */
  finish(): Promise<void>;
}

export interface DiskServices {
  /** Serves a disk of a VM that is switched off as far as is known; the lock decides. */
  serve(view: VmView, request: DiskServiceRequest): Promise<DiskService>;
  /** Returns a sentence that names who serves a disk of the VM; null if nobody does. */
  servedBy(view: VmView): string | null;
  /** To be called when this host was removed from the cluster. Ends the services that need the others, as soon as their
   * lease lapses. */
  leave(): void;
  stop(): Promise<void>;
}

interface Running {
  readonly view: VmView;
  readonly request: DiskServiceRequest;
  readonly epoch: Epoch;
  disks: OpenDisks | null;
  /** The caller has got the service, and must be told when it ends. */
  isServed: boolean;
  closing: Promise<void> | null;
  /** Why the service ended before it was finished; null: it did not. */
  reason: HoldfastError | null;
  /** Resolves when there is a `reason`. */
  readonly ended: Promise<void>;
  readonly tellEnded: () => void;
}

export function createDiskServices(options: {
  readonly storage: StorageDisks & StorageLocks & StorageMetadata;
  readonly self: HostId;
  readonly log: Log;
}): DiskServices {
  const { storage, self, log } = options;
  const running = new Map<VmId, Running>();
  let isStopped = false;
  /** Set once this host was removed from the cluster. */
  let left: HoldfastError | null = null;

  storage.onLease({
    extended() {},
    // Requests wait in the disk until the lease is valid again, so nothing has to be stopped.
    lapsed(vm, stoodStill) {
      const one = running.get(vm);
      if (one === undefined) return;
      stoodStill();
      if (left !== null) end(one, left);
    },
    regained() {},
    lost(vm) {
      const one = running.get(vm);
      if (one === undefined) return;
      end(one, new HoldfastError('fenced', `VM ${one.view.name}: another host has taken its lock`));
    },
  });

  function giveUp(one: Running, reason: HoldfastError): void {
    one.reason ??= reason;
    one.tellEnded();
  }

  function end(one: Running, reason: HoldfastError): void {
    giveUp(one, reason);
    if (one.closing !== null) return;
    log.warn(`${one.view.name}/${one.request.disk} is served no longer: ${reason.message}`);
    void close(one).then(() => {
      if (one.isServed) one.request.onEnded(reason);
    });
  }

  /** `unless` is that of `OpenDisks.close`. */
  function close(one: Running, unless?: Promise<unknown>): Promise<void> {
    one.closing ??= (async () => {
      await one.disks?.close(unless);
      await storage.unlock(one.view.vm, one.epoch).catch((error: unknown) => {
        const { message } = asHoldfastError(error);
        log.warn(`the lock of ${one.view.name} is given back later: ${message}`);
      });
      if (running.get(one.view.vm) === one) running.delete(one.view.vm);
    })();
    return one.closing;
  }

  async function serve(view: VmView, request: DiskServiceRequest): Promise<DiskService> {
    const { disk, socket, readOnly } = request;
    const { vm, name } = view;
    const disks = objectDisks(view.spec.disks);
    const spec = disks.find((one) => one.name === disk);
    if (spec === undefined) {
      const names = disks.map((one) => one.name).join(', ');
      throw new HoldfastError(
        'unknown-object',
        `VM ${name} has no disk "${disk}"; it has ${names}`,
      );
    }
    if (isStopped) throw new HoldfastError('stopped', 'The daemon is stopping');
    const epoch = await storage.lock(vm, { use: 'serve' });
    let tellEnded = (): void => {};
    const ended = new Promise<void>((resolve) => {
      tellEnded = resolve;
    });
    const one: Running = {
      ...{ view, request, epoch, disks: null, isServed: false },
      ...{ closing: null, reason: null, ended, tellEnded },
    };
    running.set(vm, one);
    try {
      // The lock guards the disk; this entry only explains it. So it must not wait for the disk to be opened.
      await storage.setMetadata(
        vm,
        serveService,
        key,
        { epoch, host: self, disk, socket },
        {
          heldAtEpoch: epoch,
        },
      );
      one.disks = await storage.openDisks(vm, {
        epoch,
        guestRuns: false,
        onWritesLost: () =>
          end(
            one,
            new HoldfastError('disk-error', `${name}/${disk}: acknowledged writes were lost`),
          ),
        only: { disk, socket, readOnly },
      });
      if (one.closing !== null || isStopped) {
        throw new HoldfastError('stopped', `${name}/${disk}: its service ended while it began`);
      }
    } catch (error) {
      await one.disks?.close();
      await close(one);
      throw error;
    }
    one.isServed = true;
    log.info(`serving ${name}/${disk} at ${socket}`, { vm, epoch });
    return {
      vm: name,
      disk,
      socket,
      sizeBytes: spec.sizeBytes,
      readOnly,
      close() {
        giveUp(one, new HoldfastError('stopped', `${name}/${disk}: nobody wants it any more`));
        return close(one);
      },
      async finish() {
        await close(one, readOnly ? undefined : one.ended);
        if (one.reason !== null) throw one.reason;
      },
    };
  }

  return {
    serve,
    leave() {
      left = new HoldfastError('stopped', `${self} was removed from the cluster`);
      for (const one of running.values()) {
        if (storage.leaseDeadline(one.view.vm) === null) end(one, left);
      }
    },
    servedBy(view) {
      if (view.lock.holder === null) return null;
      const value = storage.getMetadata(serveService, key, [view.vm]).values[0]?.value;
      const known = value as { epoch: Epoch; disk: string; socket: string } | undefined;
      if (known === undefined || known.epoch !== view.lock.epoch) return null;
      return `its ${known.disk} is served by \`holdfast disk serve\` on ${view.lock.holder} at ${known.socket}`;
    },
    async stop() {
      isStopped = true;
      const reason = new HoldfastError('stopped', `The daemon of ${self} is stopping`);
      await Promise.all(
        [...running.values()].map(async (one) => {
          giveUp(one, reason);
          await close(one);
          if (one.isServed) one.request.onEnded(reason);
        }),
      );
    },
  };
}

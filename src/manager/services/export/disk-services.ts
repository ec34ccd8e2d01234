// Exports one disk of a powered-off VM over NBD, for as long as the client wants it (`holdfast disk serve`). The export
// holds the VM's lock as a guest would, so nothing else runs the VM or writes to it meanwhile, and a power-on is
// refused. The VM's metadata names the exporting host, together with the epoch of the lock, so that every host can
// report it. That entry is void if the lock has another epoch.

import { aboutVm, asHoldfastError, HoldfastError } from '../../../model/errors.ts';
import type { Epoch, HostId, VmId } from '../../../model/ids.ts';
import { deviceDisks } from '../../../model/snapshots/chain.ts';
import { assertWritable } from '../../../model/vm/settings/removal-lock.ts';
import { isPathDisk } from '../../../model/vm/vm.ts';
import type { ServeReply, ServeRequestBody } from '../../../schema/storage/disk.ts';
import type { StorageCatalog, StorageMetadata, VmView } from '../../../storage/api/storage.ts';
import type { ExportedDisks } from '../../context/exported-disks.ts';
import type { HostContext } from '../../context/host.ts';
import { diskNamed } from '../../disk-named.ts';

/** The metadata service that names the host which exports a disk. */
export const serveService = 'serve';
const key = 'disk';

export interface DiskServiceRequest extends ServeRequestBody {
  readonly disk: string;
  readonly readOnly: boolean;
  /** Called when the export has ended by itself: the lock or writes were lost, or the daemon is stopping. It is closed
   * already. */
  readonly onEnded: (reason: HoldfastError) => void;
}

export interface DiskService extends ServeReply {
  /** Disconnects the clients and releases the lock. May also be called while `finish` is in progress. */
  close(): Promise<void>;
  /** Like `close`, once all that the clients have written is durable. Rejects with the reason if the export ended
   * before. */
  finish(): Promise<void>;
}

interface Export {
  readonly view: VmView;
  readonly request: DiskServiceRequest;
  readonly epoch: Epoch;
  disks: ExportedDisks | null;
  /** The caller has received the export, and must be notified when it ends. */
  isServed: boolean;
  closing: Promise<void> | null;
  /** Why the export ended before it was finished; null if it did not. */
  reason: HoldfastError | null;
  /** Resolves when there is a `reason`. */
  readonly ended: PromiseWithResolvers<void>;
}

/** Says who exports a disk, for as long as the lock has this epoch. */
export async function recordExport(
  storage: StorageMetadata,
  vm: VmId,
  entry: { epoch: Epoch; host: HostId; disk: string; socket: string },
): Promise<void> {
  await storage.setMetadata(vm, serveService, key, entry, { heldAtEpoch: entry.epoch });
}

/** The same for a backup or a clone, which holds the lock on this host. `purpose` completes "it is being ...". */
export async function noteReader(
  storage: StorageMetadata & Pick<StorageCatalog, 'vm'>,
  vm: VmId,
  purpose: string,
): Promise<void> {
  const { epoch, use } = storage.vm(vm)?.lock ?? {};
  if (epoch === undefined || use !== 'serve') return;
  await storage.setMetadata(vm, serveService, key, { epoch, purpose }, { heldAtEpoch: epoch });
}

export function noteOf(storage: StorageMetadata, { vm, lock }: VmView) {
  if (lock.holder === null) return null;
  const note = storage.getMetadata(serveService, key, [vm]).values[0]?.value as
    | { epoch: Epoch; disk?: string; socket?: string; purpose?: string }
    | undefined;
  return note?.epoch === lock.epoch ? note : null;
}

export class DiskServices {
  readonly #context: HostContext;
  readonly #exports = new Map<VmId, Export>();
  /** Set once this host was removed from the cluster. */
  #removal: HoldfastError | null = null;

  constructor(context: HostContext) {
    const { self, storage } = context;
    this.#context = context;
    storage.onLease({
      // Requests wait in the disk until the lease is valid again, so nothing has to be stopped.
      lapsed: (vm, quiesced) => {
        const one = this.#exports.get(vm);
        if (one === undefined) return;
        quiesced();
        if (this.#removal !== null) this.#end(one, this.#removal);
      },
      lost: (vm) => {
        const one = this.#exports.get(vm);
        if (one === undefined) return;
        this.#end(
          one,
          new HoldfastError('fenced', aboutVm(one.view.name, 'another host has taken its lock')),
        );
      },
    });
    context.onStop(async () => {
      const reason = new HoldfastError('stopped', `The daemon of ${self} is stopping`);
      await Promise.all(
        [...this.#exports.values()].map(async (one) => {
          abort(one, reason);
          await this.#close(one);
          if (one.isServed) one.request.onEnded(reason);
        }),
      );
    });
  }

  /** Exports a disk of a VM that is powered off as far as is known; the lock decides. */
  async serve(view: VmView, request: DiskServiceRequest): Promise<DiskService> {
    const { self, storage, log, exportDisks } = this.#context;
    const { disk, socket, readOnly } = request;
    const { vm, name } = view;
    const spec = servedDisk(view, disk);
    if (this.#context.isStopping()) throw new HoldfastError('stopped', 'The daemon is stopping');
    const epoch = await storage.lock(vm, {
      use: 'serve',
      evenIfSuspended: readOnly,
      keepsData: readOnly,
    });
    const one: Export = {
      view,
      request,
      epoch,
      disks: null,
      isServed: false,
      closing: null,
      reason: null,
      ended: Promise.withResolvers<void>(),
    };
    this.#exports.set(vm, one);
    try {
      if (!readOnly) assertWritable((storage.vm(vm) ?? view).spec);
      // The lock guards the disk; this entry only explains it. So it must not wait for the disk to be opened.
      await recordExport(storage, vm, { epoch, host: self, disk, socket });
      one.disks = await exportDisks(vm, {
        epoch,
        guestRuns: false,
        onWritesLost: () =>
          this.#end(
            one,
            new HoldfastError('disk-error', `${name}/${disk}: acknowledged writes were lost`),
          ),
        onImageError: (error) => this.#end(one, error),
        only: { disk, socket, readOnly },
      });
      if (one.closing !== null || this.#context.isStopping()) {
        throw new HoldfastError(
          'stopped',
          `${name}/${disk}: the export was stopped while it was starting`,
        );
      }
    } catch (error) {
      await one.disks?.close();
      await this.#close(one);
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
      close: () => {
        abort(one, new HoldfastError('stopped', `${name}/${disk}: the export was closed`));
        return this.#close(one);
      },
      finish: async () => {
        await this.#close(one, readOnly ? undefined : one.ended.promise);
        if (one.reason !== null) throw one.reason;
      },
    };
  }

  /** To be called when this host was removed from the cluster. Ends the exports that need other hosts, as soon as their
   * leases lapse. */
  leave(): void {
    const { self, storage } = this.#context;
    this.#removal = new HoldfastError('stopped', `${self} was removed from the cluster`);
    for (const one of this.#exports.values()) {
      if (storage.leaseDeadline(one.view.vm) === null) this.#end(one, this.#removal);
    }
  }

  /** Describes who exports a disk of the VM; null if nobody does. */
  servedBy(view: VmView): string | null {
    const known = noteOf(this.#context.storage, view);
    if (known === null) return null;
    if (known.purpose !== undefined) return `it is being ${known.purpose} on ${view.lock.holder}`;
    return `its ${known.disk} is served by \`holdfast disk serve\` on ${view.lock.holder} at ${known.socket}`;
  }

  /** Whether it is `disk serve` that has the lock, which lasts until its user ends it. */
  isExported(view: VmView): boolean {
    return noteOf(this.#context.storage, view)?.disk !== undefined;
  }

  #end(one: Export, reason: HoldfastError): void {
    abort(one, reason);
    if (one.closing !== null) return;
    this.#context.log.warn(
      `${one.view.name}/${one.request.disk} is no longer served: ${reason.message}`,
    );
    void this.#close(one).then(() => {
      if (one.isServed) one.request.onEnded(reason);
    });
  }

  /** `unless` is that of `OpenDisks.close`. */
  #close(one: Export, unless?: Promise<unknown>): Promise<void> {
    one.closing ??= (async () => {
      await one.disks?.close(unless);
      await this.#context.storage.unlock(one.view.vm, one.epoch).catch((error: unknown) => {
        const { message } = asHoldfastError(error);
        this.#context.log.warn(`the lock of ${one.view.name} will be released later: ${message}`);
      });
      if (this.#exports.get(one.view.vm) === one) this.#exports.delete(one.view.vm);
    })();
    return one.closing;
  }
}

function abort(one: Export, reason: HoldfastError): void {
  one.reason ??= reason;
  one.ended.resolve();
}

function servedDisk({ name, spec }: VmView, disk: string) {
  const disks = deviceDisks(spec.disks).flatMap((one) => (isPathDisk(one) ? [] : [one]));
  return diskNamed({ name, disks }, disk);
}

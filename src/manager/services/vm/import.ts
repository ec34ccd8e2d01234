// Creates a VM whose disks get their content from a client. The VM stays in the lifecycle `creating`, under this host's
// lock, while the client writes through NBD. It becomes `ready` only when the client says that it is done and all writes
// are durable. So an interrupted import leaves nothing: this host removes the VM, or, if this host has died, the host
// that finds the VM unfinished and its lease expired. Only a VM that awaits its content is kept, to be resumed.

import { asHoldfastError, HoldfastError, reworded } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import type { Epoch, HostId, VmId } from '../../../model/ids.ts';
import { importProgress } from '../../../model/vm/import-mark.ts';
import { unlessObstacle } from '../../../ports/clock.ts';
import { knownValue } from '../../../storage/api/metadata.ts';
import type { OpenDisks } from '../../../storage/api/storage.ts';
import type { HostContext } from '../../context/host.ts';

const notCreated = 'the VM was not created';

export interface VmImport {
  readonly vm: VmId;
  /** NBD sockets on this host. The disks read as zeros. */
  readonly disks: OpenDisks['disks'];
  /** Resolves when the VM is ready. Rejects, after the clean-up, if the import has failed or was aborted. */
  readonly done: Promise<void>;
  writtenBytes(): number;
  /** Says that all content has been written. */
  finish(): void;
  abort(reason: HoldfastError): void;
  /** Present if `abort` keeps the VM. */
  readonly resumed?: Resumed;
}

interface Resumed {
  readonly epoch: Epoch;
  /** What the last `save` of an earlier attempt has written; empty if there was none. */
  readonly progress: string;
  save(progress: string): Promise<void>;
  /** The stamp of the old disks, which the VM records when it becomes ready. */
  noteCopied(stamp: string): void;
  /** Like `abort`, and removes the VM. */
  discard(reason: HoldfastError): void;
}

/** The import of a VM that exists already. */
export function finishedImport(vm: VmId): VmImport {
  return { vm, disks: [], done: Promise.resolve(), writtenBytes: () => 0, finish() {}, abort() {} };
}

/** Creates the VM, and calls `fill` when its disks exist. */
type Create = (fill: (vm: VmId, epoch: Epoch) => Promise<void>) => Promise<unknown>;

/** One import, from the moment its disks exist. */
class Filling {
  reason: HoldfastError | null = null;
  /** Even a VM that awaits its content is to be removed. */
  isDiscarded = false;
  /** What becomes of the VM after `abort`, as the last clause of an error. */
  readonly fate: string;
  io: OpenDisks['io'] = () => [];
  readonly finished = Promise.withResolvers<void>();
  readonly aborted = Promise.withResolvers<void>();

  constructor(fate: string) {
    this.fate = fate;
  }

  abort(reason: HoldfastError): void {
    this.reason ??= reason;
    this.aborted.resolve();
  }

  /** Like `abort`, for a reason that does not yet say what becomes of the VM. */
  fail(reason: HoldfastError): void {
    this.abort(reworded(reason, (why) => `${why}; ${this.fate}`));
  }

  discard(reason: HoldfastError): void {
    this.isDiscarded = true;
    this.abort(reason);
  }

  get controls(): Pick<VmImport, 'writtenBytes' | 'finish' | 'abort'> {
    return {
      writtenBytes: () => this.io().reduce((sum, disk) => sum + disk.writtenBytes, 0),
      finish: this.finished.resolve,
      abort: (reason) => this.abort(reason),
    };
  }
}

export function createVmImports(context: HostContext) {
  const { self, storage } = context;
  const fillings = new Map<VmId, Filling>();
  let isListening = false;

  function listen(): void {
    if (isListening) return;
    isListening = true;
    storage.onLease({
      // Writes wait in the disks until the lease is valid again.
      lapsed: (vm, quiesced) => void (fillings.has(vm) && quiesced()),
      lost: (vm) => fillings.get(vm)?.fail(cutOff(self)),
    });
    // A guest's writes wait for free space, or continue with fewer replicas. Neither is what an import is for. This device
    // has refused a write, so running guests need the space even of a copy that could be continued.
    context.events.onEvent(({ type, vm, vmName }) => {
      if (type !== 'storage.full' || vm === undefined) return;
      const hint = advise`See ${action('GET /v1/hosts')}. Free space or add a device, and run the command again.`;
      const text = `A device became full during the import of ${vmName}; ${notCreated}`;
      fillings.get(vm)?.discard(new HoldfastError('disk-full', text, { hint }));
    });
  }

  async function fill(
    { vm, epoch }: { readonly vm: VmId; readonly epoch: Epoch },
    filling: Filling,
    onOpen: (disks: OpenDisks['disks']) => void,
  ): Promise<void> {
    const onWritesLost = (): void =>
      filling.fail(
        new HoldfastError('disk-error', 'A host failed and lost imported data', {
          hint: 'Run the command again.',
        }),
      );
    const objects = storage.objects(vm).map(({ object }) => object);
    // The device still has the space that is kept for running guests.
    const releaseSpace = storage.space.reserve({ objects }, (error) =>
      filling.fail(reworded(error, (why) => `The copy was stopped: ${why}`)),
    );
    const ended = Promise.withResolvers<void>();
    fillings.set(vm, filling);
    try {
      const opened = await context.exportDisks(vm, {
        epoch,
        guestRuns: false,
        onWritesLost,
        onImageError: (error) => filling.fail(error),
      });
      for (const { name, reason } of opened.missing) {
        filling.abort(new HoldfastError('inaccessible', `${name} cannot be opened: ${reason}`));
      }
      filling.io = () => opened.io();
      watch(context, vm, ended.promise).catch((error) => filling.fail(asHoldfastError(error)));
      if (filling.reason === null) onOpen(opened.disks);
      await Promise.race([filling.finished.promise, filling.aborted.promise]);
      await opened.close(filling.reason === null ? filling.aborted.promise : undefined);
      if (filling.reason !== null) throw filling.reason;
    } finally {
      ended.resolve();
      releaseSpace();
      fillings.delete(vm);
    }
  }

  // What is not removed in time is removed later.
  context.onStop(() => {
    const reason = new HoldfastError('stopped', `The daemon of ${self} is stopping`);
    for (const filling of fillings.values()) filling.abort(reason);
  });

  return {
    begin: (create: Create) =>
      new Promise<VmImport>((resolve, reject) => {
        listen();
        const filling = new Filling(notCreated);
        const done: Promise<void> = create((vm, epoch) =>
          fill({ vm, epoch }, filling, (disks) =>
            resolve({ vm, disks, done, ...filling.controls }),
          ),
        ).then(() => undefined);
        done.catch(reject);
      }),
    /** For a VM that awaits its content. Rejects as taking its lock does. */
    resume(vm: VmId) {
      listen();
      return resume(context, vm, fill);
    },
  };
}

type Fill = (
  lock: { readonly vm: VmId; readonly epoch: Epoch },
  filling: Filling,
  onOpen: (disks: OpenDisks['disks']) => void,
) => Promise<void>;

function resume({ storage, emit }: HostContext, vm: VmId, fill: Fill): Promise<VmImport> {
  const { service, key } = importProgress;
  const name = storage.vm(vm)?.name ?? vm;
  const filling = new Filling('what is copied is kept');
  let copied: string | undefined;
  const resumed = (epoch: Epoch): Resumed => ({
    epoch,
    // Taking the lock has brought this host's copy of the record up to date.
    progress: knownValue(storage, service, key, vm) as string,
    save: (progress) => storage.setMetadata(vm, service, key, progress, { heldAtEpoch: epoch }),
    noteCopied: (stamp) => void (copied = stamp),
    discard: (reason) => filling.discard(reason),
  });
  return new Promise((resolve, reject) => {
    const done: Promise<void> = storage
      .resumeCreation(vm, (epoch) =>
        fill({ vm, epoch }, filling, (disks) =>
          resolve({ vm, disks, done, ...filling.controls, resumed: resumed(epoch) }),
        ).then(
          () => (copied === undefined ? 'complete' : { copied }),
          (error: unknown) => (filling.isDiscarded ? 'discard' : Promise.reject(error as Error)),
        ),
      )
      .then(() => {
        // A discard that came after the last flush was too late.
        if (filling.reason !== null && storage.vm(vm)?.lifecycle !== 'ready') throw filling.reason;
        emit('vm.created', `Created VM ${name}`, { vm, name });
      });
    done.catch(reject);
  });
}

function cutOff(self: HostId): HoldfastError {
  return new HoldfastError('inaccessible', `${self} lost contact with the other hosts`);
}

/** Returns why nothing can be written at present; null if it can. */
function blocker(context: HostContext, vm: VmId): HoldfastError | null {
  const { self, storage } = context;
  if (storage.leaseDeadline(vm) === null) return cutOff(self);
  for (const { accessible } of storage.objects(vm)) {
    if (accessible.accessible) continue;
    return new HoldfastError('inaccessible', accessible.text);
  }
  return null;
}

/** Rejects if the import has been blocked for longer than the restart of a daemon takes. */
function watch(context: HostContext, vm: VmId, ended: Promise<void>): Promise<void> {
  const { self, storage, clock, timings } = context;
  let workedAtMs = clock.now();
  return unlessObstacle(clock, timings.resyncRetryMs, ended, () => {
    const reason = storage.vm(vm) === null ? cutOff(self) : blocker(context, vm);
    if (reason === null) workedAtMs = clock.now();
    return clock.now() - workedAtMs < timings.changeTimeoutMs ? null : reason;
  });
}

export function importCancelled(): HoldfastError {
  const details = { kind: 'import-cancelled' } as const;
  return new HoldfastError('stopped', 'The import was cancelled', { details });
}

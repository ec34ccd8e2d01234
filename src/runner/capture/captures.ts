// Captures of the VMs that run on this host or are off. See docs/internals/protocols/capture.md.

import type { CaptureRequest, VmCapture } from '../../model/capture/capture.ts';
import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import { action, advise } from '../../model/facts/action.ts';
import type { VmId } from '../../model/ids.ts';
import { Control } from '../../model/operations/control.ts';
import { backoffMs } from '../../model/primitives/backoff.ts';
import { assertNotReverting } from '../../model/snapshots/chain.ts';
import { rbdDisks } from '../../model/vm/vm.ts';
import { pause, settlesWithin } from '../../ports/clock.ts';
import { CaptureChanges } from '../changes/capture-changes.ts';
import type { RunnerContext } from '../context.ts';
import type { LocalVm } from '../local-vms.ts';
import { explained } from '../operations/explained.ts';
import { stallOf } from '../operations/readiness.ts';
import type { SharedParts } from '../parts.ts';
import type { ImageSnapshots } from '../snapshots/image-snapshots.ts';
import type { SnapshotVm } from '../snapshots/participant.ts';
import type { Snapshots } from '../snapshots/snapshots.ts';
import { LinkSnapshot, presentParents } from './link-snapshot.ts';
import { OpenCapture } from './open-capture.ts';

const retry = { minMs: 500, maxMs: 64_000 };
/** After this time `close` resolves, and the rest is done in the background. */
const closeTimeoutMs = 15_000;

const operationFor = {
  'backed up': 'backup',
  exported: 'diskCopy',
  cloned: 'clone',
  copied: 'diskCopy',
} as const;

interface Parts
  extends Pick<SharedParts, 'vms' | 'operations' | 'backendOf' | 'writers' | 'tracker'> {
  readonly snapshots: Pick<Snapshots, 'hold' | 'chains'>;
  readonly imageSnapshots: ImageSnapshots;
}

export class Captures {
  readonly #context: RunnerContext;
  readonly #parts: Parts;

  constructor(context: RunnerContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
  }

  open(vm: VmId, request: CaptureRequest): Promise<VmCapture> {
    const name = this.#context.storage.vm(vm)?.name ?? vm;
    return new Promise((resolve, reject) => {
      this.#admit(vm, name, request);
      const { purpose, control = new Control() } = request;
      const ended: Promise<void> = this.#parts.snapshots
        .hold(vm, operationFor[purpose], control, (held) =>
          this.#serve(held, request, resolve, () => ended),
        )
        .catch((error: unknown) => reject(explained(error, `VM ${name} cannot be ${purpose}`)));
    });
  }

  /** Removes what the capture of an earlier daemon has left in a guest. */
  adopt(entry: LocalVm): void {
    if (entry.guest?.copyBeforeWrite?.isUnsettled !== true) return;
    this.#parts.operations.recover(entry, () => this.#settle(entry));
  }

  #admit(vm: VmId, name: string, { purpose }: CaptureRequest): void {
    const { self } = this.#context;
    const guest = this.#parts.vms.get(vm)?.guest;
    if (!guest || (guest.layers && guest.copyBeforeWrite)) return;
    const text = `VM ${name} cannot be ${purpose} while it runs: the guests of ${self} do not support that`;
    const hint = advise`Stop it first: ${action('POST /v1/vms/:vm/stop', { vm: name })}.`;
    throw new HoldfastError('bad-request', text, { hint });
  }

  async #serve(
    held: SnapshotVm,
    request: CaptureRequest,
    onOpen: (capture: VmCapture) => void,
    ended: () => Promise<void>,
  ): Promise<void> {
    const { clock } = this.#context;
    const entry = held.running?.entry;
    const { vm, name, epoch } = held;
    const { trackFor: consumer } = request;
    const subject = { vm, name, epoch, guest: held.running?.guest ?? null };
    const changes =
      consumer === undefined
        ? null
        : new CaptureChanges(this.#parts.tracker, { ...subject, consumer });
    const opened = new OpenCapture(
      this.#context,
      this.#parts.backendOf,
      held,
      changes,
      request.isReadOnce,
    );
    let link: LinkSnapshot | null = null;
    try {
      this.#admit(held.vm, held.name, request); // it may have started during the wait
      await this.#prepare(held);
      const parents = await presentParents(this.#context, held.objects.spec, request.link);
      if (parents.length > 0)
        link = new LinkSnapshot(this.#context, this.#parts.imageSnapshots, held, parents);
      const capture = await opened.open(
        (work) => this.#whileHeld(entry as LocalVm, work, held),
        link,
        request,
      );
      const closing = Promise.withResolvers<string | undefined>();
      const close = async (keepAs?: string): Promise<void> => {
        closing.resolve(keepAs);
        await settlesWithin(clock, closeTimeoutMs, ended());
      };
      onOpen({ ...capture, close, releaseParents: () => void link?.remove() });
      const end = await held.objects
        .unlessOver(Promise.race([closing.promise, opened.broken]))
        .catch((error: unknown) => opened.fail(asHoldfastError(error)));
      if (typeof end !== 'string') return;
      await opened.keep(end);
    } catch (error) {
      throw held.obstacle() ?? error;
    } finally {
      await opened.close();
      if (entry !== undefined) await this.#settle(entry);
      await link?.remove();
    }
  }

  async #prepare(held: SnapshotVm): Promise<void> {
    const { writers } = this.#parts;
    const { spec } = held.objects;
    assertNotReverting(spec);
    if (held.running === null && rbdDisks(spec.disks).length > 0) {
      await writers.assertOwner(held, rbdDisks(spec.disks));
      await writers.list(held, [], await writers.fenceFormer(held));
    }
  }

  async #whileHeld(entry: LocalVm, work: () => Promise<void>, held?: SnapshotVm): Promise<void> {
    const layers = entry.guest?.layers;
    if (layers === undefined) throw new HoldfastError('not-running', 'its guest stopped');
    try {
      await layers.hold();
      await work();
      held?.objects.assertWanted();
    } finally {
      await this.#parts.snapshots.chains.settle(entry, layers, true);
    }
  }

  /** Takes the filters out of the guest. Never rejects. They do no harm meanwhile: without a target they copy nothing. */
  async #settle(entry: LocalVm): Promise<void> {
    const { clock, log } = this.#context;
    const { vms } = this.#parts;
    for (let failures = 0; !vms.isStopping(entry) && !entry.isLost && vms.isCurrent(entry);) {
      const { guest } = entry;
      const filter = guest?.copyBeforeWrite;
      if (guest === null || guest.state === 'exited' || filter?.isUnsettled !== true) return;
      const isReady = guest.state === 'running' && entry.disks !== null && !guest.layers?.unsettled;
      try {
        if (isReady && stallOf(this.#context, entry, { drains: 'all' }) === null) {
          return await this.#whileHeld(entry, () => filter.remove());
        }
      } catch (error) {
        const text = `${entry.name}: a view will be removed later: ${String(error)}`;
        log[failures++ === 0 ? 'warn' : 'debug'](text, { vm: entry.vm });
      }
      await pause(clock, backoffMs(retry, failures));
    }
  }
}

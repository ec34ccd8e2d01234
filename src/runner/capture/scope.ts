// The sockets, processes and clients through which an operation reads a held VM's disks, and the first failure of any.

import { aboutVm, HoldfastError, reworded } from '../../model/errors.ts';
import type { RunnerContext } from '../context.ts';
import type { SnapshotVm } from '../snapshots/participant.ts';

export class CaptureScope {
  readonly context: RunnerContext;
  readonly held: SnapshotVm;
  readonly #broken = Promise.withResolvers<HoldfastError>();
  readonly broken = this.#broken.promise;
  protected failure: HoldfastError | null = null;
  protected isClosed = false;
  readonly #resources: { close(): unknown }[] = [];
  #sockets = 0;

  constructor(context: RunnerContext, held: SnapshotVm) {
    this.context = context;
    this.held = held;
  }

  /** A path for one more socket. */
  newSocket(): string {
    return this.context.socketPath(this.held.vm, `v${this.#sockets++}`);
  }

  /** Closes it when the scope ends, in reverse order; at once if it has ended. */
  own<Resource extends { close(): unknown }>(resource: Resource): Resource {
    this.#resources.push(resource);
    if (this.isClosed) void this.close();
    return resource;
  }

  /** The end of the operation explains whatever else fails then. */
  fail(error: HoldfastError): void {
    if (this.isClosed || this.failure !== null) return;
    const cause = this.held.objects.obstacle ?? error;
    this.failure = reworded(cause, (why) => aboutVm(this.held.name, why));
    this.#broken.resolve(this.failure);
  }

  /** Never rejects. */
  async close(): Promise<void> {
    this.isClosed = true;
    for (const resource of this.#resources.splice(0).reverse()) {
      await (async () => resource.close())().catch((error: unknown) => {
        this.context.log.debug(`${this.held.name}: closing a view: ${String(error)}`);
      });
    }
  }
}

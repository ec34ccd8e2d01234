// The server side of the component protocol (`block/messages.ts`). Reads, writes and flushes go straight to an open
// component, without a promise. The other requests are asynchronous and share their error handling.

import { HoldfastError } from '../../model/errors.ts';
import type { ComponentId, HostId } from '../../model/ids.ts';
import type { TypedPeer, TypedReply } from '../../peer/typed-peer.ts';
import { DiskError } from '../../ports/disk.ts';
import type { Log } from '../../ports/log.ts';
import {
  type ComponentMessages,
  type CreateComponent,
  decodeRegions,
  encodeRegions,
  type FenceComponent,
  type FenceResponse,
  type FlushComponent,
  type ReadComponent,
  type WriteComponent,
  type ZeroComponent,
} from '../block/messages.ts';
import type { Device, DevicePool } from '../devices/pool.ts';
import { componentsOn } from '../devices/pooled-device.ts';
import type { OpenComponent } from './component.ts';
import { componentError } from './errors.ts';
import type { ComponentInventory } from './inventory.ts';
import type { OpenComponents } from './open-components.ts';
import type { Sweeper } from './sweeper.ts';
import type { SyncKeepalive } from './sync-keepalive.ts';

type Reply = TypedReply<null>;

interface ServerOptions {
  readonly peer: TypedPeer<ComponentMessages>;
  readonly log: Log;
  readonly pool: DevicePool;
  readonly open: OpenComponents;
  readonly inventory: ComponentInventory;
  readonly sweeper: Sweeper;
  readonly keepalive: SyncKeepalive;
}

export class ComponentServer {
  private readonly options: ServerOptions;
  private readonly self: HostId;
  /** The error that was logged last for each component. */
  private readonly lastErrors = new Map<ComponentId, string>();

  constructor(options: ServerOptions) {
    this.options = options;
    this.self = options.peer.self;
  }

  listen(): void {
    const { peer, open } = this.options;
    peer.on('component.create', (_from, request, _payload, reply) => this.create(request, reply));
    peer.on('component.abandon', (_from, { component }, _payload, reply) =>
      this.abandon(component, reply),
    );
    peer.on('component.take', (from, request, _payload, reply) =>
      this.openAndFence(from, request, reply),
    );
    peer.on('component.read', (_from, request, _payload, reply) => this.read(request, reply));
    peer.on('component.write', (_from, request, bytes, reply) => this.write(request, bytes, reply));
    peer.on('component.zero', (_from, request, _payload, reply) => this.zero(request, reply));
    peer.on('component.flush', (_from, request, _payload, reply) => this.flush(request, reply));
    peer.on('component.clear', (_from, { component, token, isSoon }, payload) => {
      open.get(component)?.clearIntent(token, decodeRegions(payload), isSoon);
    });
  }

  private read({ component, token, offset, length, adopt }: ReadComponent, reply: Reply): void {
    this.usable(component, reply)?.read(token, offset, length, adopt, (error, bytes) => {
      if (error === null) reply.ok(null, bytes);
      else reply.fail(this.withHost(error));
    });
  }

  private write(request: WriteComponent, bytes: Uint8Array, reply: Reply): void {
    const component = this.usable(request.component, reply);
    if (component === null) return;
    const { token, offset, fua, badBytes } = request;
    const done = this.completion(request.component, reply);
    if (badBytes === undefined) component.write(token, offset, bytes, fua, done);
    else component.writeBad(token, offset, badBytes, done);
  }

  private zero(request: ZeroComponent, reply: Reply): void {
    const component = this.usable(request.component, reply);
    if (component === null) return;
    const { token, offset, length } = request;
    component.zero(token, offset, length, request, this.completion(request.component, reply));
  }

  private flush(request: FlushComponent, reply: Reply): void {
    const component = this.usable(request.component, reply);
    if (component === null) return;
    const done = this.completion(request.component, reply);
    const flushed = (error: HoldfastError | null) => {
      if (error === null) this.options.open.failedSyncs.delete(request.component);
      done(error);
    };
    component.flush(request.token, flushed, request.isLast);
  }

  private create(request: CreateComponent, reply: Reply): void {
    const { pool, inventory, sweeper } = this.options;
    const device = pool.named(request.store);
    if (device === null) {
      const text = `${this.self} has no device ${request.store}`;
      reply.fail(new HoldfastError('store-damaged', text));
      return;
    }
    this.respond(reply, request.component, device, async () => {
      await inventory.create(request, device, {
        onProgress: () => reply.working(),
        onCleanupFailed: () => sweeper.scanLater(device),
      });
      return [null];
    });
  }

  private abandon(id: ComponentId, reply: Reply): void {
    const { pool, inventory } = this.options;
    const device = pool.holding(id);
    this.respond(reply, id, device, async () => {
      // A daemon that has just started may not have indexed its components yet.
      const exists =
        inventory.has(id) ||
        device.components.has(id) ||
        (await componentsOn(device.disk)).includes(id);
      if (exists) await inventory.remove(id);
      else if (pool.devices.some(({ problem }) => problem !== null)) {
        const text = `component ${id} may be on an unavailable device of ${this.self}`;
        throw new HoldfastError('store-damaged', text);
      }
      return [null];
    });
  }

  private openAndFence(
    from: HostId,
    request: FenceComponent,
    reply: TypedReply<FenceResponse>,
  ): void {
    const { pool, open, keepalive, log } = this.options;
    const { component: id, fence } = request;
    const device = pool.holding(id);
    this.respond(reply, id, device, async () => {
      // Fencing waits for the requests that an older writer has in flight.
      const stopKeepalive = keepalive.began(device.disk, () => {
        if (open.get(id)?.isOnlyReading !== true) reply.working();
      });
      const { response, regions } = await open.openAndFence(id, fence).finally(stopKeepalive);
      open.writers.set(id, from);
      log.debug(`${from} opened and fenced component ${id}`, { mayHaveLost: response.mayHaveLost });
      const hasFailedSync = open.failedSyncs.has(id);
      return [hasFailedSync ? { ...response, hasFailedSync } : response, encodeRegions(regions)];
    });
  }

  /** Runs an asynchronous request on a device, and replies with its result. */
  private respond<Response>(
    reply: TypedReply<Response>,
    id: ComponentId,
    device: Device,
    action: () => Promise<[body: Response, payload?: Uint8Array]>,
  ): void {
    const { pool, log } = this.options;
    if (device.problem !== null) {
      const where = pool.devices.length === 1 ? 'store' : `device ${device.name}`;
      const text = `the ${where} of ${this.self}: ${device.problem}`;
      reply.fail(new HoldfastError('store-damaged', text));
      return;
    }
    action().then(
      ([body, payload]) => {
        this.lastErrors.delete(id);
        reply.ok(body, payload);
      },
      (thrown: unknown) => {
        const error = this.errorFor(thrown, id);
        // Writers retry while the fault lasts, so only the first failure is a warning.
        const level = this.lastErrors.get(id) === error.message ? 'debug' : 'warn';
        this.lastErrors.set(id, error.message);
        log[level](error.message, { component: id });
        reply.fail(error);
      },
    );
  }

  private errorFor(thrown: unknown, id: ComponentId): HoldfastError {
    const { self } = this;
    if (thrown instanceof DiskError && thrown.kind === 'missing') {
      return this.options.pool.isComplete()
        ? new HoldfastError('not-a-voter', `${self} has no component ${id}`)
        : new HoldfastError('unreachable', `${self} is still opening its devices`);
    }
    return componentError(thrown, `component ${id} on ${self}`);
  }

  /** Adds the host's name to block errors, because a component does not know where it is. */
  private withHost(error: HoldfastError): HoldfastError {
    if (error.code !== 'bad-block' && error.code !== 'unsettled-block') return error;
    return new HoldfastError(error.code, `${this.self}: ${error.message}`, { cause: error });
  }

  /** Returns the component if it is open and usable. Otherwise replies `fenced`, which makes the writer reopen it, and
   * returns null. */
  private usable(id: ComponentId, reply: Reply): OpenComponent | null {
    const component = this.options.open.get(id);
    if (component !== undefined && !component.isSpent) return component;
    reply.fail(new HoldfastError('fenced', `component ${id} on ${this.self} is not open`));
    return null;
  }

  /** Returns the callback that replies to a change, and sends keepalives until it is called. Even a write without FUA
   * may wait for a sync: that of its write-intent bit. */
  private completion(id: ComponentId, reply: Reply): (error: HoldfastError | null) => void {
    const { keepalive, pool } = this.options;
    const stopKeepalive = keepalive.began(pool.holding(id).disk, reply.working);
    return (error) => {
      stopKeepalive();
      if (error === null) reply.ok(null);
      else reply.fail(error);
    };
  }
}

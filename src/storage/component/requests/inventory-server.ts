// Serves the requests that create and remove components.

import { HoldfastError } from '../../../model/errors.ts';
import type { ComponentId, HostId } from '../../../model/ids.ts';
import { type StoreId } from '../../../model/ids.ts';
import type { Environment } from '../../../peer/environment.ts';
import type { TypedPeer, TypedReply } from '../../../peer/typed-peer.ts';
import type { ComponentMessages, CreateComponent } from '../../block/messages.ts';
import type { DevicePool } from '../../devices/pool.ts';
import { componentsOn } from '../../devices/pooled-device.ts';
import type { ComponentInventory } from '../inventory.ts';
import type { Sweeper } from '../sweeper.ts';
import { Responder } from './responder.ts';

type Reply = TypedReply<null>;

export type MakeRoom = (store: StoreId, bytes: number, onProgress: () => void) => Promise<void>;

interface InventoryServerOptions extends Pick<Environment, 'self' | 'log'> {
  readonly pool: DevicePool;
  readonly inventory: ComponentInventory;
  readonly sweeper: Sweeper;
  /** Has the recycle bin give way to a thick replica, which takes its space at once. */
  readonly makeRoom?: MakeRoom | undefined;
}

export class InventoryServer {
  private readonly options: InventoryServerOptions;
  private readonly self: HostId;
  private readonly responder: Responder;

  constructor(options: InventoryServerOptions) {
    this.options = options;
    this.self = options.self;
    this.responder = new Responder(options);
  }

  listen(peer: TypedPeer<ComponentMessages>): void {
    peer.on('component.create', (_from, request, _payload, reply) => this.create(request, reply));
    peer.on('component.abandon', (_from, { component }, _payload, reply) =>
      this.abandon(component, reply),
    );
  }

  private create(request: CreateComponent, reply: Reply): void {
    const { pool, inventory, sweeper, makeRoom } = this.options;
    const device = pool.named(request.store);
    if (device === null) {
      const text = `${this.self} has no device ${request.store}`;
      reply.fail(new HoldfastError('store-damaged', text));
      return;
    }
    this.responder.respond(reply, request.component, device, async () => {
      if (request.thick === true)
        await makeRoom?.(request.store, request.sizeBytes, () => reply.working());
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
    this.responder.respond(reply, id, device, async () => {
      // A daemon that has just started may not have indexed its components yet.
      const exists =
        inventory.has(id) ||
        device.components.has(id) ||
        (await componentsOn(device.disk)).includes(id);
      if (exists) await inventory.remove(id);
      else if (pool.devices.some(({ problem, isRemoved }) => problem !== null && !isRemoved)) {
        const text = `component ${id} may be on an unavailable device of ${this.self}`;
        throw new HoldfastError('store-damaged', text);
      }
      return [null];
    });
  }
}

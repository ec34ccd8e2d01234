// Runs the asynchronous requests of the component protocol, and turns their failures into replies and log lines.

import { HoldfastError } from '../../../model/errors.ts';
import type { ComponentId, HostId } from '../../../model/ids.ts';
import type { Environment } from '../../../peer/environment.ts';
import type { TypedReply } from '../../../peer/typed-peer.ts';
import { DiskError } from '../../../ports/disk.ts';
import type { Device, DevicePool } from '../../devices/pool.ts';
import { componentError } from '../errors.ts';

export interface ResponderOptions extends Pick<Environment, 'self' | 'log'> {
  readonly pool: Pick<DevicePool, 'devices' | 'holding' | 'isComplete' | 'areAllUsable'>;
}

export class Responder {
  private readonly options: ResponderOptions;
  private readonly self: HostId;
  /** The error that was logged last for each component. */
  private readonly lastErrors = new Map<ComponentId, string>();

  constructor(options: ResponderOptions) {
    this.options = options;
    this.self = options.self;
  }

  /** Runs an asynchronous request on a device, and replies with its result. */
  respond<Response>(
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
      const { pool } = this.options;
      // It may be whole on a device that is only away.
      const gone = pool.areAllUsable() ? { details: { kind: 'replica-damaged' as const } } : {};
      return pool.isComplete()
        ? new HoldfastError('not-a-voter', `${self} has no component ${id}`, gone)
        : new HoldfastError('unreachable', `${self} is still opening its devices`);
    }
    return componentError(thrown, `component ${id} on ${self}`);
  }
}

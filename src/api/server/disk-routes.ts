// Routes for one disk of a VM.
//
// `POST /v1/vms/:vm/disks/:disk/policy` gives the disk another policy.
//
// `POST /v1/vms/:vm/disks/:disk/serve` serves the disk for as long as the answer is being read. The first line of the
// answer says where, empty lines are signs of life, and a last line says why the service ended, if it did so by itself.
// The connection is the claim: when it breaks, whatever the reason, the disk is let go.
//
// `DELETE` of the same path ends the service, and with it the answer above, when all that was written to the disk is
// durable.

import type { ServerResponse } from 'node:http';
import { isAbsolute } from 'node:path';
import type { Manager } from '../../manager/api.ts';
import type { DiskService } from '../../manager/disk/export.ts';
import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import {
  DiskParamsSchema,
  DiskPolicyRequestSchema,
  type ServeEndReply,
  type ServeReply,
  ServeRequestSchema,
} from '../schema/disk.ts';
import type { ObjectReply } from '../schema/storage.ts';
import type { App } from './storage-routes.ts';

const heartbeatMs = 5000;

export interface DiskRoutes {
  /** Lets go of all disks that are served through this API, and tells their readers why. */
  close(): Promise<void>;
}

export function addDiskRoutes(app: App, manager: Manager): DiskRoutes {
  const open = new Set<Claim>();

  app.post(
    '/v1/vms/:vm/disks/:disk/policy',
    { schema: { params: DiskParamsSchema, body: DiskPolicyRequestSchema } },
    (request): Promise<ObjectReply> => {
      const { vm, disk } = request.params;
      return manager.setDiskPolicy(vm, disk, request.body.policy);
    },
  );
  app.post(
    '/v1/vms/:vm/disks/:disk/serve',
    { schema: { params: DiskParamsSchema, body: ServeRequestSchema } },
    async (request, reply) => {
      const { vm, disk } = request.params;
      const { socket, readOnly = false } = request.body;
      if (!isAbsolute(socket)) {
        throw new HoldfastError(
          'bad-request',
          `socket: expected an absolute path, found "${socket}"`,
        );
      }
      const claim = new Claim(request.url, reply.raw, () => open.delete(claim));
      const onEnded = (reason: HoldfastError): void => void claim.end(reason);
      const service = await manager.serveDisk(vm, { disk, socket, readOnly, onEnded });
      reply.hijack();
      open.add(claim);
      await claim.begin(service);
    },
  );
  app.delete(
    '/v1/vms/:vm/disks/:disk/serve',
    { schema: { params: DiskParamsSchema } },
    async ({ url, params: { vm, disk } }) => {
      const claim = [...open].find((one) => one.url === url);
      if (claim === undefined)
        throw new HoldfastError('unknown-object', `${vm}/${disk} is not served by this host`);
      await claim.finish();
      return {};
    },
  );
  return {
    async close() {
      const reason = new HoldfastError('stopped', 'The API of this host is closing');
      await Promise.all([...open].map((claim) => claim.end(reason)));
    },
  };
}

/** One reader of one service. */
class Claim {
  /** The URL at which the service was asked for. */
  readonly url: string;
  readonly #response: ServerResponse;
  readonly #onEnd: () => void;
  #service: DiskService | null = null;
  #beat: NodeJS.Timeout | null = null;
  #isGone = false;
  #isOver = false;

  constructor(url: string, response: ServerResponse, onEnd: () => void) {
    this.url = url;
    this.#response = response;
    this.#onEnd = onEnd;
    response.on('error', () => undefined);
    response.on('close', () => {
      this.#isGone = true;
      void this.#end((service) => service.close());
      // If the service is being finished, nobody waits for that any more.
      void this.#service?.close();
    });
  }

  async begin(service: DiskService): Promise<void> {
    this.#service = service;
    // A reader that left while the disk was being opened does not want it any more.
    if (this.#isGone) return this.#end(() => service.close());
    const { vm, disk, socket, sizeBytes, readOnly } = service;
    this.#response.writeHead(200, { 'content-type': 'application/x-ndjson', connection: 'close' });
    this.#line({ vm, disk, socket, sizeBytes, readOnly } satisfies ServeReply);
    this.#beat = setInterval(() => this.#response.write('\n'), heartbeatMs);
  }

  /** Ends the service, or what is left of it, and tells the reader the reason. */
  end(reason: HoldfastError): Promise<void> {
    return this.#end(async (service) => {
      await service.close();
      throw reason;
    });
  }

  /** Ends the service when all that was written is durable, because nobody needs it any more. */
  finish(): Promise<void> {
    return this.#end((service) => service.finish());
  }

  /** `close` rejects with what the reader is to be told. */
  async #end(close: (service: DiskService) => Promise<void>): Promise<void> {
    if (this.#isOver || this.#service === null) return;
    this.#isOver = true;
    this.#onEnd();
    const reason = await close(this.#service).then(() => null, asHoldfastError);
    if (this.#beat !== null) clearInterval(this.#beat);
    if (this.#isGone) return;
    if (reason !== null) {
      const { code, message, todo } = reason;
      this.#line({ ended: { code, message, todo } } satisfies ServeEndReply);
    }
    this.#response.end();
  }

  #line(value: ServeReply | ServeEndReply): void {
    this.#response.write(`${JSON.stringify(value)}\n`);
  }
}

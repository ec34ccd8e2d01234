// Routes for one disk of a VM: changing its policy, moving it, and serving it over NBD. The open connection of the `serve` request
// holds the export: when it breaks, for whatever reason, the disk is released.

import type { ServerResponse } from 'node:http';
import { isAbsolute } from 'node:path';
import type { Manager } from '../../manager/api.ts';
import type { DiskService } from '../../manager/disk/export.ts';
import { diskPolicyTask } from '../../manager/tasks/vm-tasks.ts';
import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import {
  DiskParamsSchema,
  DiskPolicyRequestSchema,
  ServeEndQuerySchema,
  type ServeEndReply,
  type ServeReply,
  ServeReplySchema,
  ServeRequestSchema,
} from '../../schema/storage/disk.ts';
import { DiskMoveRequestSchema } from '../../schema/storage/disk-move.ts';
import { DiskResizeRequestSchema } from '../../schema/storage/disk-resize.ts';
import { ObjectInfoSchema } from '../../schema/storage/object.ts';
import type { ObjectReply } from '../../schema/storage/storage.ts';
import { TaskSchema } from '../../schema/tasks.ts';
import { tokenOf } from './access/callers.ts';
import type { App } from './app.ts';
import { addCloneRoute } from './operations/clone-route.ts';
import { addDiskChangeRoutes } from './operations/disk-change-routes.ts';
import { addSnapshotRoutes } from './operations/snapshot-routes.ts';
import { namingTask } from './tasks/task-replies.ts';

const heartbeatMs = 5000;

export interface DiskRoutes {
  /** Releases all disks that this API serves, and sends the reason to their clients. */
  close(): Promise<void>;
}

export function addDiskRoutes(app: App, manager: Manager): DiskRoutes {
  const open = new Set<Claim>();
  addDiskChangeRoutes(app, manager);
  addSnapshotRoutes(app, manager);
  addCloneRoute(app, manager);

  app.post(
    '/v1/vms/:vm/disks/:disk/policy',
    {
      schema: {
        summary: "Change a disk's storage policy. The data moves in the background.",
        params: DiskParamsSchema,
        body: DiskPolicyRequestSchema,
        supports: ['task'],
        returns: ObjectInfoSchema,
      },
    },
    async (request, reply): Promise<ObjectReply> => {
      const { vm, disk } = request.params;
      const object = await manager.setDiskPolicy(vm, disk, request.body.policy);
      namingTask(reply, (user) => diskPolicyTask(manager, user, object));
      return object;
    },
  );
  app.post(
    '/v1/vms/:vm/disks/:disk/move',
    {
      schema: {
        summary: 'Move a disk of a VM to other storage (status 202).',
        details: 'The reply is the task that does it.',
        params: DiskParamsSchema,
        body: DiskMoveRequestSchema,
        supports: ['task'],
        returns: TaskSchema,
      },
    },
    async (request, reply) => {
      const { vm, disk } = request.params;
      const task = await manager.moveDisk(vm, disk, request.body, tokenOf(request)?.user ?? null);
      reply.code(202).header('holdfast-task', task.id);
      return task;
    },
  );
  app.post(
    '/v1/vms/:vm/disks/:disk/resize',
    {
      schema: {
        summary: 'Grow a disk, also while its VM runs (status 202).',
        details:
          'The reply is the task that does it. Its result has `disk`, `fromBytes`, `sizeBytes` and `needsRestart`.',
        params: DiskParamsSchema,
        body: DiskResizeRequestSchema,
        supports: ['task'],
        returns: TaskSchema,
      },
    },
    async (request, reply) => {
      const { vm, disk } = request.params;
      const { sizeBytes, addBytes } = request.body;
      if ((sizeBytes === undefined) === (addBytes === undefined)) {
        throw new HoldfastError('bad-request', 'expected either sizeBytes or addBytes');
      }
      const change = sizeBytes === undefined ? { addBytes: addBytes ?? 0 } : { sizeBytes };
      const task = await manager.resizeDisk(vm, disk, change, tokenOf(request)?.user ?? null);
      reply.code(202).header('holdfast-task', task.id);
      return task;
    },
  );
  app.post(
    '/v1/vms/:vm/disks/:disk/serve',
    {
      schema: {
        summary:
          'Serve a disk of a powered-off VM or of a snapshot over NBD, while this connection is open.',
        details:
          'The reply is lines of JSON; empty lines are keep-alives. The first line says where the disk is served. If the host ends the export, the last line is `{ended: ERROR}`.',
        params: DiskParamsSchema,
        body: ServeRequestSchema,
        returns: ServeReplySchema,
      },
    },
    async (request, reply) => {
      const { vm, disk } = request.params;
      const { socket, readOnly = false } = request.body;
      if (!isAbsolute(socket)) {
        throw new HoldfastError(
          'bad-request',
          `socket: expected an absolute path, found "${socket}"`,
        );
      }
      const claim = new Claim({ vm, disk, socket }, reply.raw, () => open.delete(claim));
      const onEnded = (reason: HoldfastError): void => void claim.end(reason);
      const service = await manager.serveDisk(vm, { ...request.body, disk, readOnly, onEnded });
      reply.hijack();
      open.add(claim);
      await claim.begin(service);
    },
  );
  app.delete(
    '/v1/vms/:vm/disks/:disk/serve',
    {
      schema: {
        summary: 'Stop serving a disk, once all writes to it are durable.',
        params: DiskParamsSchema,
        querystring: ServeEndQuerySchema,
      },
    },
    async ({ query: { socket }, params: { vm, disk } }) => {
      const claim = [...open].find(
        ({ asked }) =>
          asked.vm === vm && asked.disk === disk && asked.socket === (socket ?? asked.socket),
      );
      if (claim === undefined)
        throw new HoldfastError('unknown-object', `${vm}/${disk} is not served by this host`, {
          todo: '',
        });
      await claim.finish();
      return {};
    },
  );
  return {
    async close() {
      const reason = new HoldfastError('stopped', 'The daemon is stopping');
      await Promise.all([...open].map((claim) => claim.end(reason)));
    },
  };
}

/** One client's hold on a served disk. */
class Claim {
  /** What the `serve` request has named. */
  readonly asked: Pick<ServeReply, 'vm' | 'disk' | 'socket'>;
  readonly #response: ServerResponse;
  readonly #onEnd: () => void;
  #service: DiskService | null = null;
  #beat: NodeJS.Timeout | null = null;
  #isGone = false;
  #isOver = false;

  constructor(asked: Claim['asked'], response: ServerResponse, onEnd: () => void) {
    this.asked = asked;
    this.#response = response;
    this.#onEnd = onEnd;
    response.on('error', () => undefined);
    response.on('close', () => {
      this.#isGone = true;
      void this.#end((service) => service.close());
      // This also aborts a `finish` in progress: nobody waits for it any more.
      void this.#service?.close();
    });
  }

  async begin(service: DiskService): Promise<void> {
    this.#service = service;
    // The client may have disconnected while the disk was being opened.
    if (this.#isGone) return this.#end(() => service.close());
    const { vm, disk, socket, sizeBytes, readOnly } = service;
    this.#response.writeHead(200, { 'content-type': 'application/x-ndjson', connection: 'close' });
    this.#line({ vm, disk, socket, sizeBytes, readOnly } satisfies ServeReply);
    this.#beat = setInterval(() => this.#response.write('\n'), heartbeatMs);
  }

  /** Closes the export and sends the reason to the client. */
  end(reason: HoldfastError): Promise<void> {
    return this.#end(async (service) => {
      await service.close();
      throw reason;
    });
  }

  /** Closes the export once all writes are durable. */
  finish(): Promise<void> {
    return this.#end((service) => service.finish());
  }

  /** If `close` rejects, its error is sent to the client. */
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

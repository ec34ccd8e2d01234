// Routes that create a VM with content on its disks, or add a disk with content. The open connection of the request that
// began it keeps the import alive.

import type { ServerResponse } from 'node:http';
import { connect } from 'node:net';
import type { Manager } from '../../manager/api.ts';
import { importVmTask } from '../../manager/tasks/vm-tasks.ts';
import type { VmImport } from '../../manager/vm/import.ts';
import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import { nbdProtocol } from '../../schema/access/access.ts';
import { NothingSchema } from '../../schema/common.ts';
import { DiskParamsSchema } from '../../schema/storage/disk.ts';
import {
  type ImportBegun,
  ImportBegunSchema,
  type ImportEnded,
} from '../../schema/vm/vm-change.ts';
import { DiskRequestSchema, VmParamsSchema, VmRequestSchema } from '../../schema/vm/vm-request.ts';
import { tokenOf } from './access/callers.ts';
import type { App } from './app.ts';
import { assertUpgrade, splice, switchProtocol } from './console-upgrade.ts';
import { withIdempotency } from './conventions/vm-conditions.ts';
import { addUploadRoute } from './operations/upload-route.ts';
import { namingTask } from './tasks/task-replies.ts';
import { toRequest } from './vm-routes.ts';

const keepAliveMs = 5000;

type Import = Omit<VmImport, 'writtenBytes'>;

export function addImportRoutes(app: App, manager: Manager): { close(): void } {
  const open = new Map<string, Import>();
  const cancelled = (): HoldfastError => new HoldfastError('stopped', 'The import was cancelled');

  function find(id: string): Import {
    const found = open.get(id);
    if (found !== undefined) return found;
    throw new HoldfastError('unknown-vm', `This host is not importing a VM with the id ${id}`);
  }

  async function follow(work: Import, response: ServerResponse): Promise<void> {
    const send = (line: ImportBegun | ImportEnded): void =>
      void response.write(`${JSON.stringify(line)}\n`);
    open.set(work.vm, work);
    response.once('close', () => work.abort(cancelled()));
    if (response.destroyed) work.abort(cancelled()); // the client left while the disks were created
    response.writeHead(200, { 'content-type': 'application/x-ndjson', connection: 'close' });
    send({ id: work.vm, disks: work.disks });
    const keepAlive = setInterval(() => response.write('\n'), keepAliveMs);
    try {
      await work.done;
      send({ created: manager.vm(work.vm) });
    } catch (error) {
      const { code, message, todo } = asHoldfastError(error, 'internal');
      send({ ended: { code, message, todo } });
    } finally {
      clearInterval(keepAlive);
      open.delete(work.vm);
      response.end();
    }
  }

  app.post(
    '/v1/imports',
    {
      schema: {
        summary: 'Create a VM and serve its disks over NBD, to be filled.',
        details:
          'The reply is lines of JSON; empty lines are keep-alives. Write the content to the sockets in the first line, then call `finish`. The last line is `{created: VM}` or `{ended: ERROR}`. If the connection closes before, the VM is removed.',
        body: VmRequestSchema,
        supports: ['idempotency-key', 'task'],
        returns: ImportBegunSchema,
      },
    },
    async (request, reply) => {
      const wanted = withIdempotency(manager, request, toRequest(request.body));
      const work = await namingTask(reply, (user) => importVmTask(manager, user, wanted)).begun;
      reply.hijack();
      await follow(work, reply.raw);
    },
  );
  app.post(
    '/v1/vms/:vm/disk-imports',
    {
      schema: {
        summary: 'Add a disk to a VM and serve it over NBD, to be filled.',
        details:
          'The reply is lines of JSON, and the import continues like `POST /v1/imports`; `created` is the VM with its new disk. If the connection closes before, the disk is deleted. For a running VM, ask its host.',
        params: VmParamsSchema,
        body: DiskRequestSchema,
        returns: ImportBegunSchema,
      },
    },
    async (request, reply) => {
      const user = tokenOf(request)?.user ?? null;
      const work = await manager.importDisk(request.params.vm, request.body, user);
      reply.hijack();
      await follow(work, reply.raw);
    },
  );
  app.post(
    '/v1/imports/:vm/finish',
    {
      schema: {
        summary: 'Complete an import. `:vm` is its id.',
        params: VmParamsSchema,
        body: NothingSchema,
      },
    },
    (request) => {
      find(request.params.vm).finish();
      return {};
    },
  );
  app.delete(
    '/v1/imports/:vm',
    { schema: { summary: 'Cancel an import and remove its VM.', params: VmParamsSchema } },
    (request) => {
      find(request.params.vm).abort(cancelled());
      return {};
    },
  );
  const socketOf = (vm: string, disk: string): string => {
    manager.upgrade.require(2, 'Writing to an import through the API');
    const found = find(vm).disks.find(({ name }) => name === disk);
    if (found !== undefined) return found.socket;
    throw new HoldfastError('unknown-object', `The import has no disk ${disk}`);
  };
  addTunnelRoute(app, socketOf);
  addUploadRoute(app, socketOf);
  return {
    close() {
      const reason = new HoldfastError('stopped', 'The daemon is stopping');
      for (const work of open.values()) work.abort(reason);
    },
  };
}

function addTunnelRoute(app: App, socketOf: (vm: string, disk: string) => string): void {
  app.get(
    '/v1/imports/:vm/disks/:disk',
    {
      schema: {
        summary: 'Connect to a disk of an import, from another machine.',
        details: 'Send `Connection: Upgrade` and `Upgrade: nbd`.',
        params: DiskParamsSchema,
        returns: 'status 101, then raw NBD in both directions',
      },
    },
    async ({ params, raw }, reply) => {
      assertUpgrade(raw, nbdProtocol);
      const socket = socketOf(params.vm, params.disk);
      reply.hijack();
      switchProtocol(raw, nbdProtocol);
      await splice(raw.socket, connect(socket));
    },
  );
}

// Routes that create a VM with content on its disks.
//
// `POST /v1/imports` takes what `POST /v1/vms` takes, and answers with lines of JSON. The first names an NBD socket for
// each disk, empty lines are keep-alives, and the last has the new VM or the error. The client writes the content and
// calls `POST /v1/imports/:vm/finish`. `DELETE /v1/imports/:vm`, or a broken connection, removes the VM.

import type { ServerResponse } from 'node:http';
import type { Manager } from '../../manager/api.ts';
import type { VmImport } from '../../manager/vm/import.ts';
import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import { NothingSchema, VmParamsSchema, VmRequestSchema } from '../schema/vm.ts';
import type { ImportBegun, ImportEnded } from '../schema/vm-change.ts';
import type { App } from './storage-routes.ts';
import { toRequest } from './vm-routes.ts';

const keepAliveMs = 5000;

export function addImportRoutes(app: App, manager: Manager): { close(): void } {
  const open = new Map<string, VmImport>();
  const cancelled = (): HoldfastError => new HoldfastError('stopped', 'The import was cancelled');

  function find(id: string): VmImport {
    const found = open.get(id);
    if (found !== undefined) return found;
    throw new HoldfastError('unknown-vm', `This host is not importing a VM with the id ${id}`);
  }

  async function follow(work: VmImport, response: ServerResponse): Promise<void> {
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

  app.post('/v1/imports', { schema: { body: VmRequestSchema } }, async (request, reply) => {
    const work = await manager.importVm(toRequest(request.body));
    reply.hijack();
    await follow(work, reply.raw);
  });
  app.post(
    '/v1/imports/:vm/finish',
    { schema: { params: VmParamsSchema, body: NothingSchema } },
    (request) => {
      find(request.params.vm).finish();
      return {};
    },
  );
  app.delete('/v1/imports/:vm', { schema: { params: VmParamsSchema } }, (request) => {
    find(request.params.vm).abort(cancelled());
    return {};
  });
  return {
    close() {
      const reason = new HoldfastError('stopped', 'The daemon is stopping');
      for (const work of open.values()) work.abort(reason);
    },
  };
}

// Makes the disks of an import on a remote host appear as local NBD sockets, for `qemu-img`.

import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nbdProtocol } from '../../../schema/protocol.ts';
import type { ImportBegun } from '../../../schema/vm/vm-change.ts';
import { type ApiRequest, requestOf } from '../../routes/call.ts';
import { request } from './transport.ts';

/** The sockets exist until `use` settles, in a directory that only this user can enter. */
export async function withTunnels(
  url: string,
  { id, disks }: ImportBegun,
  use: (disks: ImportBegun['disks']) => Promise<void>,
): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'holdfast-import-'));
  const local = disks.map(({ name }, index) => ({ name, socket: join(folder, `${index}.sock`) }));
  const servers: Server[] = [];
  const clients = new Set<Socket>();
  try {
    for (const { name, socket } of local) {
      const server = createServer((client) => {
        clients.add(client);
        tunnel(client, url, requestOf('GET /v1/imports/:vm/disks/:disk', { vm: id, disk: name }));
      });
      servers.push(server);
      await once(server.listen(socket), 'listening');
    }
    await use(local);
  } finally {
    for (const server of servers) server.close();
    for (const client of clients) client.destroy();
    await rm(folder, { recursive: true, force: true });
  }
}

function tunnel(client: Socket, socketPath: string, { path }: ApiRequest): void {
  const headers = { connection: 'Upgrade', upgrade: nbdProtocol };
  const call = request({ socketPath, path, headers, agent: false });
  const end = (): void => void client.destroy();
  client.on('error', end).once('close', () => call.destroy());
  call.on('error', end).once('response', end);
  call.once('upgrade', (_response, host: Socket, head: Buffer) => {
    if (head.length > 0) host.unshift(head);
    host.setNoDelay(true);
    host.on('error', end).once('close', end);
    client.once('close', () => host.destroy());
    client.pipe(host).pipe(client);
  });
  call.end();
}

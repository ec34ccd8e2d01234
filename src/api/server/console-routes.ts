// Routes for a VM's logs, serial console and display (docs/operating/console.md). The serial console needs no
// connection of its own: its output is the followed log, and its input is posted.

import type { ServerResponse } from 'node:http';
import { Duplex } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import type { Manager } from '../../manager/api.ts';
import { chunkBytes } from '../../manager/console/rpc.ts';
import { hostId } from '../../model/ids.ts';
import type { ConsoleChannel } from '../../ports/hypervisor/consoles.ts';
import {
  ConsoleInputSchema,
  ConsoleQuerySchema,
  type ConsoleReply,
  ConsoleReplySchema,
  defaultLogLines,
  LogQuerySchema,
  type LogReply,
  LogReplySchema,
  vncProtocol,
} from '../../schema/vm/console.ts';
import { VmParamsSchema } from '../../schema/vm/vm-request.ts';
import type { App } from './app.ts';
import { addConsoleSockets } from './browser/console-sockets.ts';
import { assertUpgrade, routeUpgrades, splice, switchProtocol } from './console-upgrade.ts';

const params = VmParamsSchema;

/** Registers a response that may stay open for long, so that it does not delay the daemon's exit. */
type Track = (response: ServerResponse) => void;

export function addConsoleRoutes(app: App, manager: Manager): { close(): void } {
  const open = new Set<ServerResponse>();
  const track: Track = (response) => {
    if (response.destroyed) return;
    open.add(response);
    response.once('close', () => open.delete(response));
  };
  addSerialRoutes(app, manager, track);
  addDisplayRoutes(app, manager, track);
  const sockets = addConsoleSockets(app, manager);
  return {
    close() {
      sockets.close();
      for (const response of open) response.destroy();
    },
  };
}

function addSerialRoutes(app: App, manager: Manager, track: Track): void {
  app.get(
    '/v1/vms/:vm/logs',
    {
      schema: {
        summary: "Read a page of a VM's log.",
        details:
          'A serial console is a loop over this route with `follow=true` and `cursor`, plus one `console/input` request at a time.',
        params,
        querystring: LogQuerySchema,
        returns: LogReplySchema,
      },
    },
    async ({ params: { vm }, query }, reply): Promise<LogReply> => {
      track(reply.raw);
      const { bytes, ...page } = await manager.consoles.readLog(vm, {
        source: query.source ?? 'serial',
        lines: Number(query.lines ?? defaultLogLines),
        cursor: query.cursor ?? null,
        follow: query.follow === 'true',
        host: query.host === undefined ? null : hostId(query.host),
      });
      return { ...page, data: Buffer.from(bytes).toString('base64') };
    },
  );
  app.get(
    '/v1/vms/:vm/console',
    {
      schema: {
        summary: 'Check that the serial console or the display can be used now.',
        details:
          'The console routes fail with `not-running` (the VM is off, paused or starting, or has no log), `unreachable` (its host is down), `upgrade-required` (its host has no consoles), `conflict` (the guest has no such device), `timeout` (the guest does not read its input) or `no-capacity` (too many open consoles).',
        params,
        querystring: ConsoleQuerySchema,
        returns: ConsoleReplySchema,
      },
    },
    ({ params: { vm }, query }): Promise<ConsoleReply> =>
      manager.consoles.check(vm, query.device ?? 'serial'),
  );
  app.post(
    '/v1/vms/:vm/console/input',
    {
      schema: {
        summary: 'Send input to the serial console.',
        details: 'The reply comes when the serial port has received the bytes.',
        params,
        body: ConsoleInputSchema,
      },
    },
    async ({ params: { vm }, body }, reply) => {
      track(reply.raw);
      await manager.consoles.writeSerial(vm, new Uint8Array(Buffer.from(body.data, 'base64')));
      return {};
    },
  );
}

function addDisplayRoutes(app: App, manager: Manager, track: Track): void {
  routeUpgrades(app);
  app.get(
    '/v1/vms/:vm/screenshot',
    { schema: { summary: 'Take a screenshot of the display.', params, returns: '`image/png`' } },
    async (request, reply) => {
      track(reply.raw);
      const png = channelStream(await manager.consoles.open(request.params.vm, 'screenshot'));
      reply.hijack();
      reply.raw.writeHead(200, { 'content-type': 'image/png', 'cache-control': 'no-store' });
      // After a failure the client sees a response that breaks off.
      await pipeline(png, reply.raw).catch(() => {});
      png.destroy();
    },
  );
  app.get(
    '/v1/vms/:vm/vnc',
    {
      schema: {
        summary: 'Connect to the display.',
        details: 'Send `Connection: Upgrade` and `Upgrade: rfb`.',
        params,
        returns: 'status 101, then raw RFB in both directions (not WebSocket)',
      },
    },
    async (request, reply) => {
      assertUpgrade(request.raw, vncProtocol);
      track(reply.raw);
      const display = channelStream(await manager.consoles.open(request.params.vm, 'vnc'));
      reply.hijack();
      switchProtocol(request.raw, vncProtocol);
      await splice(request.raw.socket, display);
    },
  );
}

function channelStream(channel: ConsoleChannel): Duplex {
  return new Duplex({
    read() {
      channel.read(chunkBytes).then(
        (bytes) => this.push(bytes),
        (error: Error) => this.destroy(error),
      );
    },
    write(bytes: Buffer, _encoding, written) {
      channel.write(new Uint8Array(bytes)).then(() => written(), written);
    },
    destroy(error, destroyed) {
      channel.close();
      destroyed(error);
    },
  }).on('error', () => {}); // `pipeline` reports it
}

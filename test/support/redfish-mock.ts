// A management controller that speaks as much Redfish as `fence_redfish` needs, with a certificate that nobody trusts.

import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { createAuthority, createHostRequest, signHost } from '../../src/platform/net/pki.ts';

export interface RedfishOptions {
  readonly username: string;
  readonly password: string;
  readonly isOn: () => boolean;
  /** The reply to the request waits for it. */
  readonly forceOff: () => unknown;
  /** It listens there, and not on loopback. */
  readonly socketPath?: string;
  /** Whether the service root needs no login. Default: true. */
  readonly hasOpenRoot?: boolean;
}

const system = '/redfish/v1/Systems/1';
const reset = `${system}/Actions/ComputerSystem.Reset`;

/** `resets` has the type of each reset that it was asked for. */
export async function redfishMock(options: RedfishOptions) {
  const { username, password, isOn, forceOff, socketPath, hasOpenRoot = true } = options;
  const { key, request: signing } = await createHostRequest('bmc');
  const authority = await createAuthority('bmc-ca');
  const cert = await signHost(authority, signing, 'bmc');
  const resets: string[] = [];
  const resources = (): Record<string, object> => ({
    '/redfish/v1': { Systems: { '@odata.id': '/redfish/v1/Systems' } },
    '/redfish/v1/Systems': { Members: [{ '@odata.id': system }] },
    [system]: {
      PowerState: isOn() ? 'On' : 'Off',
      Actions: { '#ComputerSystem.Reset': { target: reset } },
    },
  });
  async function serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const reply = (status: number, body: object = {}) =>
      void response.writeHead(status).end(JSON.stringify(body));
    const { url = '', method, headers } = request;
    if (
      !(hasOpenRoot && url === '/redfish/v1') &&
      headers.authorization !== `Basic ${btoa(`${username}:${password}`)}`
    )
      return reply(401, { error: { code: 'Base.1.0.NoValidSession' } });
    if (method !== 'POST' || url !== reset)
      return reply(url in resources() ? 200 : 404, resources()[url]);
    const { ResetType } = (await json(request)) as { ResetType: string };
    resets.push(ResetType);
    if (ResetType === 'ForceOff') await forceOff();
    reply(200);
  }
  const server = createServer({ key, cert }, (...call) => void serve(...call));
  server.listen(socketPath ? { path: socketPath } : { host: '127.0.0.1', port: 0 });
  await once(server, 'listening');
  const close = (): void => server.close().closeAllConnections();
  return { port: (server.address() as AddressInfo).port, ca: authority.certificate, resets, close };
}

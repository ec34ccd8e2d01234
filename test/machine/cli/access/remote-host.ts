// A served cluster with an HTTPS port on loopback. Its users are kept apart from the cluster, on a clock that tests set.

import { once } from 'node:events';
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import anyAscii from 'any-ascii';
import { createClient } from '../../../../src/api/client/client.ts';
import type { HttpsOptions } from '../../../../src/api/server/access/https-listener.ts';
import { createAccess } from '../../../../src/manager/access/access.ts';
import type { ClusterEvent } from '../../../../src/model/events.ts';
import { hostId } from '../../../../src/model/ids.ts';
import type { Role } from '../../../../src/model/settings/access.ts';
import { createLdapDirectory } from '../../../../src/platform/ldap/directory.ts';
import { createAuthority, createHostRequest, signHost } from '../../../../src/platform/net/pki.ts';
import { createRandom } from '../../../../src/platform/random.ts';
import { createSecrets } from '../../../../src/platform/secrets.ts';
import { createIdentityProvider } from '../../../../src/platform/sign-in/identity-provider.ts';
import { totp } from '../../../../src/platform/sign-in/totp.ts';
import type { Cluster } from '../../../support/cluster.ts';
import { memorySettings } from '../../../support/memory-settings.ts';
import { testFolder } from '../run-cli.ts';
import { eventListeners, served } from '../served-cluster.ts';

export const password = 'correct horse battery';

export async function hostCredentials() {
  const authority = await createAuthority('test');
  const { key, request: signing } = await createHostRequest('host-1');
  const certificate = await signHost(authority, signing, 'host-1');
  return { ca: authority.certificate, key, chain: `${certificate}\n${authority.certificate}` };
}

interface Answer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Record<string, string>;
}

/** The port is open unless `isOff`. Everything ends with the test. */
export async function remoteHost({
  isOff = false,
  cluster,
  ...https
}: Partial<HttpsOptions> & { readonly isOff?: boolean; readonly cluster?: Cluster } = {}) {
  const folder = testFolder();
  const credentials = await hostCredentials();
  const settings = memorySettings();
  const events: ClusterEvent[] = [];
  const time = { ms: Date.UTC(2026, 0, 31, 12) };
  const access = createAccess({
    self: hostId('host-1'),
    settings,
    random: createRandom(),
    totp,
    identityProvider: createIdentityProvider({ wallTime: () => time.ms }),
    transliterate: anyAscii,
    ldapDirectory: createLdapDirectory(),
    secrets: createSecrets({ N: 16, r: 1, p: 1 }),
    clock: { now: () => time.ms, wallTime: () => time.ms },
    addEvent: (event) => events.push(event),
  });
  const host = await served(cluster, {
    remote: {
      host: 'host-1',
      access,
      hostUrls: (port) => [{ name: 'host-2', url: `https://host-2:${port}` }],
      https: {
        url: null,
        webFolder: join(folder, 'web'),
        announce: async () => {},
        address: '127.0.0.1',
        port: 0,
        credentials: async () => credentials,
        ...https,
      },
    },
  });
  const { manager, socketPath } = host;
  const local = createClient([socketPath]);
  if (!isOff) await access.setEnabled(true);
  const status = await local.call('GET /v1/cluster/remote-access');
  const url = status.url ?? '';

  function send(route: string, token: string | null, body?: unknown, headers: object = {}) {
    const [method, path] = route.split(' ');
    const call = request(url, {
      method,
      path,
      ca: credentials.ca,
      servername: 'host-1',
      headers: {
        ...(token === null ? {} : { authorization: `Bearer ${token}` }),
        ...(body === undefined ? {} : { 'content-type': 'application/json' }),
        ...headers,
      },
    });
    return call.on('error', () => {}).end(body === undefined ? undefined : JSON.stringify(body));
  }

  return {
    host,
    folder,
    socketPath,
    manager,
    listeners: eventListeners(manager),
    settings,
    events,
    time,
    access,
    local,
    url,
    send,
    ca: credentials.ca,
    fingerprint: status.fingerprint ?? '',
    async call(...args: Parameters<typeof send>): Promise<Answer> {
      const [response] = (await once(send(...args), 'response')) as [IncomingMessage];
      const body = JSON.parse((await text(response)) || '{}') as Answer['body'];
      return { status: response.statusCode ?? 0, headers: response.headers, body };
    },
    /** Creates a user who is named after the role, and logs in. */
    async tokenOf(role: Role): Promise<string> {
      await access.users.create({ name: role, role, password });
      return (await access.logins.login(role, password, 'set-up')).token;
    },
  };
}

// Builds access control and the options of the HTTPS port from a host and its configuration.

import { readFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import type { RemoteOptions } from '../api/server/access/remote-access.ts';
import type { Host } from '../host/create-host.ts';
import { createAccess } from '../manager/access/access.ts';
import { parseAddress } from '../model/address.ts';
import type { Members } from '../platform/net/members.ts';
import { createSecrets } from '../platform/secrets.ts';
import type { Clock } from '../ports/clock.ts';
import type { Random } from '../ports/random.ts';
import type { HostConfig } from './config.ts';
import { configuredUrl, hostUrls, publishUrl } from './host-urls.ts';

const webFolder = fileURLToPath(new URL('../../dist/web/', import.meta.url));

export function remoteOptions(
  config: HostConfig,
  host: Host,
  members: Members,
  ports: { readonly clock: Clock; readonly random: Random },
): RemoteOptions {
  const { name, api, ha, tls } = config;
  const read = (file: string): Promise<string> => readFile(file, 'utf8');
  const chain = api.tls === undefined ? [tls.certificate, tls.ca] : [api.tls.certificate];
  return {
    host: name,
    access: createAccess({
      ...{ self: name, clock: ports.clock, random: ports.random },
      settings: host.settings,
      secrets: createSecrets(),
      upgrade: host.manager.upgrade,
      level: () => host.levels().level,
      addEvent: (event) => host.addEvent(event),
    }),
    hostUrls: (port) => hostUrls(members, host.settings, port),
    https: {
      url: configuredUrl(config),
      webFolder,
      announce: () => publishUrl(config, host.settings),
      address: api.listen?.host ?? parseAddress(ha.address)?.host ?? 'localhost',
      port: api.listen?.port ?? null,
      credentials: async () => ({
        chain: (await Promise.all(chain.map(read))).join('\n'),
        key: await read((api.tls ?? tls).key),
      }),
    },
  };
}

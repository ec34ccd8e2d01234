// Builds access control and the options of the HTTPS port from a host and its configuration.

import { readFile } from 'node:fs/promises';
import type { RemoteOptions } from '../api/server/access/remote-access.ts';
import type { Host } from '../host/create-host.ts';
import { createAccess } from '../manager/access/access.ts';
import { parseAddress } from '../model/address.ts';
import { createSecrets } from '../platform/secrets.ts';
import type { Clock } from '../ports/clock.ts';
import type { Random } from '../ports/random.ts';
import type { HostConfig } from './config.ts';

export function remoteOptions(
  { name, api, ha, tls }: HostConfig,
  host: Host,
  ports: { readonly clock: Clock; readonly random: Random },
): RemoteOptions {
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
    https: {
      address: api.listen?.host ?? parseAddress(ha.address)?.host ?? 'localhost',
      port: api.listen?.port ?? null,
      credentials: async () => ({
        chain: (await Promise.all(chain.map(read))).join('\n'),
        key: await read((api.tls ?? tls).key),
      }),
    },
  };
}

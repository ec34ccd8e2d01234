// Builds access control and the options of the HTTPS port from a host and its configuration.

import { readFile } from 'node:fs/promises';
import anyAscii from 'any-ascii';
import type { RemoteOptions } from '../api/server/access/remote-access.ts';
import type { Host } from '../host/create-host.ts';
import { createAccess } from '../manager/access/access.ts';
import { parseAddress } from '../model/address.ts';
import { formatRevocations, revocationsOf } from '../model/revocation.ts';
import { createLdapDirectory } from '../platform/ldap/directory.ts';
import type { Members } from '../platform/net/members.ts';
import { isSignedBy } from '../platform/net/trust.ts';
import { programRoot } from '../platform/program-files.ts';
import { createSecrets } from '../platform/secrets.ts';
import { createIdentityProvider } from '../platform/sign-in/identity-provider.ts';
import { totp } from '../platform/sign-in/totp.ts';
import type { Random } from '../ports/random.ts';
import type { HostCredentials } from './ca/host-credentials.ts';
import type { HostConfig } from './config.ts';
import { configuredUrl, hostUrls, publishUrl } from './host-urls.ts';

const webFolder = `${programRoot}/dist/web/`;

export function remoteOptions(
  config: HostConfig,
  host: Host,
  members: Members,
  certificates: HostCredentials,
  ports: { readonly random: Random },
): RemoteOptions {
  const { name, api, ha } = config;
  const read = (file: string): Promise<string> => readFile(file, 'utf8');
  return {
    host: name,
    access: createAccess({
      self: name,
      clock: host.clock,
      random: ports.random,
      settings: host.settings,
      totp,
      identityProvider: createIdentityProvider(host.clock),
      ldapDirectory: createLdapDirectory(),
      transliterate: anyAscii,
      secrets: createSecrets(),
      addEvent: (event) => host.addEvent(event),
    }),
    hostUrls: (port) => hostUrls(members, host.settings, port),
    https: {
      url: configuredUrl(config),
      webFolder,
      revoked: () => formatRevocations(revocationsOf(members.all())),
      announce: () => publishUrl(config, host.settings),
      address: api.listen?.host ?? parseAddress(ha.address)?.host ?? 'localhost',
      port: api.listen?.port ?? null,
      async credentials() {
        if (api.tls !== undefined) {
          return { chain: await read(api.tls.certificate), key: await read(api.tls.key) };
        }
        const { certificate, ca, key } = certificates.inForce;
        return { chain: `${certificate}\n${ca}`, key };
      },
      clusterAddress: {
        holder: host.manager.address.holder,
        credentials(ip) {
          const shared = api.tls ? null : host.settings.get('addressCertificate', ip);
          const { ca } = certificates.inForce;
          if (shared === null || !isSignedBy(ca, shared.certificate)) return null;
          return { chain: `${shared.certificate}\n${ca}`, key: shared.key };
        },
      },
      onNewCredentials: (listener) => certificates.onChange(listener),
    },
  };
}

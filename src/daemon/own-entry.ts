// What this host tells the others about itself. The configuration has the last word on its site, on its addresses, and
// on whether it can make join tokens. The host finds the others where they are, and tells them once it has. If its
// system disk was restored from an old image, the others may know a later entry than the host does: that entry is
// corrected, too.

import { formatAddress, parseAddress } from '../model/address.ts';
import { changed, type Member, type Members } from '../platform/net/members.ts';
import type { HostConfig } from './config.ts';

/** Corrects this host's own entry in the list of members. Returns whether that was necessary. */
export function correctOwnEntry(config: HostConfig, members: Members): boolean {
  const own = members.get(config.name);
  return own !== undefined && members.hear([changed(own, configured(config, own))], own.name);
}

/** Returns the host's own entry as the configuration wants it. */
function configured(config: HostConfig, own: Member): Member {
  const { site: _, ...rest } = own;
  return {
    ...rest,
    storageAddress: told(config.storage.address, own.storageAddress),
    haAddress: told(config.ha.address, own.haAddress),
    issuer: config.tls.caKey !== null,
    ...(config.site === null ? {} : { site: config.site }),
  };
}

/** Whether an `ADDRESS:PORT` stands for all addresses of a host: nobody else can dial that. */
export function isAnywhere(address: string): boolean {
  const host = parseAddress(address)?.host;
  return host === '0.0.0.0' || host === '::';
}

/** Returns the address that the others are told. If the host listens on all its addresses, they go on dialling the one
 * that they know. */
export function told(configured: string, known: string): string {
  const [here, there] = [parseAddress(configured), parseAddress(known)];
  if (!isAnywhere(configured) || here === null || there === null) return configured;
  return formatAddress({ host: there.host, port: here.port });
}

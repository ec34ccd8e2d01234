// This host's own entry in the member list. The configuration is authoritative for its site and its addresses, and the
// host knows whether it has the CA key. It announces changes once it has connected to the others. If its system disk was
// restored from an old image, the others may hold a newer entry than its own; that one is corrected too.

import { formatAddress, parseAddress } from '../model/address.ts';
import type { CaMarks } from '../model/ca-rotation.ts';
import type { HostId } from '../model/ids.ts';
import { changed, installationOf, type Member, type Members } from '../platform/net/members.ts';
import type { HostConfig } from './config.ts';

/** Corrects this host's own entry in the list of members. Returns whether that was necessary. */
export function correctOwnEntry(
  config: HostConfig,
  members: Members,
  hasCaKey = config.tls.caKey !== null,
): boolean {
  const own = members.get(config.name);
  return (
    own !== undefined &&
    members.mergeInBackground([changed(own, configured(config, own, hasCaKey))], own.name)
  );
}

/** Notes this host's CA and its phase in its entry. Returns whether that was necessary. */
export function markCa(self: HostId, members: Members, marks: CaMarks): boolean {
  const own = members.get(self);
  if (own === undefined || (own.ca === marks.ca && own.caPhase === marks.caPhase)) return false;
  const { ca: _ca, caPhase: _phase, ...rest } = own;
  return members.mergeInBackground([changed(own, { ...rest, ...marks })], self);
}

/** Clears `caKeyUnconfirmed` in this host's entry if the list of `sender`, itself a confirmed holder of the CA key,
 * names this host as a holder, or if no other holder is left. Returns whether it did. */
export function confirmCaKey(
  self: HostId,
  members: Members,
  sender: HostId,
  senderList: readonly Member[],
): boolean {
  const own = members.get(self);
  if (own?.caKeyUnconfirmed !== true) return false;
  const entry = (host: HostId) => senderList.find(({ name }) => name === host);
  const isHolder = entry(sender)?.issuer === true && entry(sender)?.caKeyUnconfirmed !== true;
  const isKnown =
    entry(self)?.issuer === true && installationOf(entry(self)) === installationOf(own);
  const isAlone = members.list().every(({ name, issuer }) => name === self || !issuer);
  if (!(isHolder && isKnown) && !isAlone) return false;
  const { caKeyUnconfirmed: _, ...confirmed } = own;
  return members.mergeInBackground([changed(own, confirmed)], self);
}

/** Returns the host's own entry as the configuration wants it. */
function configured(config: HostConfig, own: Member, hasCaKey: boolean): Member {
  // An issuer of an older release may have copied `joinVersion` from the request into the entry.
  const {
    site: _,
    caKeySent: _sent,
    joinVersion: _version,
    ...rest
  } = own as Member & { joinVersion?: number };
  return {
    ...rest,
    storageAddress: advertisedAddress(config.storage.address, own.storageAddress),
    haAddress: advertisedAddress(config.ha.address, own.haAddress),
    issuer: hasCaKey,
    ...(hasCaKey && !own.issuer ? { caKeyUnconfirmed: true } : {}),
    ...(config.site === null ? {} : { site: config.site }),
  };
}

/** Whether an `ADDRESS:PORT` is a wildcard address, which other hosts cannot connect to. */
export function isWildcard(address: string): boolean {
  const host = parseAddress(address)?.host;
  return host === '0.0.0.0' || host === '::';
}

/** Returns the address to announce. With a wildcard address, the others keep using the one that they know. */
export function advertisedAddress(configured: string, known: string): string {
  const [here, there] = [parseAddress(configured), parseAddress(known)];
  if (!isWildcard(configured) || here === null || there === null) return configured;
  return formatAddress({ host: there.host, port: here.port });
}

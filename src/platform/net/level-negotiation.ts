// Feature-level negotiation: two hosts agree on the highest level that both support through ALPN (RFC 7301) in the TLS
// handshake. The first release offers no protocol name and ignores those it is offered, which yields level 0.

import type { TLSSocket } from 'node:tls';

const prefix = 'holdfast-level-';

/** The protocol names of a build, in order of preference. */
export function levelProtocols(supportedLevel: number): string[] {
  return Array.from({ length: supportedLevel }, (_, index) => `${prefix}${supportedLevel - index}`);
}

export function negotiatedLevel({ alpnProtocol }: TLSSocket): number {
  return typeof alpnProtocol === 'string' ? Number(alpnProtocol.slice(prefix.length)) : 0;
}

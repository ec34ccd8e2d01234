// Two hosts find the highest feature level that both support in the TLS handshake, through ALPN (RFC 7301). The first
// release offers no protocol name and ignores those that it is offered, which yields level 0.

import type { TLSSocket } from 'node:tls';

const prefix = 'holdfast-level-';

/** The protocol names of a build, in order of preference. */
export function levelProtocols(supportedLevel: number): string[] {
  return Array.from({ length: supportedLevel }, (_, index) => `${prefix}${supportedLevel - index}`);
}

export function negotiatedLevel({ alpnProtocol }: TLSSocket): number {
  return typeof alpnProtocol === 'string' ? Number(alpnProtocol.slice(prefix.length)) : 0;
}

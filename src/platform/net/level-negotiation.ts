// Feature-level negotiation: two hosts agree on the highest level that both support through ALPN (RFC 7301) in the TLS
// handshake. With a build below `oldestLevel`, the handshake fails.

import type { TLSSocket } from 'node:tls';
import { oldestLevel } from '../../model/feature-level.ts';

const prefix = 'holdfast-level-';

/** The protocol names of a build, in order of preference. */
export function levelProtocols(supportedLevel: number): string[] {
  const length = supportedLevel - oldestLevel + 1;
  return Array.from({ length }, (_, index) => `${prefix}${supportedLevel - index}`);
}

/** 0, which is below every floor, if the other side has named no level. */
export function negotiatedLevel({ alpnProtocol }: TLSSocket): number {
  return typeof alpnProtocol === 'string' ? Number(alpnProtocol.slice(prefix.length)) : 0;
}

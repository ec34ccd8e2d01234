// A cache of the TCP segments that have passed a port's chains. For a second, like ones pass without them. The caches tell
// apart all that those chains do, so they change no verdict, and a full one only costs time.

import { type Direction, directions } from '../../../model/network/firewall.ts';
import { markJudged } from './backstop.ts';
import { families } from './syntax.ts';
import { chain, type TableObject } from './table.ts';

interface Cache {
  readonly set: string;
  readonly key: string;
  readonly type: string;
}

/** nft 1.0.6 crashes on a key of more than five parts. So the MAC address and the TCP flags are not in the key of a segment. */
const senders: Cache = {
  set: 'passed_senders',
  key: 'iifname . ether saddr',
  type: 'ifname . ether_addr',
};
const flagsOf = { data: 'psh', ack: '0' };

/** Each kind of segment, and the caches that must have it. */
function kindsOf(travels: Direction): { match: string; caches: Cache[] }[] {
  const port = travels === 'in' ? 'oifname' : 'iifname';
  return families.flatMap(({ version, header, type }) =>
    Object.entries(flagsOf).map(([kind, flags]) => {
      const segments = {
        set: `passed_${travels}${version}_${kind}`,
        key: `${port} . ${header} saddr . ${header} daddr . tcp sport . tcp dport`,
        type: `ifname . ${type} . ${type} . inet_service . inet_service`,
      };
      // A tagged frame has another EtherType.
      const match = `ether type ${header} tcp flags & (syn | fin | rst | psh) == ${flags}`;
      return { match, caches: travels === 'in' ? [segments] : [segments, senders] };
    }),
  );
}

/** The verdict for a packet that may pass. */
export const passing = (travels: Direction): string => `goto pass_${travels}`;

/** The first rules of a base chain. */
export function fastPath(travels: Direction): string[] {
  return kindsOf(travels).map(
    ({ match, caches }) =>
      `${match} ${caches.map(({ set, key }) => `${key} @${set}`).join(' ')} ${markJudged} accept`,
  );
}

export const fastPathObjects: readonly TableObject[] = directions.flatMap((travels) => {
  const kinds = kindsOf(travels);
  const sets = kinds
    .flatMap(({ caches }) => caches)
    .map(({ set: name, type }): TableObject => {
      const declaration = `type ${type}; size 65536; flags dynamic, timeout; timeout 1s;`;
      return { kind: 'set', name, declaration };
    });
  const additions = kinds.map(
    ({ match, caches }) =>
      `${match} ${caches.map(({ set, key }) => `add @${set} { ${key} }`).join(' ')}`,
  );
  return [...sets, chain(`pass_${travels}`, [...additions, 'accept'])];
});

// Wires found replicas: their return into their disks, and the search for them.

import { typedPeer } from '../../peer/typed-peer.ts';
import { Claims } from '../found/claims.ts';
import type { FoundMessages } from '../found/messages.ts';
import { FoundSearch } from '../found/search.ts';
import type { SalvageMessages } from '../salvage/messages.ts';
import type { StoreParts } from './repair.ts';

export function wireFound(parts: StoreParts): { claims: Claims; found: FoundSearch } {
  const { heartbeats } = parts;
  const all = {
    ...parts,
    peer: typedPeer<FoundMessages & SalvageMessages>(parts.peer),
    reachableHosts: () => parts.members().filter((host) => heartbeats.isReachable(host)),
  };
  return { claims: new Claims(all), found: new FoundSearch(all) };
}

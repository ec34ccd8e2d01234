// A caching DNS lookup for host addresses. If a name server is down, the resolver tries the next one only after several
// seconds, longer than any dial waits. So a lookup continues after its dial has timed out, one per name, and the next
// dial uses its result. The last result stays valid until there is a new one, so known hosts remain reachable while DNS
// is down.

import { type LookupAddress, lookup } from 'node:dns';
import type { LookupFunction } from 'node:net';

type Answer = (error: NodeJS.ErrnoException | null, found: readonly LookupAddress[]) => void;

/** Makes a `lookup` option for `connect`. */
export function createNameLookup(): LookupFunction {
  const known = new Map<string, readonly LookupAddress[]>();
  /** Names that are being looked up, and who waits for them. */
  const asked = new Map<string, Answer[]>();

  function ask(name: string): Answer[] {
    const waiting: Answer[] = [];
    asked.set(name, waiting);
    lookup(name, { all: true }, (error, found) => {
      asked.delete(name);
      if (error === null) known.set(name, found);
      for (const answer of waiting) answer(error, found);
    });
    return waiting;
  }

  return (name, { all }, callback) => {
    const answer: Answer = (error, found) => {
      const [first] = found ?? [];
      if (error !== null || first === undefined) callback(error, '');
      else if (all === true) callback(null, [...found]);
      else callback(null, first.address, first.family);
    };
    const waiting = asked.get(name) ?? ask(name);
    const before = known.get(name);
    if (before === undefined) waiting.push(answer);
    else setImmediate(answer, null, before);
  };
}

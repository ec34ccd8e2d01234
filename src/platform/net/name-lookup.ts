// Looks up the names of hosts. If a name server is away, the system asks the next one only after some seconds, and no
// dial waits that long. So a look-up goes on after its dial was given up, one at a time for each name, and the next
// dial has its answer. The last answer counts until there is another one: if names fail, hosts that were found once are
// still found.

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

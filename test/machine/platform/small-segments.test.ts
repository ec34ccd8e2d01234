// A witness's connections have small segments in both directions, whichever host dials.

import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { witnessSegmentBytes } from '../../../src/model/host.ts';
import { startHost, until } from './fixture.ts';

/** The segment sizes of both ends of the session, from the kernel. Host `a` dials. */
async function segmentSizes(witness: string | null, host: string): Promise<number[]> {
  const a = await startHost('a', { isWitness: witness === 'a' });
  const b = await startHost('b', { isWitness: witness === 'b' });
  const port = b.address.split(':').at(-1);
  a.transport.setPeers(new Map([[b.name, `${host}:${port}`]]));
  await until(() => a.events.length > 0 && b.events.length > 0);
  const filter = `( sport = :${port} or dport = :${port} )`;
  const shown = execFileSync('ss', ['-tniH', 'state', 'established', filter], { encoding: 'utf8' });
  return [...shown.matchAll(/ mss:(\d+)/g)].map(([, bytes]) => Number(bytes));
}

it.each([
  { witness: 'a', host: '127.0.0.1', isSmall: true },
  { witness: 'a', host: 'localhost', isSmall: true },
  { witness: 'b', host: '127.0.0.1', isSmall: true },
  { witness: null, host: '127.0.0.1', isSmall: false },
])(
  'a dials $host, and the witness is $witness : small is $isSmall',
  async ({ witness, host, isSmall }) => {
    const sizes = await segmentSizes(witness, host);
    expect(sizes.map((bytes) => bytes <= witnessSegmentBytes)).toEqual([isSmall, isSmall]);
  },
);

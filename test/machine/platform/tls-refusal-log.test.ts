// A host closes a dial that is out of turn just as it closes one whose certificate it rejects. Only the second may be
// logged as a problem.

import { expect, it } from 'vitest';
import { createAuthority } from '../../../src/platform/net/pki.ts';
import { authority, credentialsOf, startHost, until } from './fixture.ts';

const about = (lines: readonly string[], word: string): string[] =>
  lines.filter((line) => line.includes(word));

it('does not blame the certificate when a dial is out of turn', async () => {
  const [a, b] = [await startHost('host-a'), await startHost('host-b')];
  // host-a is the one to dial, and its dials do not arrive yet.
  const gone = await startHost('host-b');
  await gone.stop();
  a.transport.setPeers(new Map([[b.name, gone.address]]));
  b.transport.setPeers(new Map([[a.name, a.address]]));
  await until(() => about(b.logged, 'cannot reach host-a').length > 0);
  expect(about(a.logged, 'out of turn')).not.toEqual([]);
  expect(about(b.logged, 'certificate')).toEqual([]);
});

it('names the certificate when the other host keeps refusing it', async () => {
  const foreign = await credentialsOf('host-a', await createAuthority('other'));
  const credentials = { ...foreign, ca: (await authority()).certificate };
  const [a, b] = [await startHost('host-a', { credentials }), await startHost('host-b')];
  a.transport.setPeers(new Map([[b.name, b.address]]));
  await until(() => about(a.logged, 'certificate').length > 0);
  expect([a.events, b.events]).toEqual([[], []]);
});

// Addresses change while a host is switched off: it looks for the others where they were.

import { expect, it } from 'vitest';
import { startHost, until } from './fixture.ts';

it('a host that was away while the others moved is found by them', async () => {
  const gone = await startHost('host-b');
  const old = gone.address;
  await gone.stop();
  const b = await startHost('host-b'); // at its new address
  const a = await startHost('host-a'); // has been away: it knows the old one
  a.transport.setPeers(new Map([[b.name, old]]));
  b.transport.setPeers(new Map([[a.name, a.address]]));
  await until(() => a.events.includes('up host-b') && b.events.includes('up host-a'));
  expect(a.events).toEqual(['up host-b']);
});

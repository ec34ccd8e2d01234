// An address that is away when its host starts, and comes back after hours.

import dns from 'node:dns';
import { syncBuiltinESMExports } from 'node:module';
import { expect, it, vi } from 'vitest';
import { hostId } from '../../../src/model/ids.ts';
import { TlsTransport } from '../../../src/platform/net/tls-transport.ts';
import { createRandom } from '../../../src/platform/random.ts';
import { cleanUp, clock, credentialsOf, quietLog, until } from './fixture.ts';

/** Each look-up fails with the next of these codes, then the name is this machine's. */
function lookUpFails(codes: string[]): void {
  type Done = (error: Error | null, found?: unknown) => void;
  const lookup = (_name: string, _options: object, done: Done): void => {
    const code = codes.shift();
    if (code !== undefined) setImmediate(done, Object.assign(new Error(code), { code }));
    else setImmediate(done, null, [{ address: '127.0.0.1', family: 4 }]);
  };
  const spy = vi.spyOn(dns, 'lookup').mockImplementation(lookup);
  syncBuiltinESMExports();
  cleanUp(() => {
    spy.mockRestore();
    syncBuiltinESMExports();
  });
}

it('is bound once, whatever went wrong meanwhile', async () => {
  lookUpFails(['EAI_AGAIN', 'ENOTFOUND', ...Array<string>(50).fill('EAI_AGAIN')]);
  const logged: string[] = [];
  const transport = new TlsTransport({
    self: hostId('host-b'),
    network: 'HA',
    address: 'host-b.example:0',
    credentials: await credentialsOf('host-b'),
    clock: { ...clock, after: (_, call) => clock.after(0, call) },
    random: createRandom(),
    log: quietLog(logged),
  });
  cleanUp(() => transport.stop());
  expect(await transport.listen({ waitForAddress: true })).toBe(null);
  await until(() => logged.some((line) => line.endsWith('is available now')));
  expect(logged).toEqual([
    expect.stringContaining('is not available; waiting for it'),
    'The HA address host-b.example:0 is available now',
  ]);
});

import { describe, expect, it } from 'vitest';
import { SeededRandom } from '../../test/support/seeded-random.ts';
import { SilentLog } from '../../test/support/silent-log.ts';
import { TestNetwork, VirtualClock } from '../../test/support/virtual-ports.ts';
import { type HostId, hostId } from '../model/ids.ts';
import { createPeer } from '../peer/peer.ts';
import { type ClaimName, createNameClaims } from './name-claims.ts';

/** The issuers `a` and `c`, which reach `b` but not each other. */
async function issuers() {
  const clock = new VirtualClock();
  const network = new TestNetwork(clock, new SeededRandom(1), { maxDelayMs: 5, giveUpMs: 100 });
  const reaches = { a: ['b'], b: ['a', 'c'], c: ['b'] };
  const failed = new Set<string>();
  const transports = new Map<string, ReturnType<typeof network.attach>>();
  const [a, , c] = Object.entries(reaches).map(([name, names]) => {
    const self = hostId(name);
    const others = names.map(hostId);
    const reachableHosts = (): HostId[] => others.filter((other) => !failed.has(other));
    const transport = network.attach(self);
    const peer = createPeer({ self, network: 'storage', transport, clock, log: new SilentLog() });
    transports.set(name, transport);
    peer.start();
    transport.setPeers(new Map(others.map((other) => [other, ''])));
    return createNameClaims({ peer, clock, timeoutMs: 1000, reachableHosts });
  }) as [ClaimName, unknown, ClaimName];
  await clock.run(1000);
  const join = (issuer: ClaimName, name: string) =>
    issuer(hostId(name), async (answered) => {
      if (answered.length === 0) throw new Error('no majority');
    }).then(
      () => 'admitted',
      (error: Error) => error.message,
    );
  return { clock, a, c, join, failed, transports };
}

describe('a claim on a name', () => {
  it('is granted to one of two issuers that ask at once', async () => {
    const { clock, a, c, join } = await issuers();
    const outcomes = await clock.wait(Promise.all([join(a, 'new'), join(c, 'new')]));
    expect(outcomes.toSorted()).toEqual([
      expect.stringMatching(/^Another machine is joining as "new" through [ac]\./),
      'admitted',
    ]);
  });

  it('holds up neither other names nor a second attempt at the same issuer', async () => {
    const { clock, a, c, join } = await issuers();
    const outcomes = await clock.wait(Promise.all([join(a, 'one'), join(c, 'two')]));
    expect(outcomes).toEqual(['admitted', 'admitted']);
    expect(await clock.wait(join(a, 'one'))).toBe('admitted');
  });

  it('outlasts a refused rival, and expires', async () => {
    const { clock, a, c, join } = await issuers();
    await clock.wait(join(a, 'new'));
    for (const _ of [1, 2]) {
      await clock.run(25_000);
      expect(await clock.wait(join(c, 'new'))).toContain('through a');
    }
    await clock.run(11_000);
    expect(await clock.wait(join(c, 'new'))).toBe('admitted');
  });

  it('is not granted by a host that fails before it answers', async () => {
    const { clock, a, join, failed, transports } = await issuers();
    await clock.wait(Promise.resolve(transports.get('b')?.stop()));
    const outcome = join(a, 'new');
    failed.add('b');
    expect(await clock.wait(outcome)).toBe('no majority');
  });

  it('is released if too few hosts have answered', async () => {
    const { clock, a, c, join } = await issuers();
    const refused = a(hostId('new'), () => Promise.reject(new Error('too few')));
    expect(await clock.wait(refused.catch((error: Error) => error.message))).toBe('too few');
    await clock.run(100);
    expect(await clock.wait(join(c, 'new'))).toBe('admitted');
  });
});

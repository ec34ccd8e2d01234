import { randomBytes } from 'node:crypto';
import dns from 'node:dns';
import { syncBuiltinESMExports } from 'node:module';
import { type AddressInfo, createServer } from 'node:net';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { type HostId, hostId } from '../../../src/model/ids.ts';
import { limits } from '../../../src/model/limits.ts';
import { FrameReader } from '../../../src/platform/net/frame-stream.ts';
import { createAuthority, createJoinToken, readJoinToken } from '../../../src/platform/net/pki.ts';
import { fc } from '../../support/fast-check.ts';
import {
  authority,
  cleanUp,
  credentialsOf,
  lengthPrefixed,
  rawClient,
  startHost,
  type TestHost,
  until,
} from './fixture.ts';

const hello = lengthPrefixed('holdfast transport 2');
const text = (content: string) => [Buffer.from(content)];
const textsOf = (host: TestHost) => host.frames.map(({ bytes }) => Buffer.from(bytes).toString());

async function pair(): Promise<[TestHost, TestHost]> {
  const a = await startHost('host-a');
  const b = await startHost('host-b');
  a.transport.setPeers(new Map([[b.name, b.address]]));
  b.transport.setPeers(new Map([[a.name, a.address]]));
  await until(() => a.events.length === 1 && b.events.length === 1);
  return [a, b];
}

describe('a session between two hosts', () => {
  it('is one session that both see, and carries frames both ways in order', async () => {
    const [a, b] = await pair();
    for (let index = 0; index < 500; index += 1) {
      expect(a.transport.send(b.name, text(`a${index}`))).toBe(true);
      expect(
        b.transport.send(a.name, [Buffer.from('b'), Buffer.alloc(0), ...text(`${index}`)]),
      ).toBe(true);
    }
    await until(() => a.frames.length === 500 && b.frames.length === 500);
    expect(textsOf(b)).toEqual(Array.from({ length: 500 }, (_, index) => `a${index}`));
    expect(textsOf(a)).toEqual(Array.from({ length: 500 }, (_, index) => `b${index}`));
    expect(a.frames.every(({ from }) => from === 'host-b')).toBe(true);
    expect([a.events, b.events]).toEqual([['up host-b'], ['up host-a']]);
  });

  it('carries the largest frame, and ends at a larger one', async () => {
    const [a, b] = await pair();
    const large = Buffer.alloc(limits.maxFrameBytes, 'holdfast');
    a.transport.send(b.name, [large.subarray(0, 1000), large.subarray(1000)]);
    a.transport.send(b.name, text('small'));
    await until(() => b.frames.length === 2);
    expect(large.equals(b.frames[0]?.bytes as Uint8Array)).toBe(true);
    // No Buffers: their `slice` shares what it should copy.
    expect(b.frames.every(({ bytes }) => bytes.constructor === Uint8Array)).toBe(true);
    a.transport.send(b.name, [large, Buffer.alloc(1)]);
    a.transport.send(b.name, text('after'));
    await until(() => b.events.includes('down host-a silent'));
    expect(b.frames).toHaveLength(2);
  });

  it('comes up with each of many hosts, although the first ones dialled never answer', async () => {
    const frozen = createServer((socket) => socket.resume().on('error', () => {}));
    await new Promise<void>((resolve) => frozen.listen(0, '127.0.0.1', resolve));
    onTestFinished(() => void frozen.close());
    const a = await startHost('host-a');
    const peers = new Map<HostId, string>();
    for (let index = 0; index < 18; index += 1) {
      const name = hostId(`host-b${index}`);
      const silent = `127.0.0.1:${(frozen.address() as AddressInfo).port}`;
      peers.set(name, index < 6 ? (await startHost(name)).address : silent);
    }
    a.transport.setPeers(peers);
    await until(() => a.events.length === 6);
    expect(a.events.toSorted()).toEqual([...peers.keys()].slice(0, 6).map((name) => `up ${name}`));
  });

  it('does not exist with hosts that are not there', async () => {
    const a = await startHost('host-a');
    expect(a.transport.send(hostId('host-b'), text('lost'))).toBe(false);
    expect(a.transport.send(a.name, text('lost'))).toBe(false);
  });

  it('comes back when the other host was killed and is back', async () => {
    const [a, b] = await pair();
    await b.stop();
    await until(() => a.events.includes('down host-b closed'));
    expect(a.transport.send(b.name, text('lost'))).toBe(false);
    const again = await startHost('host-b', { address: b.address });
    await until(() => again.events.includes('up host-a') && a.events.length === 3);
    expect(a.events).toEqual(['up host-b', 'down host-b closed', 'up host-b']);
    a.transport.send(b.name, text('new'));
    await until(() => again.frames.length === 1);
    expect(textsOf(again)).toEqual(['new']);
  });

  it('ends when the members change, and follows a host to its new address', async () => {
    const [a, b] = await pair();
    a.transport.setPeers(new Map());
    await until(() => b.events.includes('down host-a closed'));
    expect(a.events).toEqual(['up host-b', 'down host-b silent']);
    await b.stop();
    const moved = await startHost('host-b');
    a.transport.setPeers(new Map([[b.name, b.address]]));
    a.transport.setPeers(new Map([[b.name, moved.address]]));
    await until(() => moved.events.includes('up host-a'));
  });

  it('is made with a host whose name takes longer to look up than a dial waits, and is made again', async () => {
    let delayMs = 600; // the first of two servers for names is away
    const real = dns.lookup;
    const spy = vi.spyOn(dns, 'lookup').mockImplementation(((name: string, ...rest: unknown[]) => {
      const { all } = rest[0] as { readonly all?: boolean };
      const done = rest.at(-1) as (error: null, found: unknown, family?: number) => void;
      if (name !== 'host-b.example') return Reflect.apply(real, dns, [name, ...rest]);
      const found = { address: '127.0.0.1', family: 4 };
      setTimeout(() => (all ? done(null, [found]) : done(null, found.address, 4)), delayMs);
    }) as typeof dns.lookup);
    syncBuiltinESMExports();
    cleanUp(() => {
      spy.mockRestore();
      syncBuiltinESMExports();
    });
    const a = await startHost('host-a');
    const b = await startHost('host-b');
    const named = b.address.replace('127.0.0.1', 'host-b.example');
    a.transport.setPeers(new Map([[b.name, named]]));
    await until(() => b.events.includes('up host-a'));
    delayMs = 1e6; // all are away
    await b.stop();
    const again = await startHost('host-b', { address: b.address });
    await until(() => again.events.includes('up host-a'));
  });

  it('is accepted from a host that this one has not heard of yet', async () => {
    const a = await startHost('host-a');
    const b = await startHost('host-b');
    a.transport.setPeers(new Map([[b.name, b.address]]));
    await until(() => b.events.includes('up host-a'));
    expect(b.transport.send(a.name, text('welcome'))).toBe(true);
  });

  it.each([
    ['host-a', 'host-b'],
    ['host-b', 'host-a'],
  ])(
    'is made with %s, which was removed, by %s, of which it has never heard',
    async (gone, newer) => {
      const [old, now] = [await startHost(gone), await startHost(newer)];
      old.transport.setPeers(new Map([[hostId('host-0'), '127.0.0.1:9']]));
      now.transport.setPeers(new Map(), new Map([[old.name, old.address]]));
      await until(() => old.events.includes(`up ${newer}`));
      now.transport.setPeers(new Map());
      await until(() => old.events.length === 2);
    },
  );

  it('is not made with a host that has the right address and another name', async () => {
    const a = await startHost('host-a');
    const c = await startHost('host-c');
    a.transport.setPeers(new Map([[hostId('host-b'), c.address]]));
    await until(() => a.logged.some((line) => line.includes('is not that of host-b')));
    expect([a.events, c.events]).toEqual([[], []]);
  });
});

describe('a stranger', () => {
  async function getsNothing(credentials: Parameters<typeof rawClient>[1]): Promise<TestHost> {
    const host = await startHost('host-m');
    host.transport.setPeers(new Map([[hostId('host-z'), '127.0.0.1:9']]));
    const client = rawClient(host.address, credentials);
    client.socket.write(Buffer.concat([hello, lengthPrefixed('let me in')]));
    await client.closed;
    expect(client.received()).toHaveLength(0);
    expect([host.events, host.frames]).toEqual([[], []]);
    return host;
  }

  it('without a certificate gets nothing', async () => {
    await getsNothing({});
  });

  it('with a certificate of another cluster gets nothing', async () => {
    const foreign = await credentialsOf('host-a', await createAuthority('other'));
    await getsNothing(foreign);
    await getsNothing({ ...foreign, ca: (await authority()).certificate });
  });

  it('with an expired certificate gets nothing', async () => {
    const past = { notBefore: new Date(0), notAfter: new Date(Date.now() - 60_000) };
    await getsNothing(await credentialsOf('host-a', undefined, past));
  });

  it('with a join token gets nothing where nobody can join', async () => {
    const described = { cluster: 'test', issuer: hostId('host-m'), addresses: [] };
    const token = await createJoinToken(await authority(), described);
    await getsNothing(readJoinToken(token).credentials);
  });

  it('with the certificate of the authority itself gets nothing', async () => {
    const ca = await authority();
    await getsNothing({ ca: ca.certificate, certificate: ca.certificate, key: ca.key });
  });

  it('with the name of a host that is to be dialled, or of this host, gets nothing', async () => {
    await getsNothing(await credentialsOf('host-z'));
    const host = await getsNothing(await credentialsOf('host-m'));
    expect(host.logged.join()).toContain('dialled out of turn');
  });

  it('that speaks no TLS, or nothing at all, is let go', async () => {
    const host = await startHost('host-m', { idleTimeoutMs: 2000 });
    const silent = rawClient(host.address, await credentialsOf('host-a'));
    await until(() => silent.received().length === hello.length); // it is greeted, but does not answer
    await silent.closed;
    expect(host.events).toEqual([]);
  });

  it('with a good certificate and another protocol gets no session', async () => {
    const host = await startHost('host-m');
    const client = rawClient(host.address, await credentialsOf('host-a'));
    client.socket.write(lengthPrefixed('holdfast transport 9'));
    await client.closed;
    expect(host.events).toEqual([]);
  });
});

describe('sessions of one host', () => {
  it('replace each other, and nothing of an older one is delivered after', async () => {
    const host = await startHost('host-m');
    const credentials = await credentialsOf('host-a');
    const first = rawClient(host.address, credentials);
    first.socket.write(
      Buffer.concat([hello, lengthPrefixed('one'), lengthPrefixed('cut').subarray(0, 5)]),
    );
    await until(() => host.frames.length === 1);
    const second = rawClient(host.address, credentials);
    second.socket.write(Buffer.concat([hello, lengthPrefixed('two')]));
    first.socket.write(Buffer.from('ut'));
    await first.closed;
    await until(() => host.frames.length >= 2);
    expect(textsOf(host).filter((content) => content !== 'cut')).toEqual(['one', 'two']);
    expect(textsOf(host).indexOf('cut')).not.toBe(2);
    expect(host.events).toEqual(['up host-a', 'down host-a silent', 'up host-a']);
    second.socket.destroy();
    await until(() => host.events.length === 4);
  });

  it('end when nothing is heard', async () => {
    const host = await startHost('host-m', { idleTimeoutMs: 30 });
    const client = rawClient(host.address, await credentialsOf('host-a'));
    client.socket.write(hello);
    await client.closed;
    expect(host.events).toEqual(['up host-a', 'down host-a silent']);
    expect(host.logged.join()).toContain('nothing received');
  });

  it('carry what may not wait ahead of what may', async () => {
    const host = await startHost('host-m');
    const client = rawClient(host.address, await credentialsOf('host-a'));
    client.socket.write(hello);
    await until(() => host.events.length === 1);
    client.socket.pause();
    const [frames, bytes] = [40, 2 ** 20];
    let sent = 0;
    const send = (text: string, size: number, isSent?: () => void) =>
      host.transport.send(hostId('host-a'), [Buffer.alloc(size, text)], isSent);
    for (let index = 0; index < frames; index += 1) send('data', bytes, () => (sent += 1));
    send('heartbeat', 9);
    expect(sent).toBeLessThan(10);
    const all: Buffer[] = [];
    let received = 0;
    client.socket.on('data', (piece: Buffer) => {
      all.push(piece);
      received += piece.length;
    });
    client.socket.resume();
    await until(() => received >= frames * bytes);
    expect(sent).toBe(frames);
    expect(Buffer.concat(all).indexOf('heartbeat')).toBeLessThan((frames / 2) * bytes);
  });

  it('end when the peer does not read', async () => {
    const host = await startHost('host-m');
    const client = rawClient(host.address, await credentialsOf('host-a'));
    client.socket.write(hello);
    await until(() => host.events.length === 1);
    client.socket.pause();
    const large = Buffer.alloc(limits.maxFrameBytes);
    let sent = 0;
    while (host.transport.send(hostId('host-a'), [large])) sent += 1;
    expect(sent).toBeLessThan(10);
    expect(host.events).toEqual(['up host-a']); // who sends is not called back from within
    await until(() => host.events.includes('down host-a silent'));
  });
});

describe('the listener', () => {
  it('says when its address is taken', async () => {
    const taken = createServer().listen(0, '127.0.0.1');
    await new Promise((resolve) => taken.once('listening', resolve));
    const { port } = taken.address() as { port: number };
    await expect(startHost('host-a', { address: `127.0.0.1:${port}` })).rejects.toMatchObject({
      code: 'conflict',
      message: expect.stringContaining(`127.0.0.1:${port}`),
    });
    taken.close();
  });
});

describe('frames on a stream', () => {
  it('come out as they went in, however the stream is cut', async () => {
    const frames = fc.array(fc.uint8Array({ maxLength: 40 }), { maxLength: 12 });
    await fc.assert(
      fc.property(
        frames,
        fc.array(fc.integer({ min: 1, max: 30 }), { minLength: 1 }),
        (sent, cuts) => {
          const stream = Buffer.concat(sent.map((frame) => lengthPrefixed(frame)));
          const reader = new FrameReader(40);
          const got: Buffer[] = [];
          for (let at = 0, turn = 0; at < stream.length; turn += 1) {
            const end = at + (cuts[turn % cuts.length] as number);
            const fits = reader.push(stream.subarray(at, end), (frame) => {
              got.push(Buffer.from(frame));
              return true;
            });
            expect(fits).toBe(true);
            at = end;
          }
          expect(got).toEqual(sent.map((frame) => Buffer.from(frame)));
        },
      ),
    );
  });

  it('are not overwritten when later ones are received into the memory of the reader', async () => {
    const lengths = fc.array(fc.constantFrom(0, 30, 4200, 16_384, 70_000), { maxLength: 8 });
    const cuts = fc.array(fc.constantFrom(3, 5000, 16_384, 100_000), { minLength: 1 });
    await fc.assert(
      fc.property(lengths, cuts, (sizes, steps) => {
        const sent = sizes.map((size) => randomBytes(size));
        const stream = Buffer.concat(sent.map((frame) => lengthPrefixed(frame)));
        const reader = new FrameReader(70_000);
        const got: Uint8Array[] = [];
        for (let at = 0, turn = 0; at < stream.length; turn += 1) {
          const space = reader.space();
          const most = turn < 20 ? (steps[turn % steps.length] as number) : space.length;
          const count = stream.copy(space, 0, at, Math.min(stream.length, at + most));
          reader.push(space.subarray(0, count), (frame) => got.push(frame) > 0);
          at += count;
        }
        expect(sent.map((frame, index) => frame.equals(got[index] as Uint8Array))).not.toContain(
          false,
        );
      }),
      { numRuns: 30 },
    );
  });

  it('are refused where they are announced as too long, and not read on when told to stop', () => {
    expect(new FrameReader(40).push(lengthPrefixed(Buffer.alloc(41)), () => true)).toBe(false);
    let seen = 0;
    const stop = () => {
      seen += 1;
      return false;
    };
    new FrameReader(40).push(Buffer.concat([lengthPrefixed('a'), lengthPrefixed('b')]), stop);
    expect(seen).toBe(1);
  });
});

it.each([
  ['host-a', 'host-d'],
  ['host-d', 'host-a'],
])('%s, which knows only hosts that are gone, is found by %s', async (away, present) => {
  const gone = await startHost('host-b');
  const old = await startHost(away);
  const young = await startHost(present);
  await gone.stop();
  old.transport.setPeers(new Map([[gone.name, gone.address]]));
  young.transport.setPeers(new Map([[old.name, old.address]]));
  await until(() => old.events.includes(`up ${present}`));
});

// Fuzzes the parsers of what clients, other hosts and guests send.

import { once } from 'node:events';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { beforeEach, describe, expect } from 'vitest';
import { isError } from '../../../src/model/errors.ts';
import { limits } from '../../../src/model/limits.ts';
import { decodeFrame, encodeFrame, type Frame } from '../../../src/peer/frame.ts';
import { FrameReader } from '../../../src/platform/net/frame-stream.ts';
import { addressesIn } from '../../../src/qemu/agent/addresses.ts';
import { AgentSession } from '../../../src/qemu/agent/agent-session.ts';
import { translations } from '../../../src/qemu/agent/commands.ts';
import { CMD, enter, FUA, requestOf } from '../nbd/client-wire.ts';
import { enterTransmission, serve } from '../nbd/fixture.ts';
import { cleanUp, clock, lengthPrefixed, temporaryFolder } from '../platform/fixture.ts';
import { fuzz } from './fuzz.ts';

const mib = 2 ** 20;
const nested = '['.repeat(20_000) + ']'.repeat(20_000);
const jsonWords = [
  'null',
  '[]',
  '{}',
  '-1',
  '1e999',
  '"__proto__"',
  '"\\u001b[2J"',
  '{"toString":1}',
  '\n',
  nested,
  `"${'A'.repeat(200_000)}"`,
];

/** Cuts the stream at places that vary with its content. */
function* piecesOf(input: Buffer): Generator<Buffer> {
  for (let at = 0; at < input.length;) yield input.subarray(at, (at += 1 + input.readUInt8(at)));
}

const requests = [
  requestOf(CMD.WRITE, { offset: 512, data: Buffer.alloc(512), flags: FUA }),
  ...[CMD.READ, CMD.TRIM, CMD.CACHE, CMD.WRITE_ZEROES, CMD.BLOCK_STATUS].map((command) =>
    requestOf(command, { offset: 4096, length: 8192 }),
  ),
  requestOf(CMD.FLUSH),
];

fuzz('NBD server', {
  samples: () =>
    [false, true].map((allocation) => Buffer.concat([enter('disk0', { allocation }), ...requests])),
  budget: { memoryBytes: 40 * mib },
  async parse(input, meter) {
    const fixture = await serve();
    const { streams, device, log, server } = fixture;
    const stream = streams.connect().feed(...piecesOf(input));
    meter.check();
    const isOpen = stream.open;
    stream.hangUp();
    expect(device.calls.length).toBeLessThanOrEqual(input.length);
    expect(stream.outputBytes).toBeLessThan(requests.length * device.sizeBytes);
    const next = enterTransmission(fixture);
    next.stream.feed(requestOf(CMD.READ, { length: 512 }));
    expect([next.replies().length, log.of('error')]).toEqual([16 + 512, []]);
    next.stream.hangUp();
    await server.close();
    return isOpen;
  },
});

const place = { component: 'c1', token: 't1', offset: 2 ** 33 };
const frames = (
  [
    { kind: 'request', type: 'component.read', body: { ...place, length: 4096 } },
    { kind: 'request', type: 'component.write', body: { ...place, fua: true } },
    { kind: 'oneWay', type: 'cluster.members', body: [{ name: 'hé', installation: 2 }] },
    { kind: 'reply', type: '', body: null },
  ] as Pick<Frame, 'kind' | 'type' | 'body'>[]
).map((frame) => Buffer.concat(encodeFrame({ ...frame, requestId: 7, payload: Buffer.alloc(8) })));

fuzz('peer frame', {
  samples: () => frames,
  words: jsonWords,
  budget: { memoryBytes: mib },
  isRefusal: (error) => isError(error, 'bad-request'),
  parse(input) {
    if (input.length >= 28) input.writeUInt32BE(input.length - 28, 12);
    expect(decodeFrame(input).type).toBeTypeOf('string');
    return true;
  },
});

fuzz('stream of peer frames', {
  samples: () => [Buffer.concat(frames.map(lengthPrefixed))],
  budget: { memoryBytes: limits.maxFrameBytes + mib },
  isRefusal: (error) => isError(error, 'bad-request'),
  parse(input) {
    const reader = new FrameReader(limits.maxFrameBytes);
    return [...piecesOf(input)].every((piece) =>
      reader.push(piece, (frame) => Boolean(decodeFrame(frame))),
    );
  },
});

describe('guest agent', () => {
  let path: string;
  let answer: Buffer;
  beforeEach(async () => {
    path = join(await temporaryFolder(), 'agent');
    const server = createServer((socket) => {
      socket
        .on('error', () => {})
        .once('data', (sync) => {
          socket.write(`{"return":${/\d+/.exec(String(sync))?.[0]}}\n`);
          socket.once('data', () => socket.end(answer));
        });
    });
    cleanUp(() => void server.close());
    await once(server.listen(path), 'listening');
  });

  fuzz('reply', {
    samples: () =>
      [
        { return: { version: '7.2.0', pid: 41 } },
        { return: { exited: true, exitcode: 0, 'out-data': 'aGVsbG8=', 'err-data': '' } },
        {
          return: [
            { 'ip-addresses': [{ 'ip-address': '192.0.2.7' }, { 'ip-address': '2001:db8::7' }] },
          ],
        },
        { error: { desc: 'The command is disabled' } },
      ].map((reply) => Buffer.from(`${JSON.stringify(reply)}\n`)),
    words: jsonWords,
    budget: { memoryBytes: 8 * mib },
    isRefusal: (error) => isError(error, 'timeout'),
    async parse(input) {
      answer = input;
      const session = await AgentSession.open(path, clock, 60_000);
      const reply = await session.ask('guest-info', 60_000).finally(() => session.close());
      const results =
        'error' in reply
          ? [reply.error]
          : [
              addressesIn(reply.value),
              ...Object.values(translations).map((one) =>
                one.resultOf((reply.value ?? {}) as never),
              ),
            ];
      const passedOn = JSON.stringify(results);
      expect(passedOn.length).toBeLessThan(mib);
      expect(passedOn).not.toMatch(/(?<!\\)\\u001b/);
      return true;
    },
  });
});

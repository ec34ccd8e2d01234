// The NBD client against a scripted server, whose bytes arrive one by one.

import { expect, it } from 'vitest';
import type { StreamEvents } from '../streams.ts';
import { NbdClient } from './client.ts';
import { baseAllocation, chunkType, magic, nbdError, option, optionReply } from './wire.ts';

const words = (...values: number[]) =>
  values.flatMap((value) => [24, 16, 8, 0].map((shift) => (value >>> shift) & 255));

/** A client that has asked for the first four bytes. `chunk` sends a part of the answer. */
async function reading() {
  let events: StreamEvents;
  const client = new NbdClient(
    { write: () => true, destroy() {}, handle: (given) => void (events = given) },
    { exportName: 'disk0', context: baseAllocation.name },
  );
  function send(...parts: number[][]): void {
    for (const byte of parts.flat()) events.data(Uint8Array.of(byte));
  }
  const ack = (code: number) => words(...magic.optionReply, code, optionReply.ack, 0);
  send(words(...magic.greeting, ...magic.option), [0, 3]);
  send(ack(option.structuredReply), ack(option.setMetaContext));
  send(words(...magic.optionReply, option.go, optionReply.info, 12), [0, 0], words(0, 512), [0, 1]);
  send(ack(option.go));
  await client.ready;
  const chunk = (type: number, body: number[]) => {
    const flags = type === chunkType.none ? 1 : 0;
    send(words(magic.structuredReply, (flags << 16) + type, 0, 1, body.length), body);
  };
  const target = Uint8Array.of(9, 9, 9, 9);
  return { chunk, read: client.readInto(0, target).then(() => [...target]) };
}

it('assembles a read from data and holes, in any order', async () => {
  const { chunk, read } = await reading();
  chunk(chunkType.offsetData, [...words(0, 2), 7, 8]);
  chunk(chunkType.offsetHole, words(0, 0, 2));
  chunk(chunkType.none, []);
  expect(await read).toEqual([0, 0, 7, 8]);
});

it.each([
  ['has sent an incomplete read', chunkType.offsetData, [...words(0, 0), 7, 8]],
  ['has sent other data', chunkType.offsetHole, words(0, 2, 4)],
  ['has sent a short reply', chunkType.offsetHole, words(0)],
  ['has no space left', chunkType.error, [...words(nbdError.enospc), 0, 0]],
])('fails a read if the export %s', async (what, type, body) => {
  const { chunk, read } = await reading();
  chunk(type, body);
  chunk(chunkType.none, []);
  await expect(read).rejects.toThrow(`The NBD export disk0 ${what}`);
});

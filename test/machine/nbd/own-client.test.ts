// Saved memory and uploads reach the daemon's NBD server through a real socket.

import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { Part, writePart } from '../../../src/api/server/vm/upload.ts';
import { createStreams } from '../../../src/platform/net/streams.ts';
import {
  openMemoryObject,
  SavedMemoryReader,
  SavedMemoryWriter,
} from '../../../src/qemu/saved-memory/memory-object.ts';
import { createLocalNbd } from '../../../src/storage/export/local-nbd.ts';
import { cleanUp } from '../../support/clean-up.ts';
import { clock, log } from '../../support/guests.ts';
import { tempFolder } from '../qemu/support.ts';

async function served() {
  const content = new Uint8Array(2 ** 24);
  const address = { socket: join(tempFolder(), 'nbd'), exportName: 'disk0' };
  const server = await createLocalNbd(createStreams(), log).serve(address, {
    sizeBytes: content.length,
    read: async (offset, length) => content.slice(offset, offset + length),
    write: async (offset, _length, bytes) => content.set(bytes ?? [], offset),
    zeroBytes: async () => 0,
  });
  cleanUp(() => server.close());
  return { name: 'disk0', socket: address.socket, content };
}

it('reads saved memory as it was written', async () => {
  const object = await served();
  const memory = randomBytes(6_000_001);
  let machine = {};
  const writer = new SavedMemoryWriter(
    await openMemoryObject(object),
    () => machine,
    () => {},
  );
  writer.write(memory);
  machine = { pending: { hasPanicked: true } };
  await writer.end().saved;
  writer.destroy();
  const reader = await SavedMemoryReader.open(object, clock, 60_000);
  expect(reader.machine).toEqual(machine);
  expect((await buffer(reader.stream())).equals(memory)).toBe(true);
});

it('uploads a part, unless it does not fit or the import has ended', async () => {
  const { socket, name, content } = await served();
  const part = new Part();
  part.append(Buffer.of(1, 2));
  await writePart(socket, name, 1, part);
  expect([...content.subarray(0, 4)]).toEqual([0, 1, 2, 0]);
  await expect(writePart(socket, name, content.length, part)).rejects.toThrow('the part ends at');
  await expect(writePart(`${socket}-gone`, name, 0, part)).rejects.toThrow('The import has ended');
});

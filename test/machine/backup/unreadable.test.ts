// Backups of a disk with blocks that no replica can read.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { HoldfastError } from '../../../src/model/errors.ts';
import { createStreams } from '../../../src/platform/net/streams.ts';
import { createLocalNbd } from '../../../src/storage/export/local-nbd.ts';
import { SilentLog } from '../../support/silent-log.ts';
import { cleanUp } from '../platform/fixture.ts';
import { call, digest, KiB, MiB, noise, Site, sourceOf } from './fixture.ts';

const bad = MiB + 68 * KiB;
const lacks = {
  bytes: 8 * KiB,
  ranges: [{ disk: 'disk0', offsetBytes: bad, lengthBytes: 8 * KiB }],
};

/** A disk whose reads of two blocks fail with this code. */
async function failing(site: Site, content: Buffer, code: 'bad-block' | 'stopped' | 'unreachable') {
  const address = { socket: join(site.folder, code), exportName: 'disk0' };
  const sizeBytes = content.length;
  const server = await createLocalNbd(createStreams(), new SilentLog()).serve(address, {
    sizeBytes,
    zeroBytes: async () => 0,
    async read(offset, length) {
      if (offset < bad + 8 * KiB && bad < offset + length)
        throw new HoldfastError(code, 'injected');
      return new Uint8Array(content.subarray(offset, offset + length));
    },
  });
  cleanUp(() => server.close());
  return sourceOf([{ name: 'disk0', sizeBytes, socketPath: address.socket, exportName: 'disk0' }]);
}

test('a backup names the block, and takes no other failure for one', async () => {
  const [site, content] = [await Site.create(), noise('disk', 2 * MiB)];
  await expect(
    call(site.at, 'write', await failing(site, content, 'bad-block')),
  ).rejects.toMatchObject({
    message: `The block of 4 KiB at byte ${bad} of web/disk0 is unreadable`,
    hint: expect.stringContaining('--skip-unreadable'),
  });
  for (const code of ['stopped', 'unreachable'] as const) {
    const source = { ...(await failing(site, content, code)), skipUnreadable: true };
    await expect(call(site.at, 'write', source)).rejects.toThrow('I/O on disk0 failed');
  }
  expect(site.names('backups')).toEqual([]);
});

test.each([
  ['data', noise('disk', 2 * MiB)],
  ['zeros', Buffer.alloc(2 * MiB).fill(7, bad, bad + 8 * KiB)],
])(
  'blocks that are skipped amid %s are recorded, and backed up once they are readable',
  async (_, content) => {
    const [site, other] = [await Site.create(), await Site.create()];
    const source = { ...(await failing(site, content, 'bad-block')), skipUnreadable: true };
    const { id } = await call(site.at, 'write', source);
    await expect(site.restored(id)).rejects.toThrow(`Backup ${id} lacks 8 KiB`);

    await call(other.at, 'copy', { from: site.at, backup: id, copy: id, parent: null });
    expect((await call(other.at, 'list', null)).backups).toMatchObject([{ lacks }]);
    const targets = [await site.disk(Buffer.alloc(0), content.length)];
    expect(await call(other.at, 'restore', { backup: id, targets, salvage: true })).toEqual(lacks);
    const withZeros = Buffer.from(content).fill(0, bad, bad + 8 * KiB);
    expect(digest(readFileSync(targets[0]!.file))).toBe(digest(withZeros));

    const { disk } = await site.changed(content, id, ['flush']);
    const healed = await call(site.at, 'write', sourceOf([disk]));
    expect([healed.incremental, healed.readBytes, healed.lacks]).toEqual([
      true,
      64 * KiB,
      undefined,
    ]);
    expect(await site.restored(healed.id)).toBe(digest(content));
  },
);

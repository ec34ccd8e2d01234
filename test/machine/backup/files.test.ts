// Names, archives and sessions of the files in a backup. `make test-files` runs them with libguestfs.

import { execFileSync } from 'node:child_process';
import {
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import * as fc from 'fast-check';
import { pack } from 'tar-stream';
import { expect, it } from 'vitest';
import { encoded, sessionSocket } from '../../../src/backup/file-channel.ts';
import { FileSessions } from '../../../src/backup/file-sessions.ts';
import { archiveOf } from '../../../src/backup/worker/browse/archive.ts';
import type { Status } from '../../../src/backup/worker/browse/guest-files.ts';
import { rawOf, splitPath, textOf } from '../../../src/backup/worker/browse/names.ts';
import { Unpacker } from '../../../src/cli/backup/unpack.ts';
import { temporaryFolder, until } from '../platform/fixture.ts';

it('shows any name as printable text, which names the same bytes', async () => {
  const property = fc.property(fc.uint8Array({ size: 'medium' }), (bytes) => {
    const raw = `${Buffer.from(bytes).toString('latin1')}\\x41`;
    expect(textOf(raw)).not.toMatch(/\p{C}/u);
    expect(rawOf(textOf(raw))).toBe(raw);
  });
  await fc.assert(property, { seed: 1 });
  expect(textOf(rawOf('Grüße\u202e'))).toBe('Grüße\\xe2\\x80\\xae');
  expect(() => splitPath('/disk0/\\x2e./a')).toThrow('must not contain');
});

/** A folder of files that each have `ab`. `closed` cannot be opened, and `torn` fails halfway. */
function archive(names: string[]) {
  const status: Status = {
    kind: 'file',
    mode: 0o6777,
    uid: 2 ** 31,
    gid: 5,
    sizeBytes: 2,
    modifiedAt: 5000,
    inode: null,
  };
  const files = {
    names: async () => names,
    status: async () => status,
    target: async () => '',
    async *content(path: readonly string[]) {
      if (path.includes('closed')) throw new Error('No key');
      yield Buffer.from('a');
      if (path.includes('torn')) throw new Error('Bad block');
      yield Buffer.from('b');
    },
  };
  return archiveOf(files, ['disk0', 'top'], { ...status, kind: 'folder' });
}

it('writes an archive that GNU tar reads alike', async () => {
  const [folder, name] = [await temporaryFolder(), `${'n'.repeat(200)}\xff`];
  const listing = execFileSync('tar', ['-tv'], { input: await buffer(archive([name, 'z'])) });
  expect(listing.toString()).toMatch(/-rwxrwxrwx 2147483648\/5 +2 .* top\/n{200}\\377\n/);
  await new Unpacker(folder).unpack(archive([name, 'z']));
  expect(readdirSync(join(folder, 'top'), 'latin1')).toEqual([name, 'z']);
  expect(lstatSync(join(folder, 'top/z')).mtimeMs).toBe(5000);
});

it.each([
  ['closed', 'Left out /disk0/top/closed. No key', ['a', 'z']],
  ['torn', 'Bad block', ['a']],
])('fails for a %s file, and keeps the complete ones', async (name, message, kept) => {
  const folder = await temporaryFolder();
  await expect(new Unpacker(folder).unpack(archive(['a', name, 'z']))).rejects.toThrow(message);
  expect(readdirSync(join(folder, 'top'))).toEqual(kept);
});

const top = { name: 'top', type: 'directory' } as const;
it.each<[string, Parameters<ReturnType<typeof pack>['entry']>[0][]]>([
  ['a parent', [{ name: '../new' }]],
  ['a parent further down', [top, { name: 'top/../../new' }]],
  ['a second top entry', [top, { name: '.profile' }]],
  ['a file below a link', [{ name: 'top', type: 'symlink', linkname: '..' }, { name: 'top/new' }]],
  [
    'a file over a link',
    [top, { name: 'top/a', type: 'symlink', linkname: '../../mine' }, { name: 'top/a' }],
  ],
  ['a folder over a link that was there', [{ ...top, name: 'old' }, { name: 'old/new' }]],
  ['a hard link to the outside', [{ name: 'top', type: 'link', linkname: '../mine' }]],
  ['a device', [{ name: 'top', type: 'character-device' }]],
])('refuses to unpack %s', async (_, headers) => {
  const folder = await temporaryFolder();
  mkdirSync(join(folder, 'target'));
  symlinkSync('..', join(folder, 'target/old'));
  writeFileSync(join(folder, 'mine'), 'mine');
  const tar = pack();
  for (const header of headers) tar.entry({ ...header }, '');
  tar.finalize();
  await expect(
    new Unpacker(join(folder, 'target'), true).unpack(Readable.from(tar)),
  ).rejects.toThrow(/unsafe|EEXIST/);
  expect(readdirSync(folder)).toEqual(['mine', 'target']);
  expect(readFileSync(join(folder, 'mine'), 'utf8')).toBe('mine');
});

it('creates only the symbolic links that stay inside the copy', async () => {
  const inside = { here: '.', sibling: '../sub/./here', up: '..' };
  const outside = { absolute: '/etc/passwd', above: '../..', roundabout: 'up/..' };
  const tar = pack();
  for (const name of ['top', 'top/sub']) tar.entry({ ...top, name }, '');
  for (const [name, linkname] of Object.entries({ ...inside, ...outside }))
    tar.entry({ name: `top/sub/${name}`, type: 'symlink', linkname }, '');
  tar.finalize();
  const folder = await temporaryFolder();
  const unpacker = new Unpacker(folder);
  await unpacker.unpack(Readable.from(tar));
  expect(readdirSync(join(folder, 'top/sub'))).toEqual(Object.keys(inside));
  expect(unpacker.outsideLinks.map(({ target }) => target)).toEqual(Object.values(outside));
});

it('shares sessions, bounds their number, and ends idle ones', async () => {
  let running = 0;
  const sessions = new FileSessions(async (_at, { folder }, onReady) => {
    running += 1;
    const server = createServer((_, reply) => reply.setHeader('file', encoded({})).flushHeaders());
    server.listen(sessionSocket(folder), onReady).once('close', () => (running -= 1));
    return {
      done: new Promise((_, reject) => server.once('close', reject)),
      cancel: () => void server.close(),
    };
  }, 1);
  const open = (backup: string) =>
    sessions.download({ path: '/backup' }, backup, { path: '/disk0', isArchive: true });
  const downloads = await Promise.all(['a', 'a', 'b', 'c'].map(open));
  expect(running).toBe(3);
  await expect(open('d')).rejects.toMatchObject({ code: 'rate-limited' });
  for (const one of downloads) one.close();
  await until(() => running === 0);
});

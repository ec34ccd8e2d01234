// A host's downloads, from a web server of the test, through the real decompressors and qemu-img.

import { execFileSync } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import type { RequestListener } from 'node:http';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { planImport } from '../../../src/cli/images/import.ts';
import { withServedImage } from '../../../src/cli/images/served-image.ts';
import { HoldfastError } from '../../../src/model/errors.ts';
import { createImageDownloads } from '../../../src/platform/images/image-downloads.ts';
import type { DownloadJob } from '../../../src/ports/image-downloads.ts';
import { webServer } from '../../support/web-server.ts';
import { testFolder } from '../cli/run-cli.ts';

const MiB = 2 ** 20;
const disk = Buffer.concat([Buffer.alloc(MiB - 4096), randomBytes(4096)]);
const sha = (bits: number) => createHash(`sha${bits}`).update(disk).digest('hex');
const packed = (program: string, input: Buffer) => execFileSync(program, ['-1c'], { input });

function converted(...options: string[]): Buffer {
  const cwd = testFolder();
  writeFileSync(join(cwd, 'in'), disk);
  execFileSync('qemu-img', ['convert', '-f', 'raw', '-O', ...options, 'in', 'out'], { cwd });
  return readFileSync(join(cwd, 'out'));
}

/** Returns the disk's content. Whatever the outcome, no file may be left. */
async function fetched(url: string, job: Partial<DownloadJob> = {}): Promise<Buffer> {
  const [folder, copy] = [join(testFolder(), 'downloads'), join(testFolder(), 'copy')];
  const defaults = {
    url,
    maxBytes: 8 * MiB,
    onProgress() {},
    cancelled: new Promise<never>(() => {}),
  };
  try {
    const image = await createImageDownloads(folder).open({ ...defaults, ...job });
    await withServedImage(copy, 'raw', image.facts.sizeBytes, (socket) =>
      image.copyTo({ socket, name: '' }, () => {}),
    );
    await image.close();
    return readFileSync(copy);
  } finally {
    expect(readdirSync(folder)).toEqual([]);
  }
}

it.each<[string, () => Buffer]>([
  ['disk.qcow2.gz', () => gzipSync(converted('qcow2'))],
  ['disk.raw.xz', () => packed('xz', disk)],
  ['disk.vmdk.zst', () => packed('zstd', converted('vmdk'))],
  ['dynamic.vhd', () => converted('vpc', '-o', 'force_size=on')],
  ['fixed.vhd', () => converted('vpc', '-o', 'force_size=on,subformat=fixed')],
])('reads %s, from a URL and from a file', async (name, make) => {
  const [content, file] = [make(), join(testFolder(), name)];
  expect((await fetched(`${await webServer({ [name]: content })}/${name}`)).equals(disk)).toBe(
    true,
  );
  writeFileSync(file, content);
  const plan = await planImport({ name: 'vm', memoryBytes: MiB, disks: [{ from: { file } }] });
  await plan.scratch?.remove();
  expect(plan.body.disks).toEqual([{ sizeBytes: MiB }]);
});

/** Cuts its first reply off. `offsets` gets where each request has asked to begin. */
function cutOnce(offsets: number[], hasRanges: boolean, etag = () => '"1"'): RequestListener {
  return ({ headers }, response) => {
    const asked = Number(/\d+/.exec(headers.range ?? '')?.[0] ?? 0);
    const from = hasRanges ? asked : 0;
    const range = from > 0 && { 'content-range': `bytes ${from}-${MiB - 1}/${MiB}` };
    response.writeHead(range ? 206 : 200, { ...range, etag: etag(), 'content-length': MiB - from });
    if (offsets.push(asked) > 1) response.end(disk.subarray(from));
    else response.write(disk.subarray(0, MiB - 1000), () => response.socket?.end());
  };
}

it.each([true, false])('resumes after a cut (the server has ranges: %s)', async (hasRanges) => {
  const offsets: number[] = [];
  const url = await webServer({
    'disk.img': (_, response) => response.writeHead(302, { location: 'mirror' }).end(),
    mirror: cutOnce(offsets, hasRanges),
  });
  expect((await fetched(`${url}/disk.img`)).equals(disk)).toBe(true);
  expect(offsets[1]).toBeGreaterThan(0);
});

it('takes a checksum, or finds it in a list', async () => {
  const url = await webServer({
    'disk.img': disk,
    gnu: `${'0'.repeat(128)}  old-disk.img\n${sha(512)} *disk.img\n`,
    bsd: `Hash: SHA256\n\n# disk.img: 1 bytes\nSHA256 (disk.img) = ${sha(256)}\n`,
    other: `${sha(256)}  other.img\n`,
  });
  const verified = (checksum: string) => fetched(`${url}/disk.img`, { checksum });
  for (const checksum of [`sha256:${sha(256)}`, `${url}/gnu`, `${url}/bsd`])
    await verified(checksum);
  await expect(verified('0'.repeat(64))).rejects.toThrow('has the wrong checksum');
  await expect(verified(`${url}/other`)).rejects.toThrow(
    'no SHA-256 or SHA-512 checksum for disk.img',
  );
});

function differencingVhd(): Buffer {
  const vhd = converted('vpc');
  vhd.writeUInt32BE(4, vhd.length - 512 + 60);
  return vhd;
}

it.each<[string, () => string | Buffer | RequestListener]>([
  ['is an HTML page', () => '\n<!DOCTYPE html><title>Log in</title>'.padEnd(512)],
  ['the file is empty', () => ''],
  ['answered 403 Forbidden', () => (_, response) => response.writeHead(403).end()],
  [
    'redirects more than',
    () => (_, response) => response.writeHead(302, { location: 'a.img' }).end(),
  ],
  [
    'has changed during the download',
    () => cutOnce([], true, () => `"${randomBytes(8).toString('hex')}"`),
  ],
  ['a.img exceeds the limit of 8', () => Buffer.alloc(9 * MiB)],
  ['The content of', () => gzipSync(Buffer.alloc(9 * MiB))],
  ['cannot be unpacked', () => packed('xz', disk).subarray(0, -100)],
  ['from the backing file', () => converted('qcow2', '-B', 'in', '-F', 'raw')],
  ['it has no footer', () => converted('vpc').subarray(0, -1024)],
  ['is a differencing VHD', differencingVhd],
])('fails with "%s"', async (text, make) => {
  const url = `${await webServer({ 'a.img': make() })}/a.img`;
  const failed = fetched(`${url.replace('//', '//user:secret@')}?key=secret`);
  await expect(failed).rejects.toThrow(text);
  await expect(failed).rejects.toThrow(url);
  await expect(failed).rejects.not.toThrow('secret');
});

it('is cancelled while the server is silent', async () => {
  let onProgress = (): void => {};
  const cancelled = new Promise<HoldfastError>((resolve) => {
    onProgress = () => resolve(new HoldfastError('stopped', 'it was cancelled'));
  });
  const url = await webServer({ 'a.img': (_, response) => response.write('begin') });
  await expect(fetched(`${url}/a.img`, { cancelled, onProgress })).rejects.toThrow(
    'it was cancelled',
  );
});

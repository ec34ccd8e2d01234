// What the browser's import checks of the files that a user chooses.

import { createHash } from 'node:crypto';
import { expect, it } from 'vitest';
import { openNeeded, packageFiles } from '../../../web/src/pages/import/import-plan.ts';
import { assertManifest } from '../../../web/src/pages/import/manifest.ts';

const needed = { disk: 'disk0', label: 'vda', path: 'disk.img', format: 'raw', sizeBytes: null };
const fileOf = (name: string, start = '', bytes = 1024) => {
  const content = Buffer.alloc(bytes);
  content.write(start, 'latin1');
  return new File([content], name);
};

it('takes a file with the header of an image as raw only if its name says so', async () => {
  await expect(openNeeded(needed, fileOf('a.img', 'QFI\xfb'))).rejects.toThrow(
    'looks like a qcow2',
  );
  expect(await openNeeded(needed, fileOf('a.raw', 'QFI\xfb'))).toMatchObject({ format: 'raw' });
  expect(await openNeeded(needed, fileOf('a.img'))).toMatchObject({ format: 'raw' });
  const damaged = openNeeded({ ...needed, format: 'qcow2' }, fileOf('a.img'));
  await expect(damaged).rejects.toThrow('is no qcow2 image');
});

it("checks a package's file against its stated size and the manifest", async () => {
  const member = { ...needed, inPackage: true, fileBytes: 5 * 2 ** 20 };
  await expect(openNeeded(member, fileOf('disk.img'))).rejects.toThrow('the descriptor states');
  const good = fileOf('disk.img', 'data', member.fileBytes);
  const check = async (file: File, algorithm: string, name = 'disk.img') => {
    const hex = createHash(algorithm)
      .update(await good.bytes())
      .digest('hex');
    const manifest = new File([`${algorithm.toUpperCase()}(${name})= ${hex}\r\n`], 'a.mf');
    const image = await openNeeded(member, file);
    const files = new Map(packageFiles([member], () => image));
    return assertManifest(manifest, files, new AbortController().signal);
  };
  for (const algorithm of ['sha1', 'sha256', 'sha512']) await check(good, algorithm);
  const bad = fileOf('disk.img', 'date', member.fileBytes);
  await expect(check(bad, 'sha256')).rejects.toThrow('does not have the checksum');
  await expect(check(good, 'sha256', 'other.img')).rejects.toThrow('has no checksum of disk.img');
});

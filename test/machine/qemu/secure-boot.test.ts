// Adds certificates to the installed OVMF's template. test/suites/package/deb-releases.test.ts boots the result, and reads it
// with another program.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { rootCertificates } from 'node:tls';
import { expect, test } from 'vitest';
import { ovmfFiles } from '../../../src/qemu/firmware/ovmf.ts';
import { secureBootTemplate } from '../../../src/qemu/firmware/secure-boot.ts';
import { addCertificate, hasCertificate } from '../../../src/qemu/firmware/variable-store.ts';
import { tempFolder } from './support.ts';

const template = (): Buffer => readFileSync(ovmfFiles['uefi-secure-boot'].template);

test('certificates join those of their database, if there is room', () => {
  const image = template();
  for (const name of ['first', 'second']) addCertificate(image, 'db', Buffer.from(name));
  expect(() => addCertificate(image, 'db', Buffer.alloc(300_000))).toThrow('no room');
  for (const name of ['first', 'second', 'Production PCA 2011']) {
    expect(hasCertificate(image, 'db', name)).toBe(true);
    expect(hasCertificate(image, 'KEK', name)).toBe(false);
  }
});

test('other certificates, other files and missing folders are ignored', async () => {
  const folder = tempFolder();
  writeFileSync(join(folder, 'WindowsUEFICA2023.pem'), rootCertificates[0] ?? '');
  writeFileSync(join(folder, 'README'), 'Windows UEFI CA 2023');
  const { image } = await secureBootTemplate([folder, join(folder, 'missing')]);
  expect(image.equals(template())).toBe(true);
});

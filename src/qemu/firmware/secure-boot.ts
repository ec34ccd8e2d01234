// The first variables of a VM with secure boot: OVMF's template, plus those of Microsoft's 2023 certificates that it
// lacks and this host has. Boot loaders that were signed after the certificates of 2011 expired need them.

import { X509Certificate } from 'node:crypto';
import { readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ovmfFiles } from './ovmf.ts';
import { addCertificate, type Database, hasCertificate } from './variable-store.ts';

export const certificateFolder = '/etc/holdfast/secure-boot';
/** Of the package python3-virt-firmware. */
const packagedFolder = '/usr/lib/python3/dist-packages/virt/firmware/certs';
const { template } = ovmfFiles['uefi-secure-boot'];

/** By their common names. */
const wanted: Readonly<Record<string, Database>> = {
  'Windows UEFI CA 2023': 'db',
  'Microsoft UEFI CA 2023': 'db',
  'Microsoft Corporation KEK 2K CA 2023': 'KEK',
};

/** In PEM or DER. Other files are skipped. */
async function certificatesIn(folder: string): Promise<X509Certificate[]> {
  const names = await readdir(folder, { recursive: true }).catch(() => []);
  const read = async (name: string) => [new X509Certificate(await readFile(join(folder, name)))];
  return (await Promise.all(names.map((name) => read(name).catch(() => [])))).flat();
}

export async function secureBootTemplate(
  folders: readonly string[] = [certificateFolder, packagedFolder],
): Promise<{ readonly image: Buffer; readonly missing: readonly string[] }> {
  const image = await readFile(template);
  const available = (await Promise.all(folders.map(certificatesIn))).flat();
  const missing: string[] = [];
  for (const [name, database] of Object.entries(wanted)) {
    if (hasCertificate(image, database, name)) continue;
    const found = available.find(({ subject }) => subject.split('\n').includes(`CN=${name}`));
    if (found === undefined) missing.push(name);
    else addCertificate(image, database, found.raw);
  }
  return { image, missing };
}

/** Falls back to OVMF's own template. Only a VM's first start reads it, so a full device must not fail a failover. */
export async function writeSecureBootTemplate(path: string): Promise<void> {
  try {
    await rm(path, { force: true });
    await writeFile(path, (await secureBootTemplate()).image, { flag: 'wx' });
  } catch {
    await rm(path, { force: true });
    await symlink(template, path);
  }
}

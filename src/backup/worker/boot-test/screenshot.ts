// The screenshot of a backup's last test. It lies beside the manifest, and is sealed like it. Both calls use base64.

import { Damage } from '../files.ts';
import { assertBackupExists } from '../manifest.ts';
import type { Repository } from '../repository.ts';

const name = 'screenshot';
const maxBytes = 17 * 2 ** 20;

export async function writeScreenshot(
  repository: Repository,
  id: string,
  png: string,
): Promise<null> {
  await assertBackupExists(repository, id);
  const sealed = repository.codec.seal(`${id}/${name}`, Buffer.from(png, 'base64'));
  await repository.store.writeAttachment(id, name, sealed);
  return null;
}

export async function readScreenshot(repository: Repository, id: string): Promise<string | null> {
  const { store, codec } = repository;
  const file = `backups/${id}/${name}`;
  await assertBackupExists(repository, id);
  if (!(await store.hasNote(file))) return null;
  const png = codec.unseal(`${id}/${name}`, await store.readWhole(file, maxBytes), maxBytes);
  if (png === null) throw new Damage(file, 'is corrupt');
  return png.toString('base64');
}

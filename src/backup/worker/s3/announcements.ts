// Backups and prunes exclude each other as in Dekker's algorithm: each announces the packs that it wants, and only then
// reads what the other side has announced. So at least one sees the other, and gives way
// (docs/internals/protocols/backup-bucket.md).

import { createHash } from 'node:crypto';
import type { Bucket, StoredObject } from './bucket.ts';

const maxBytes = 2 ** 27;
export const familyDigits = 12;

/** The names of the packs that a backup creates begin with this, so it need not announce each. */
export function familyOf(backup: string): string {
  return createHash('sha256').update(backup).digest('hex').slice(0, familyDigits);
}

export async function announce(
  bucket: Bucket,
  file: string,
  packs: Iterable<string>,
): Promise<void> {
  await bucket.put(file, Buffer.from([...packs].join('\n')));
}

/** Empty if it was withdrawn. */
export async function announced(bucket: Bucket, { current }: StoredObject): Promise<string[]> {
  const data = current && (await bucket.get(current, 0, maxBytes));
  return data?.toString().match(/[0-9a-f]{24}/g) ?? [];
}

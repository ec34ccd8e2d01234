// A hold in a bucket is a claim like that of a writer, in `incoming/ID/readers/READER/`. It covers the backup's packs and
// files, but a prune deletes the manifest, so the hold has a copy of that (docs/internals/protocols/backup-bucket.md).

import type { HeldFiles } from '../store/store.ts';
import { announce } from './announcements.ts';
import type { Bucket, Version } from './bucket.ts';

const folderOf = (id: string, reader: string): string => `incoming/${id}/readers/${reader}/`;

export const isOfReader = (file: string): boolean => file.split('/')[2] === 'readers';

/** `load` gives null if the backup is gone. */
export async function placeHold(
  bucket: Bucket,
  { id, reader }: { readonly id: string; readonly reader: string },
  load: () => Promise<HeldFiles | null>,
): Promise<void> {
  const folder = folderOf(id, reader);
  if ((await bucket.find(`${folder}claim`))?.current)
    return void (await bucket.put(`${folder}alive`, Buffer.alloc(0)));
  const files = await load();
  if (files === null) return;
  await bucket.put(`${folder}manifest`, files.manifest);
  await announce(bucket, `${folder}claim`, files.packs);
}

export async function releaseHold(bucket: Bucket, id: string, reader: string): Promise<void> {
  const objects = [...(await bucket.list(folderOf(id, reader))).values()];
  await Promise.all(objects.map((object) => bucket.remove(object)));
}

/** The copies of the backup's manifest that its readers have made. */
export async function heldManifests(bucket: Bucket, id: string): Promise<Version[]> {
  return [...(await bucket.list(`incoming/${id}/readers/`)).values()].flatMap(
    ({ file, current }) => (file.endsWith('/manifest') && current ? current : []),
  );
}

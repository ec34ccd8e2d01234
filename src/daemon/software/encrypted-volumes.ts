// The encrypted volumes that this machine opens at boot, as crypttab(5) lists them.

import { access, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ifMissing } from '../../model/errors.ts';
import { succeeds } from '../../model/primitives/succeeds.ts';

interface Volume {
  readonly name: string;
  readonly drive: string;
  readonly options: readonly string[];
}

async function volumesOf(root: string): Promise<Volume[]> {
  const table = await readFile(join(root, 'etc/crypttab'), 'utf8').catch(
    (error: NodeJS.ErrnoException) => (error.code === 'EACCES' ? '' : ifMissing('')(error)),
  );
  return table.split('\n').flatMap((line) => {
    const [name = '', source, , listed = ''] = line.trim().split(/\s+/);
    const options = listed.split(',');
    if (source === undefined || name.startsWith('#') || options.includes('noauto')) return [];
    const [, tag, value] = /^((?:PART)?(?:UUID|LABEL))="?([^"]*)"?$/.exec(source) ?? [];
    const drive = tag === undefined ? source : `/dev/disk/by-${tag.toLowerCase()}/${value}`;
    return { name, drive, options };
  });
}

export async function unlocksByTpm(root = '/'): Promise<boolean> {
  const volumes = await volumesOf(root);
  return volumes.some(({ options }) => options.some((it) => it.startsWith('tpm2-device=')));
}

/** The names of those that are not open although their drives are there. */
export async function lockedVolumes(root = '/'): Promise<string[]> {
  const has = (path: string): Promise<boolean> => succeeds(access(join(root, path)));
  const locked: string[] = [];
  for (const { name, drive } of await volumesOf(root))
    if ((await has(drive)) && !(await has(`/dev/mapper/${name}`))) locked.push(name);
  return locked;
}

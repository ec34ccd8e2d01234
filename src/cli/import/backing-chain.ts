// Decides which backing files a disk may take data from. An image can name any file of this machine, and what it names
// ends up in the guest. So a backing file must lie beside the image that names it, be named by the VM's definition too,
// or lie in a folder that the user allows.

import { existsSync } from 'node:fs';
import { dirname, isAbsolute, resolve } from 'node:path';
import type { Mapper } from '../../import/mappings.ts';
import { backingOf } from '../../platform/images/inspect.ts';
import type { ImageFormat } from '../../platform/images/qemu-img.ts';
import { UsageError } from '../shell/failure.ts';

export interface ChainRules {
  /** The backing files that the definition names. */
  readonly stated: readonly string[];
  readonly folders: readonly string[];
  readonly mapper: Mapper;
}

/** Returns the backing files of an image, the nearest first. */
export async function backingChain(
  top: string,
  topFormat: ImageFormat,
  rules: ChainRules,
): Promise<string[]> {
  const chain = [top];
  for (let [path, format] = [top, topFormat]; ; ) {
    const backing = await backingOf(path, format);
    if (backing === null) return chain.slice(1);
    const next = allowedPath(path, backing.name, rules);
    if (chain.includes(next))
      throw new UsageError(`The backing files of ${top} form a loop at ${next}.`, '');
    chain.push(next);
    [path, format] = [next, backing.format];
  }
}

function allowedPath(image: string, name: string, { stated, folders, mapper }: ChainRules): string {
  const takes = `${image} takes data from the backing file ${JSON.stringify(name)}`;
  if (/^[^/]*:/.test(name)) {
    throw new UsageError(
      `${takes}, which is not a local file.`,
      'If you trust it, merge them first: `qemu-img convert -O qcow2 FILE NEW.qcow2`.',
    );
  }
  const place = isAbsolute(name) ? mapper.locate({ kind: 'path', path: resolve(name) }) : null;
  const path = place?.kind === 'file' ? resolve(place.path) : resolve(dirname(image), name);
  if (!existsSync(path)) {
    throw new UsageError(
      `${takes}, and there is no file ${path}.`,
      `If it has moved, add \`--map-disk ${dirname(resolve(dirname(image), name))}=FOLDER\`.`,
    );
  }
  const isAllowed =
    dirname(path) === dirname(image) ||
    stated.some((one) => resolve(one) === path) ||
    folders.some((folder) => path.startsWith(resolve(folder).replace(/\/?$/, '/')));
  if (isAllowed) return path;
  throw new UsageError(
    `${takes}, which is in another folder and not named by the definition.`,
    `If that file belongs to the VM, add \`--allow-backing ${dirname(path)}\`.`,
  );
}

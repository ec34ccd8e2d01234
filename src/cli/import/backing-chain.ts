// Decides which backing files a disk may take data from. An image can name any file of this machine, and what it names
// ends up in the guest. So a backing file must lie beside the image that names it, be named by the VM's definition too,
// or lie in a folder that the user allows. In a package, it must be a file of the package that the descriptor names.

import { existsSync } from 'node:fs';
import { basename, dirname, isAbsolute, resolve } from 'node:path';
import type { Mapper } from '../../import/mappings.ts';
import { backingOf } from '../../platform/images/inspect.ts';
import { type ImageFormat, imageFormats } from '../../platform/images/qemu-img.ts';
import type { NeededFile } from '../../schema/vm/conversion.ts';
import { UsageError } from '../shell/failure.ts';

export interface ChainRules {
  readonly needed: NeededFile;
  readonly folders: readonly string[];
  readonly mapper: Mapper;
  /** Checks a file that the definition names, and returns its path. */
  readonly take: (name: string) => Promise<string>;
}

/** The nearest first. */
interface Chain {
  readonly backingFiles?: string[];
  readonly backingFormats?: ImageFormat[];
}

export async function backingChain(
  top: string,
  topFormat: ImageFormat,
  rules: ChainRules,
): Promise<Chain> {
  const { needed } = rules;
  const stated = needed.backingFiles.map((one) => (needed.inPackage ? one : resolve(one)));
  const backingFiles: string[] = [];
  const backingFormats: ImageFormat[] = [];
  for (let [path, format] = [top, topFormat]; ;) {
    const backing = await backingOf(path, format);
    if (backing === null) return path === top ? {} : { backingFiles, backingFormats };
    const name = needed.inPackage
      ? allowedMember(path, backing.name, stated)
      : allowedPath(path, backing.name, rules);
    const next = await rules.take(name);
    if ([top, ...backingFiles].includes(next))
      throw new UsageError(`The backing files of ${top} form a loop at ${next}.`, '');
    // As in libvirt, the definition overrides the image's header.
    const wanted = needed.backingFormats[stated.indexOf(name)] ?? backing.format;
    const below = imageFormats.find((one) => one === wanted);
    if (below === undefined) {
      throw new UsageError(
        `Neither ${path} nor the definition gives the backing file ${JSON.stringify(backing.name)} a known format.`,
        `If you trust it, make a flat copy with \`qemu-img convert -O qcow2 FILE NEW.qcow2\`, and add \`--map-disk ${needed.label}=NEW.qcow2\`.`,
      );
    }
    backingFiles.push(next);
    backingFormats.push(below);
    [path, format] = [next, below];
  }
}

function allowedMember(image: string, name: string, stated: readonly string[]): string {
  const member = stated.find((one) => basename(one) === basename(name));
  if (member !== undefined) return member;
  throw new UsageError(
    `${image} takes data from the backing file ${JSON.stringify(name)}, which the descriptor does not name.`,
    'Export the VM with its snapshots collapsed.',
  );
}

function allowedPath(image: string, name: string, { needed, folders, mapper }: ChainRules): string {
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
    needed.backingFiles.some((one) => resolve(one) === path) ||
    folders.some((folder) => path.startsWith(resolve(folder).replace(/\/?$/, '/')));
  if (isAllowed) return path;
  throw new UsageError(
    `${takes}, which is in another folder and not named by the definition.`,
    `If that file belongs to the VM, add \`--allow-backing ${dirname(path)}\`.`,
  );
}

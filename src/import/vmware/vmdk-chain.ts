// Reads the descriptors of a VMDK and its parents. Each snapshot adds a layer, and a layer consists of extent files.
// No separate extent file is opened here, so this works while the VM runs.

import { vmdkProblem, vmdkSectorsOf } from '../../model/vm/image-signature.ts';
import { type Datastore, readExactly, SourceError, truncated } from '../datastore/datastore.ts';
import { decodeText } from './dictionary.ts';
import type { VmFolders } from './vm-folders.ts';

export const sectorBytes = 512;
const maxDescriptorBytes = 2 ** 20;
const maxLayers = 256;
const extentTypes = ['FLAT', 'VMFS', 'SPARSE', 'VMFSSPARSE', 'SESPARSE'] as const;

export interface Extent {
  readonly type: (typeof extentTypes)[number];
  readonly path: string;
  /** Where it begins on the disk. */
  readonly offset: number;
  readonly sizeBytes: number;
  /** Where the data of a flat extent begins in its file. */
  readonly fileOffset: number;
}

export interface Layer {
  readonly path: string;
  /** VMware changes it at the first write after it has opened the layer. */
  readonly contentId: number;
  readonly sizeBytes: number;
  readonly extents: readonly Extent[];
  /** It shows the guest physical sectors of 4096 bytes. */
  readonly hasLargeSectors?: true;
}

/** Returns the layers, the base first. */
export async function readChain(folders: VmFolders, top: string): Promise<Layer[]> {
  const layers: Layer[] = [];
  let wantedId: number | null = null;
  for (let path = top; ;) {
    const { text, isEmbedded } = await readDescriptor(folders.store, path);
    const value = (key: string): string | undefined =>
      new RegExp(`^[ \\t]*${key}[ \\t]*=[ \\t]*"?([^"\\r\\n]+)`, 'im').exec(text)?.[1];
    const idOf = (key: string): number => Number.parseInt(value(key) ?? 'ffffffff', 16);
    const problem = vmdkProblem(path, text);
    if (problem !== null) throw new SourceError(problem.text, problem.hint);
    if (wantedId !== null && wantedId !== idOf('CID')) {
      throw new SourceError(
        `${path} has changed since the snapshot ${layers[0]?.path} was taken`,
        'Their content ids differ. Check that the VM starts in VMware.',
      );
    }
    const extents = await readExtents(folders, path, text, isEmbedded);
    const sizeBytes = extents.reduce((sum, extent) => sum + extent.sizeBytes, 0);
    if (sizeBytes > (layers[0]?.sizeBytes ?? sizeBytes))
      throw new SourceError(`${path} is larger than its snapshot ${layers[0]?.path}`);
    const sectors = vmdkSectorsOf(text).physical === 4096 && ({ hasLargeSectors: true } as const);
    layers.unshift({ path, contentId: idOf('CID'), sizeBytes, extents, ...sectors });
    const parent = value('parentFileNameHint');
    wantedId = idOf('parentCID');
    if (parent === undefined && wantedId === 0xffffffff) return layers;
    if (parent === undefined)
      throw new SourceError(`${path} is a snapshot, but does not name its parent`);
    path = await folders.named(path, parent);
    if (layers.length === maxLayers || layers.some((layer) => layer.path === path))
      throw new SourceError(`The parents of ${top} form a loop, or are more than ${maxLayers}`);
  }
}

async function readDescriptor(
  store: Datastore,
  path: string,
): Promise<{ text: string; isEmbedded: boolean }> {
  const status = await store.status(path);
  if (status === null)
    throw new SourceError(
      `There is no file ${path}`,
      'If it has moved, say where it is with --map-disk.',
    );
  if (status.sizeBytes < 64) throw truncated(path);
  const head = await readExactly(store, path, 0, 64);
  const isEmbedded = head.toString('latin1', 0, 4) === 'KDMV';
  const bytesAt = (at: number): number => Number(head.readBigUInt64LE(at)) * sectorBytes;
  const [offset, length] = isEmbedded ? [bytesAt(28), bytesAt(36)] : [0, status.sizeBytes];
  if (length === 0 || length > maxDescriptorBytes) throw notDescriptor(path);
  const [text = ''] = decodeText(await readExactly(store, path, offset, length)).split('\0', 1);
  return { text, isEmbedded };
}

function notDescriptor(path: string): SourceError {
  return new SourceError(
    `${path} is not the descriptor of a VMDK`,
    'A disk from ESXi has two files, NAME.vmdk and NAME-flat.vmdk. Both are needed.',
  );
}

async function readExtents(
  folders: VmFolders,
  path: string,
  text: string,
  isEmbedded: boolean,
): Promise<Extent[]> {
  const lines = text
    .split(/[\r\n]/)
    .map((line) => line.trim())
    .filter((line) => !/^(#|$|[\w.-]+\s*=)/.test(line));
  if (lines.length === 0 || (isEmbedded && lines.length > 1)) throw notDescriptor(path);
  const extents: Extent[] = [];
  let offset = 0;
  for (const line of lines) {
    const [, sectors, stated, name, start = '0'] =
      /^(?:RW|RDONLY)\s+([1-9]\d{0,11})\s+(\w{1,20})(?:\s+"([^"]+)"(?:\s+(\d{1,12}))?)?$/.exec(
        line,
      ) ?? [];
    if (stated === undefined) throw notDescriptor(path);
    const type = extentTypes.find((one) => one === stated);
    if (type === undefined || name === undefined || name.includes('://')) {
      throw new SourceError(
        `${path} has an extent that is no file (${stated}), such as a raw device mapping or a vSAN or vVol object`,
        'Move the disk to a VMFS or NFS datastore, or export the VM as an OVA.',
      );
    }
    const sizeBytes = Number(sectors) * sectorBytes;
    // A monolithic file may have been renamed since its descriptor was written.
    const file = isEmbedded && type === 'SPARSE' ? path : await folders.named(path, name);
    extents.push({ type, path: file, offset, sizeBytes, fileOffset: Number(start) * sectorBytes });
    offset += sizeBytes;
  }
  return extents;
}

// Writes an OVA: a tar archive of the descriptor, one VMDK for each hard disk, and the manifest, in an order that DMTF DSP0243
// allows. Tar wants a file's size before its content, and that of a compressed disk is known only afterwards. So either each
// header is written later into its place, or each disk is compressed twice. Neither needs temporary space.

import { createHash } from 'node:crypto';
import { pack } from 'tar-stream';
import { HoldfastError } from '../../model/errors.ts';
import { hardDisks, isScratch, type VmSpec } from '../../model/vm/vm.ts';
import { descriptorOf } from './descriptor.ts';
import { type DiskContent, inSectors, sectorBytes, sectorsOf, streamVmdk } from './stream-vmdk.ts';

export interface OvaSource {
  readonly spec: VmSpec;
  /** By the name of a hard disk. A scratch disk needs none. */
  readonly disks: ReadonlyMap<string, DiskContent>;
  /** What the user should know about the exported disks, as sentences without a full stop. */
  readonly notes: readonly string[];
  /** Rejects unless all disk data that was read shows the VM at one instant. */
  verify?(): Promise<void>;
}

export type OvaPart =
  /** `done`: how much of the export is done, from 0 to 1. */
  | { readonly offset: number; readonly bytes: Uint8Array; readonly done: number }
  /** The last part. Without it, the file is incomplete. */
  | { readonly notes: readonly string[] };

/** With `isInOrder`, each part continues the one before. */
export async function* ovaParts(source: OvaSource, isInOrder: boolean): AsyncGenerator<OvaPart> {
  const { spec } = source;
  const { disks, notes } = disksOf(source);
  const totalBytes = (isInOrder ? 2 : 1) * disks.reduce((sum, one) => sum + one.sizeBytes, 0);
  const digests: string[] = [];
  let [end, earlierBytes] = [0, 0];
  function appended(bytes: Uint8Array, doneBytes = 0): OvaPart {
    end += bytes.length;
    return { offset: end - bytes.length, bytes, done: (earlierBytes + doneBytes) / totalBytes };
  }
  async function textFile(file: string, text: string): Promise<Buffer> {
    const bytes = Buffer.from(text);
    digests.push(`SHA256(${file})= ${createHash('sha256').update(bytes).digest('hex')}\n`);
    return inSectors(await tarHeader(file, bytes.length), bytes);
  }

  yield appended(await textFile(`${spec.name}.ovf`, descriptorOf(spec, disks)));
  for (const { file, content, sizeBytes } of disks) {
    let measuredBytes = 0;
    if (isInOrder) {
      for await (const { bytes, doneBytes } of streamVmdk(content, file)) {
        measuredBytes += bytes.length;
        yield appended(new Uint8Array(), doneBytes);
      }
      earlierBytes += sizeBytes;
    }
    const [headerOffset, hash] = [end, createHash('sha256')];
    yield appended(await tarHeader(file, measuredBytes));
    for await (const { bytes, doneBytes } of streamVmdk(content, file)) {
      hash.update(bytes);
      yield appended(bytes, doneBytes);
    }
    earlierBytes += sizeBytes;
    digests.push(`SHA256(${file})= ${hash.digest('hex')}\n`);
    const fileBytes = end - headerOffset - sectorBytes;
    const done = earlierBytes / totalBytes;
    if (!isInOrder) yield { offset: headerOffset, bytes: await tarHeader(file, fileBytes), done };
    else if (fileBytes !== measuredBytes)
      throw new HoldfastError('disk-error', `${file} has changed between two readings`);
  }
  await source.verify?.();
  yield appended(await textFile(`${spec.name}.mf`, digests.join('')));
  yield appended(Buffer.alloc(2 * sectorBytes));
  yield { notes };
}

/** From 8 GiB on, the size is in GNU tar's base 256. */
export async function tarHeader(name: string, size: number): Promise<Uint8Array> {
  const archive = pack();
  archive.entry({ name, size, mode: 0o600 }).on('error', () => undefined); // it gets no content
  for await (const header of archive) return header as Uint8Array;
  throw new HoldfastError('internal', `${name} has got no tar header`);
}

function disksOf({ spec, disks: contents, notes: own }: OvaSource) {
  const notes = [...own];
  const disks = hardDisks(spec.disks).flatMap((disk) => {
    const { name } = disk;
    const content = contents.get(name) ?? (isScratch(disk) ? emptyDisk(disk.sizeBytes) : null);
    if (content === null) {
      notes.push(`It has no ${name}, which is not in the backup`);
      return [];
    }
    const { sizeBytes } = content;
    const capacityBytes = sectorsOf(sizeBytes) * sectorBytes;
    return { name, file: `${spec.name}-${name}.vmdk`, content, sizeBytes, capacityBytes };
  });
  if (disks.length === 0)
    throw new HoldfastError('bad-request', `VM ${spec.name} has no hard disk to export`);
  if (spec.tpm) notes.push("It has no TPM, so have the recovery keys of the guest's disks ready");
  if (spec.firmware === 'uefi') notes.push('It has no UEFI variables, such as boot entries');
  return { disks, notes };
}

function emptyDisk(sizeBytes: number): DiskContent {
  return {
    sizeBytes,
    read: async (_offset, length) => new Uint8Array(length),
    zeroBytes: async (_offset, length) => length,
  };
}

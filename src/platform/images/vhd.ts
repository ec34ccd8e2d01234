// Reads the footer of a VHD. `qemu-img` takes a fixed VHD for a raw disk, reads a differencing one without its parent, and
// cuts some to the size of their geometry. The format is in Microsoft's Virtual Hard Disk Image Format Specification.

import { open } from 'node:fs/promises';
import { withFile } from '../../model/primitives/with-file.ts';
import { hasMagic } from '../../model/vm/image-signature.ts';

const footerBytes = 512;
const types: Readonly<Record<number, VhdFooter['type']>> = { 2: 'fixed', 3: 'dynamic' };

export interface VhdFooter {
  readonly type: 'fixed' | 'dynamic' | 'differencing';
  readonly sizeBytes: number;
  /** Where it begins in the file. */
  readonly offset: number;
}

/** Null if the file has none. */
export function readVhdFooter(path: string): Promise<VhdFooter | null> {
  return withFile(open(path), async (file) => {
    const offset = (await file.stat()).size - footerBytes;
    if (offset < 0) return null;
    const { buffer } = await file.read(Buffer.alloc(footerBytes), 0, footerBytes, offset);
    if (!hasMagic(buffer, 0, 'conectix')) return null;
    const type = types[buffer.readUInt32BE(60)] ?? 'differencing';
    return { type, sizeBytes: Number(buffer.readBigUInt64BE(48)), offset };
  });
}

// A write-intent bitmap of format 1 on its own.

import type { DiskFile } from '../../src/ports/disk.ts';
import { BitmapFormat } from '../../src/storage/component/intent/bitmap-format.ts';
import { WriteIntent } from '../../src/storage/component/intent/write-intent.ts';
import type { ComponentMeta } from '../../src/storage/component/meta.ts';

export function plainIntent(
  file: DiskFile,
  bits: Uint8Array<ArrayBuffer>,
  defer?: (then: () => void) => void,
) {
  const sequences = Array.from({ length: Math.ceil(bits.length / 4096) }, () => 0);
  const stored = { bits, sequences, isDamaged: false };
  return new WriteIntent(file, new BitmapFormat({} as ComponentMeta), stored, defer);
}

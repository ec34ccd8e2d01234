// Recognises UEFI variables and TPM state from another hypervisor by the first sector of their image.

import { efivarsBytes, tpmStateBytes } from './firmware.ts';
import { hasMagic } from './image-signature.ts';

const viewOf = (head: Uint8Array) => new DataView(head.buffer, head.byteOffset, head.length);

/** The size of OVMF's variables, which a volume may exceed; null if the image does not hold them. */
export function efivarsSize(head: Uint8Array, imageBytes: number): number | null {
  // The header of a firmware volume, as in the UEFI PI specification.
  const size = hasMagic(head, 40, '_FVH') ? viewOf(head).getUint32(32, true) : 0;
  return Object.values<number>(efivarsBytes).includes(size) && imageBytes >= size ? size : null;
}

/** `own`: an export of the object `tpm`, or an unused volume. `swtpm`: its `tpm2-00.permall`, or its single-file format. */
export function tpmStateKind(
  head: Uint8Array,
  imageBytes: number,
): 'own' | 'swtpm' | 'encrypted' | null {
  const isUnused = imageBytes === tpmStateBytes && head.every((byte) => byte === 0);
  if (isUnused || hasMagic(head, 0, 'HFTPM001')) return 'own';
  const view = viewOf(head);
  // The first entry of the single-file format gives the offset of the permanent state.
  const at = hasMagic(head, 0, 'nilmptws') ? view.getUint32(12, true) : 0;
  if (at + 10 > head.length || head[at] !== 2 || view.getUint16(at + 2) !== 10) return null;
  if (view.getUint16(at + 4) !== 0) return 'encrypted';
  return view.getUint32(at + 6) <= imageBytes ? 'swtpm' : null;
}

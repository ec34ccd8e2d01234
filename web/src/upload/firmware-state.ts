// Examines UEFI variables and TPM state from another hypervisor, by the same rules as `holdfast vm import`.

import { type Image, openImage, rawImage } from './image.ts';

/** Of the 4 MiB and the 2 MiB build of OVMF. */
const efivarsSizes = [540_672, 131_072];
const tpmStateBytes = 4 * 2 ** 20;
const sectorBytes = 512;

const textAt = (bytes: Uint8Array, start: number, end: number) =>
  String.fromCharCode(...bytes.subarray(start, end));

async function open(file: File): Promise<{ image: Image; head: Uint8Array }> {
  const magic = new Uint8Array(await file.slice(0, 4).arrayBuffer());
  const image = textAt(magic, 0, 4) === 'QFI\xfb' ? await openImage(file) : rawImage(file);
  const first = await image.parts().next();
  const head = new Uint8Array(sectorBytes);
  if (!first.done && first.value.offset === 0) head.set(first.value.bytes.subarray(0, sectorBytes));
  return { image, head };
}

/** The start of an image, in whole sectors. A volume may be larger than the state in it. */
function cut(image: Image, sizeBytes: number): Image {
  return {
    format: image.format,
    sizeBytes,
    async *parts() {
      for await (const { offset, bytes } of image.parts()) {
        if (offset >= sizeBytes) return;
        const kept = bytes.subarray(0, sizeBytes - offset);
        const padded = new Uint8Array(Math.ceil(kept.length / sectorBytes) * sectorBytes);
        padded.set(kept);
        yield { offset, bytes: padded };
      }
    },
  };
}

export async function openEfivars(file: File): Promise<Image> {
  const { image, head } = await open(file);
  // The header of a firmware volume, as in the UEFI PI specification.
  const size = textAt(head, 40, 44) === '_FVH' ? new DataView(head.buffer).getUint32(32, true) : 0;
  if (efivarsSizes.includes(size) && image.sizeBytes >= size) return cut(image, size);
  throw new Error(
    `${file.name} does not hold the UEFI variables of OVMF. Choose libvirt's nvram file or Proxmox's efidisk0.`,
  );
}

export async function openTpmState(file: File): Promise<Image> {
  const { image, head } = await open(file);
  const view = new DataView(head.buffer);
  const magic = textAt(head, 0, 8);
  const isUnused = image.sizeBytes === tpmStateBytes && head.every((byte) => byte === 0);
  // The first entry of swtpm's single-file format gives the offset of the permanent state.
  const at = magic === 'nilmptws' ? view.getUint32(12, true) : 0;
  const isBlob = at + 10 <= head.length && head[at] === 2 && view.getUint16(at + 2) === 10;
  if (isBlob && view.getUint16(at + 4) !== 0)
    throw new Error(`${file.name} is encrypted. Only unencrypted state can be imported.`);
  if (magic === 'HFTPM001' || isUnused || (isBlob && view.getUint32(at + 6) <= image.sizeBytes))
    return cut(image, Math.min(image.sizeBytes, tpmStateBytes));
  throw new Error(
    `${file.name} does not hold the state of a TPM. Choose swtpm's tpm2-00.permall or Proxmox's tpmstate0.`,
  );
}

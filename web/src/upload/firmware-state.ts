// Examines UEFI variables and TPM state from another hypervisor, by the same rules as `holdfast vm import`.

import { tpmStateBytes } from '../../../src/model/vm/firmware.ts';
import { efivarsSize, tpmStateKind } from '../../../src/model/vm/firmware-signature.ts';
import { imageOf } from '../../../src/model/vm/image-signature.ts';
import { bytesOf, type Image, openImage, rawImage } from './image.ts';

const sectorBytes = 512;

async function open(file: File): Promise<{ image: Image; head: Uint8Array }> {
  const magic = new Uint8Array(await file.slice(0, 4).arrayBuffer());
  const image = imageOf(magic) === 'qcow2' ? await openImage(file) : rawImage(file);
  const first = await image.parts().next();
  const head = new Uint8Array(sectorBytes);
  if (!first.done && first.value.offset === 0)
    head.set((await bytesOf(first.value.bytes)).subarray(0, sectorBytes));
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
        const kept = (await bytesOf(bytes)).subarray(0, sizeBytes - offset);
        const padded = new Uint8Array(Math.ceil(kept.length / sectorBytes) * sectorBytes);
        padded.set(kept);
        yield { offset, bytes: padded };
      }
    },
  };
}

export async function openEfivars(file: File): Promise<Image> {
  const { image, head } = await open(file);
  const size = efivarsSize(head, image.sizeBytes);
  if (size !== null) return cut(image, size);
  throw new Error(
    `${file.name} does not hold the UEFI variables of OVMF. Choose libvirt's nvram file or Proxmox's efidisk0.`,
  );
}

export async function openTpmState(file: File): Promise<Image> {
  const { image, head } = await open(file);
  const kind = tpmStateKind(head, image.sizeBytes);
  if (kind === 'encrypted')
    throw new Error(`${file.name} is encrypted. Only unencrypted state can be imported.`);
  if (kind !== null) return cut(image, Math.min(image.sizeBytes, tpmStateBytes));
  throw new Error(
    `${file.name} does not hold the state of a TPM. Choose swtpm's tpm2-00.permall or Proxmox's tpmstate0.`,
  );
}

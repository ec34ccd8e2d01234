// From a converted definition and the user's choices to the request that creates the VM.

import { roundSize } from '../../../../src/model/quantities.ts';
import { rawReplacementProblem, volumeOffset } from '../../../../src/model/vm/image-signature.ts';
import type { ConversionReply } from '../../../../src/schema/vm/conversion.ts';
import type { VmRequestBody } from '../../../../src/schema/vm/vm-request.ts';
import { openEfivars, openTpmState } from '../../upload/firmware-state.ts';
import { bytesOf, type Image, openImage, openIso, rawImage } from '../../upload/image.ts';

export type NeededFile = ConversionReply['files'][number];

const [mebibyte, blockBytes] = [2 ** 20, 4096];
const maxDefinitionBytes = mebibyte;

export const isHardDisk = ({ disk }: NeededFile): boolean => disk.startsWith('disk');

export async function readDefinition(file: File): Promise<string> {
  if (/\.ova$/i.test(file.name))
    throw new Error('The browser cannot read an OVA. Use the command holdfast vm import.');
  if (file.size > maxDefinitionBytes)
    throw new Error(`${file.name} is no definition of a VM: it is larger than 1 MiB.`);
  return file.text();
}

/** Rejects, with a sentence for the user, if the file cannot be what the definition needs. */
export async function openNeeded(needed: NeededFile, file: File): Promise<Image> {
  const { fileBytes = file.size } = needed;
  if (isOfPackage(needed, file) && fileBytes !== file.size) {
    throw new Error(
      `${file.name} has ${file.size} bytes, and the descriptor states ${fileBytes}. Download or copy it again.`,
    );
  }
  return { ...(await openContent(needed, file)), file };
}

/** A file with another name replaces that of the package, as a converted disk does. */
const isOfPackage = ({ inPackage, path }: NeededFile, file: File): boolean =>
  inPackage && path?.split('/').at(-1) === file.name;

/** The chosen files that the manifest covers, by their names in the package. */
export function packageFiles(
  files: readonly NeededFile[],
  chosen: (label: string) => Image | null,
): [string, File][] {
  return files.flatMap((needed) => {
    const file = chosen(needed.label)?.file;
    return file && needed.path !== null && isOfPackage(needed, file) ? [[needed.path, file]] : [];
  });
}

async function openContent(needed: NeededFile, file: File): Promise<Image> {
  if (needed.disk === 'efivars') return openEfivars(file);
  if (needed.disk === 'tpm') return openTpmState(file);
  if (!isHardDisk(needed)) return openIso(file);
  // A guest can write any header into its raw disk. A file that was converted says so in its name.
  const isRaw = needed.format === 'raw' && !/\.(qcow2|vmdk|vhdx?|vdi|gz)$/i.test(file.name);
  const head = await bytesOf(file.slice(0, volumeOffset));
  const problem = isRaw ? rawReplacementProblem(file.name, head) : null;
  if (problem !== null) throw new Error(`${problem.text}. ${problem.hint}`);
  const image = isRaw && file.size > 0 ? rawImage(file) : await openImage(file);
  // A raw disk has no signature, so a damaged image would pass for one.
  if (image.format !== 'qcow2' && needed.format === 'qcow2' && !/\.raw$/i.test(file.name))
    throw new Error(`${file.name} is no qcow2 image. If it is raw, let its name end in .raw.`);
  // A package's disk must not exceed its stated capacity. A volume may be rounded up, but one that is smaller was cut.
  const stated = needed.sizeBytes ?? image.sizeBytes;
  if ((needed.inPackage ? image.sizeBytes - stated : stated - image.sizeBytes) < mebibyte)
    return image;
  throw new Error(
    `${file.name} holds a disk of ${roundSize(image.sizeBytes)}, and the definition states ${roundSize(stated)}. Check that it is complete and belongs to this VM.`,
  );
}

/** Each is named by its label in the definition, which stays when another card is left out. */
export function bridgedCards({ vm, networks }: ConversionReply) {
  return networks.flatMap(({ label }, index) => {
    const nic = vm.nics?.[index];
    return nic?.bridge === undefined ? [] : { ...nic, name: label };
  });
}

/** Gives cards an IP filter with these addresses. They are keyed by the labels of the definition. */
export function withAddresses(
  conversion: ConversionReply,
  byLabel: Readonly<Record<string, string[]>>,
): ConversionReply {
  const { vm, networks } = conversion;
  const nics = vm.nics?.map((nic, index) => {
    const addresses = byLabel[networks[index]?.label ?? ''];
    return addresses === undefined ? nic : { ...nic, filter: 'ip' as const, addresses };
  });
  return { ...conversion, vm: { ...vm, ...(nics && { nics }) } };
}

/** `chosen` is by the labels of the definition, and the returned images by the names of the new disks. */
export function planImport(
  { vm, files }: ConversionReply,
  chosen: (label: string) => Image | null,
  { storage, policy }: { readonly storage: string; readonly policy: string },
): { body: VmRequestBody; images: Map<string, Image> } {
  const images = new Map<string, Image>();
  for (const { disk, label } of files) {
    const image = chosen(label);
    if (image === null) throw new Error(`Choose the file of ${label}, or leave it out.`);
    images.set(disk, image);
  }
  const disks = vm.disks.map((disk, index) => {
    const bytes = images.get(`disk${index}`)?.sizeBytes ?? disk.sizeBytes ?? 0;
    const capacity = files.find((one) => one.disk === `disk${index}` && one.inPackage)?.sizeBytes;
    const sizeBytes = Math.ceil(Math.max(bytes, capacity ?? 0, mebibyte) / blockBytes) * blockBytes;
    return { ...disk, sizeBytes, ...(storage === '' ? {} : { storage }) };
  });
  const sizes = ['cdrom', 'cdrom2', 'efivars'].flatMap((name) => {
    const image = images.get(name);
    return image === undefined ? [] : [[name, { sizeBytes: image.sizeBytes }] as const];
  });
  const body = { ...vm, disks, ...Object.fromEntries(sizes), ...(policy === '' ? {} : { policy }) };
  return { body, images };
}

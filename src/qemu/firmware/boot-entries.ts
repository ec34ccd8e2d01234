// Boot entries for a guest whose UEFI variables have stayed behind with its old hypervisor. An entry names only a file,
// which the firmware looks for on all disks: a short-form device path, in the terms of UEFI's boot manager.

import { readFile } from 'node:fs/promises';
import type { UefiBuild } from '../../model/vm/firmware.ts';
import { ovmfFiles } from './ovmf.ts';
import { secureBootTemplate } from './secure-boot.ts';
import { globalVariables, setGlobalVariable } from './variable-store.ts';

/** The firmware skips an entry whose file is missing. Secure boot needs shim. */
const loaders = ['shimx64.efi', 'shim.efi', 'grubx64.efi'];
const activeAttribute = Buffer.from([1, 0, 0, 0]);
const filePathNode = Buffer.from([4, 4]);
const endNode = Buffer.from([0x7f, 0xff, 4, 0]);
const nodeHeaderBytes = 4;

const uint16 = (value: number): Buffer => Buffer.from([value & 0xff, value >> 8]);
const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le');
const entryName = (number: number): string =>
  `Boot${number.toString(16).toUpperCase().padStart(4, '0')}`;

/** An EFI_LOAD_OPTION. */
function loadOption(description: string, file: string): Buffer {
  const name = utf16(`${file}\0`);
  const path = Buffer.concat([filePathNode, uint16(nodeHeaderBytes + name.length), name, endNode]);
  return Buffer.concat([activeAttribute, uint16(path.length), utf16(`${description}\0`), path]);
}

async function templateOf(build: UefiBuild): Promise<Buffer> {
  if (build === 'uefi-secure-boot') return (await secureBootTemplate()).image;
  return readFile(ovmfFiles[build].template);
}

/** Returns variables that first try the loaders in `EFI/folder`, or null if they have an entry for that folder already.
 * Rejects if they are damaged or full. */
export async function withBootEntries(
  variables: Uint8Array,
  build: UefiBuild,
  folder: string,
): Promise<Buffer | null> {
  const image = variables.some((byte) => byte !== 0)
    ? Buffer.from(variables)
    : await templateOf(build);
  const present = globalVariables(image);
  const place = `\\EFI\\${folder}\\`;
  if ([...present.values()].some((data) => data.includes(utf16(place)))) return null;
  const order: Buffer[] = [];
  let number = 0;
  for (const loader of loaders) {
    do number += 1;
    while (present.has(entryName(number)));
    setGlobalVariable(
      image,
      entryName(number),
      loadOption(`${folder} (${loader})`, place + loader),
    );
    order.push(uint16(number));
  }
  setGlobalVariable(
    image,
    'BootOrder',
    Buffer.concat([...order, present.get('BootOrder') ?? Buffer.alloc(0)]),
  );
  return image;
}

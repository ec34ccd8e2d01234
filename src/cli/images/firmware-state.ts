// Examines UEFI variables and TPM state from another hypervisor before they are imported. Both are copied as they are.

import { open, stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { tpmStateBytes } from '../../model/vm/firmware.ts';
import { efivarsSize, tpmStateKind } from '../../model/vm/firmware-signature.ts';
import { makeTemporaryFolder } from '../../platform/disk/temporary-folder.ts';
import { type Image, inspectDiskImage } from '../../platform/images/inspect.ts';
import { qemuImg } from '../../platform/images/qemu-img.ts';
import { UsageError } from '../shell/failure.ts';

const headBytes = 512;

/** `sizeBytes` is what the object needs: a volume may be larger than the variables in it. */
export async function inspectEfivars(file: string): Promise<Image> {
  const { image, head } = await inspect(file);
  const sizeBytes = efivarsSize(head, image.sizeBytes);
  if (sizeBytes !== null) return { ...image, sizeBytes, isCut: true };
  throw new UsageError(
    `${image.path} does not hold the UEFI variables of OVMF.`,
    "Name libvirt's nvram file or Proxmox's efidisk0.",
  );
}

/** Takes swtpm's directory, its file `tpm2-00.permall`, its single-file format, or an export of the object `tpm`. */
export async function inspectTpmState(file: string): Promise<Image> {
  const isDirectory = (await stat(file).catch(() => null))?.isDirectory() === true;
  const { image, head } = await inspect(isDirectory ? join(file, 'tpm2-00.permall') : file);
  const kind = tpmStateKind(head, await fileBytes(image));
  if (kind === 'own') return image;
  if (kind === 'encrypted') {
    throw new UsageError(`${image.path} is encrypted.`, 'Only unencrypted state can be imported.');
  }
  if (kind === 'swtpm') {
    return { ...image, sizeBytes: Math.min(image.sizeBytes, tpmStateBytes), isCut: true };
  }
  throw new UsageError(
    `${image.path} does not hold the state of a TPM.`,
    "Name swtpm's tpm2-00.permall or Proxmox's tpmstate0.",
  );
}

/** qemu-img rounds a raw file up to whole sectors. */
async function fileBytes({ path, format, sizeBytes }: Image): Promise<number> {
  const file = await stat(path);
  return format === 'raw' && file.isFile() ? file.size : sizeBytes;
}

async function inspect(file: string): Promise<{ image: Image; head: Buffer }> {
  const raw = await inspectDiskImage(resolve(file), 'raw');
  const head = await readHead(raw.path);
  if (head.toString('latin1', 0, 4) !== 'QFI\xfb') return { image: raw, head };
  const image = await inspectDiskImage(raw.path, 'qcow2');
  await using folder = await makeTemporaryFolder('holdfast-');
  const copy = join(folder.path, 'head');
  const operands = [`bs=${headBytes}`, 'count=1', `if=${image.path}`, `of=${copy}`];
  const { status, stderr } = await qemuImg(['dd', '-f', 'qcow2', ...operands], () => {});
  if (status !== 0) throw new UsageError(`${image.path} cannot be read: ${stderr}.`);
  return { image, head: await readHead(copy) };
}

async function readHead(path: string): Promise<Buffer> {
  const head = Buffer.alloc(headBytes);
  await using file = await open(path);
  await file.read(head, 0, headBytes, 0);
  return head;
}

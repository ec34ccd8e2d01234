// Checks of existing disks, which a user takes over from another product. What would harm them is looked for on this
// machine before anything is done, because nobody asks any more afterwards.

import { execFile } from 'node:child_process';
import { open } from 'node:fs/promises';
import type { VmRequestBody } from '../../api/schema/vm.ts';
import { HoldfastError } from '../../model/errors.ts';
import { formatOf } from '../../model/vm/path-disk.ts';
import { UsageError } from '../shell/failure.ts';

const qcow2 = 'QFI\u00fb';

/** The part of a qcow2 header that is read here (https://www.qemu.org/docs/master/interop/qcow2.html). */
const headerBytes = 80;

/**
 * Throws if no format was given and the default is not that of the content: a guest would find no system, or format the
 * disk. Also throws for a qcow2 image that names other files: QEMU would open them as root, and the guest could read or
 * write them.
 */
export async function assertFormats(disks: VmRequestBody['disks']): Promise<void> {
  for (const { path, format } of disks) {
    if (path === undefined || format === 'raw') continue;
    const header = await headerOf(path);
    if (header.toString('latin1', 0, 4) !== qcow2) continue;
    if ((format ?? formatOf(path)) !== 'qcow2') {
      throw new UsageError(
        `${path} is a qcow2 image by its content, and not by its name: say format=qcow2, or format=raw.`,
      );
    }
    if (!namesOtherFiles(header)) continue;
    throw new UsageError(
      `${path} takes data from another file, which \`qemu-img info\` names. ` +
        `Make it whole: \`qemu-img convert -O qcow2 ${path} NEW\`.`,
    );
  }
}

/** True for a backing file or an external data file (version 3 only). */
function namesOtherFiles(header: Buffer): boolean {
  const hasDataFile = header.readUInt32BE(4) >= 3 && (header.readUInt32BE(76) & 4) !== 0;
  return header.readBigUInt64BE(8) !== 0n || hasDataFile;
}

async function headerOf(path: string): Promise<Buffer> {
  const header = Buffer.alloc(headerBytes);
  const file = await open(path).catch(() => null); // it may be there on other hosts only
  if (file === null) return header;
  try {
    await file.read(header, 0, headerBytes, 0);
  } finally {
    await file.close();
  }
  return header;
}

/**
 * Throws `conflict` if another QEMU program uses one of the disks, such as the VM that it belonged to. That one would
 * go on writing, and Holdfast's own guests lock nothing (docs/decisions/0012-disks-on-shared-storage.md).
 */
export async function assertUnused(paths: readonly string[]): Promise<void> {
  for (const path of paths) {
    if (!(await isLocked(path))) continue;
    const text = `${path} is in use by another program, maybe by the VM that it was`;
    throw new HoldfastError('conflict', `${text}. End that, and see that nothing starts it again`);
  }
}

/** Opens the disk with `qemu-io`. That writes nothing, and does not lock out others that do the same. */
function isLocked(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const look = ['-f', 'raw', '-c', 'quit', path];
    execFile('qemu-io', look, { timeout: 5000 }, (_error, _out, said) =>
      resolve(said.includes('Is another process using')),
    );
  });
}

// Checks on existing disks that a user takes over from another product. They run on this machine before the request is
// sent, because the hosts do not repeat them.

import { execFile } from 'node:child_process';
import { open } from 'node:fs/promises';
import type { VmRequestBody } from '../../api/schema/vm-request.ts';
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
        `${path} contains a qcow2 image, but its name does not end in .qcow2.`,
        'Add `,format=qcow2` or `,format=raw`.',
      );
    }
    if (!namesOtherFiles(header)) continue;
    throw new UsageError(
      `${path} has a backing file or an external data file.`,
      `Flatten it: \`qemu-img convert -O qcow2 ${path} NEW\`.`,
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
  const file = await open(path).catch(() => null); // it may exist on other hosts only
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
 * keep writing, and Holdfast's own guests lock nothing (docs/internals/decisions/0012-disks-on-shared-storage.md).
 */
export async function assertUnused(paths: readonly string[]): Promise<void> {
  for (const path of paths) {
    if (!(await isLocked(path))) continue;
    const todo = 'Stop the VM that uses it, and make sure that nothing starts it again.';
    throw new HoldfastError('conflict', `${path} is in use by another program`, { todo });
  }
}

/** Opens the disk with `qemu-io`. That writes nothing, and does not lock out others that do the same. */
function isLocked(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const args = ['-f', 'raw', '-c', 'quit', path];
    execFile('qemu-io', args, { timeout: 5000 }, (_error, _stdout, stderr) =>
      resolve(stderr.includes('Is another process using')),
    );
  });
}

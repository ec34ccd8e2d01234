// Checks on existing disks that a user takes over from another product. They run on this machine before the request is
// sent. The host repeats only the check of the format.

import { constants } from 'node:fs';
import { open } from 'node:fs/promises';
import { HoldfastError } from '../../model/errors.ts';
import { formatProblem, signatureBytes } from '../../model/vm/image-signature.ts';
import { runTool, type ToolError } from '../../platform/tool.ts';
import type { VmRequestBody } from '../../schema/vm/vm-request.ts';
import { UsageError } from '../shell/failure.ts';

/**
 * Throws if the content has another format than the disk would be opened with: a guest would find no system, or format the
 * disk. Also throws for a qcow2 image that names other files: QEMU would open them as root, and the guest could read or
 * write them.
 */
export async function assertFormats(
  disks: readonly Omit<VmRequestBody['disks'][number], 'from'>[],
): Promise<void> {
  for (const { path, format } of disks) {
    if (path === undefined || format === 'raw') continue;
    const header = await headerOf(path);
    if (header === null) continue;
    const problem = formatProblem(path, format, header);
    if (problem !== null) throw new UsageError(`${problem.text}.`, problem.hint);
    if (!namesOtherFiles(header)) continue;
    throw new UsageError(
      `${path} has a backing file or an external data file.`,
      `Flatten it: \`qemu-img convert -O qcow2 ${path} NEW\`.`,
    );
  }
}

/** True for a qcow2 image with a backing file or an external data file (version 3 only):
 * https://www.qemu.org/docs/master/interop/qcow2.html. */
function namesOtherFiles(header: Buffer): boolean {
  if (header.toString('latin1', 0, 4) !== 'QFI\xfb') return false;
  const hasDataFile = header.readUInt32BE(4) >= 3 && (header.readUInt32BE(76) & 4) !== 0;
  return header.readBigUInt64BE(8) !== 0n || hasDataFile;
}

/** Null if it cannot be read: it may exist on other hosts only, or be readable only by the daemon. */
async function headerOf(path: string): Promise<Buffer | null> {
  const header = Buffer.alloc(signatureBytes);
  // Opening a FIFO would wait for its writer.
  await using file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK).catch(() => null);
  if (file === null) return null;
  try {
    await file.read(header, 0, signatureBytes, 0);
    return header;
  } catch {
    return null;
  }
}

/**
 * Throws `conflict` if another QEMU program uses one of the disks, such as the VM that it belonged to. That one would
 * keep writing, and Holdfast's own guests lock nothing (docs/internals/decisions/0012-disks-on-shared-storage.md).
 */
export async function assertUnused(paths: readonly string[]): Promise<void> {
  for (const path of paths) {
    if (!(await isLocked(path))) continue;
    const hint = 'Stop the VM that uses it, and make sure that nothing starts it again.';
    throw new HoldfastError('conflict', `${path} is in use by another program`, { hint });
  }
}

/** Opens the disk with `qemu-io`. That writes nothing, and does not lock out others that do the same. */
function isLocked(path: string): Promise<boolean> {
  return runTool('qemu-io', ['-f', 'raw', '-c', 'quit', path], { timeoutMs: 5000 }).then(
    () => false,
    ({ said }: ToolError) => said.includes('Is another process using'),
  );
}

// Thick provisioning. Allocates all space of a component by writing zeros: every file system allocates blocks for them,
// and none for a sparse file. A later write then cannot fail for lack of space where blocks are overwritten in place
// (ext4, XFS, Btrfs as it is used here). A copy-on-write file system (ZFS, or one with snapshots) gives no such
// guarantee.

import type { LocalDisk } from '../../ports/disk.ts';
import { syncFile, writeTo } from '../../ports/disk-calls.ts';

const pieceBytes = 4 * 1024 * 1024;
/** Bytes between two syncs, so that no sync on the device takes long, including those that others wait for. */
const syncEveryBytes = 16 * 1024 * 1024;

/** Allocates all of a file that exists and holds nothing but zeros. Calls `onPiece` often as long as it makes progress.
 * Rejects with DiskError `full`, or with what `onPiece` throws. */
export async function allocate(
  disk: LocalDisk,
  name: string,
  onPiece: () => void = () => {},
): Promise<void> {
  const file = await disk.open(name, { create: false });
  const { sizeBytes } = file;
  try {
    const zeros = new Uint8Array(Math.min(pieceBytes, sizeBytes));
    for (let offset = 0; offset < sizeBytes; offset += pieceBytes) {
      const piece = zeros.subarray(0, Math.min(pieceBytes, sizeBytes - offset));
      await writeTo(file, offset, piece);
      if ((offset + piece.length) % syncEveryBytes === 0) await syncFile(file);
      onPiece();
    }
    await syncFile(file);
  } finally {
    // What is durable stays durable, whatever the close says.
    await file.close().catch(() => undefined);
  }
}

// The lowest object of a disk for the recovery of a VM whose live restore had not ended. That object stands for the backup, so
// the backup is read in its place. The surviving replica serves only what the backup cannot.

import { type Gap, sourceSocketName } from '../../model/backup/live-restore.ts';
import { asHoldfastError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import { sum } from '../../model/primitives/totals.ts';
import type { RestoreSource } from '../../model/vm/snapshot.ts';
import { settlesWithin } from '../../ports/clock.ts';
import type { DiskReader } from '../../storage/api/export-copy.ts';
import type { BackupBase, UnrestoredDisk } from '../api.ts';
import { type RunnerContext, repositoriesOf } from '../context.ts';

const connectEveryMs = 100;
/** A share that hangs never reports an error. */
const connectTimeoutMs = 60_000;
/** A read that meets damage is repeated in pieces of this size. */
const pieceBytes = 64 * 1024;

/** `vm` is the new VM. */
export async function openBackupBase(
  context: RunnerContext,
  vm: VmId,
  { at, backup }: RestoreSource,
  { name, reader: replica, gaps }: UnrestoredDisk,
): Promise<BackupBase> {
  const { clock, nbd, socketPath } = context;
  const { sizeBytes } = replica;
  const socket = socketPath(vm, sourceSocketName(name));
  const loss: { bytes: number; cause: string | null } = { bytes: 0, cause: null };
  const disk = { name, sizeBytes, exportName: name, socketPath: socket };
  const job = repositoriesOf(context).serve(at, backup, [disk], (damage) => {
    loss.cause ??= `it is damaged at ${damage}`;
  });
  const ended = job.done.catch((error: unknown) => (loss.cause = asHoldfastError(error).message));
  let client: (DiskReader & { close(): void }) | null = null;
  for (const endMs = clock.now() + connectTimeoutMs; client === null && clock.now() < endMs;) {
    if (await settlesWithin(clock, connectEveryMs, ended)) break;
    client = await nbd.connect({ socket, exportName: name }).catch(() => null);
  }

  async function read(offset: number, length: number): Promise<Uint8Array> {
    const whole = await client?.read(offset, length).catch(() => undefined);
    if (whole !== undefined) return whole;
    const bytes = await replica.read(offset, length);
    for (let done = 0; done < length; done += pieceBytes) {
      const range = [offset + done, Math.min(pieceBytes, length - done)] as const;
      const piece = await client?.read(...range).catch(() => undefined);
      if (piece === undefined) loss.bytes += bytesIn(gaps, ...range);
      else bytes.set(piece, done);
    }
    return bytes;
  }

  async function zeroBytes(offset: number, length: number): Promise<number> {
    const [start = Infinity] = gaps.find(([, end]) => end > offset) ?? [];
    if (client === null) return replica.zeroBytes(offset, length);
    if (start > offset) return replica.zeroBytes(offset, Math.min(length, start - offset));
    return client.zeroBytes(offset, length).catch(() => 0);
  }

  return {
    reader: { sizeBytes, read, zeroBytes },
    loss: () => ({
      bytes: Math.min(client === null ? Infinity : loss.bytes, bytesIn(gaps, 0, sizeBytes)),
      cause: loss.cause ?? 'its repository does not answer',
    }),
    close() {
      client?.close();
      job.cancel();
    },
  };
}

function bytesIn(gaps: readonly Gap[], offset: number, length: number): number {
  const overlap = ([start, end]: Gap) => Math.min(end, offset + length) - Math.max(start, offset);
  return sum(gaps.map((gap) => Math.max(0, overlap(gap))));
}

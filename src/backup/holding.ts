// A reader's hold on backups: a lease in the repository, which keeps a prune from freeing their data. It is renewed while
// the reader works, and ends an hour after its last renewal (docs/internals/protocols/backup-repository.md).

import { createHash, randomBytes } from 'node:crypto';
import type { Pin } from '../ports/backup-repositories.ts';
import type { Hold } from './calls.ts';

const renewAfterMs = { success: 300_000, failure: 60_000 };

/** Begins the reader of a pin. */
const pinMark = 'ffffffff';

export function holdOfPin({ backup, vm }: Pin): Hold {
  const reader = pinMark + createHash('sha256').update(vm).digest('hex').slice(0, 16);
  return { reader, backups: [backup] };
}

/** Whether this file in `incoming/` belongs to a pin. */
export const isOfPin = (file: string): boolean =>
  file.split(/[./]/).some((part) => part.length === 24 && part.startsWith(pinMark));

export interface Holds {
  /** Places or renews it. */
  hold(hold: Hold): Promise<unknown>;
  release(hold: Hold): Promise<unknown>;
}

/** `work` also runs if no hold can be placed, as on a read-only share. */
export async function holding<Result>(
  holds: Holds,
  backups: readonly string[],
  work: () => Promise<Result>,
): Promise<Result> {
  if (backups.length === 0) return work();
  const hold = { reader: randomBytes(12).toString('hex'), backups };
  let timer: NodeJS.Timeout | undefined;
  async function renew(): Promise<void> {
    const outcome = await holds.hold(hold).then(
      () => 'success' as const,
      () => 'failure' as const,
    );
    timer = setTimeout(() => void (renewal = renew()), renewAfterMs[outcome]).unref();
  }
  let renewal = renew();
  await renewal;
  try {
    return await work();
  } finally {
    await renewal;
    clearTimeout(timer);
    await holds.release(hold).catch(() => undefined);
  }
}

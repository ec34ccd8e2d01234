// Backups that stop part of the way, and counts of what a call writes.

import { readFileSync } from 'node:fs';
import { expect, vi } from 'vitest';
import type { Request } from '../../../src/backup/calls.ts';
import { carryOut } from '../../../src/backup/worker/carry-out.ts';
import { Repository } from '../../../src/backup/worker/repository.ts';
import { EarlierAttempts } from '../../../src/backup/worker/resume/earlier-attempts.ts';
import type { RepositoryAccess, WrittenBackup } from '../../../src/model/backup/backup.ts';
import { HoldfastError } from '../../../src/model/errors.ts';
import { sum } from '../../../src/model/primitives/totals.ts';
import type { BackupSource } from '../../../src/ports/backup-repositories.ts';
import { patiently } from '../patience.ts';
import { cleanUp } from '../platform/fixture.ts';

export interface Stalled {
  /** Lets it go on to its end. */
  resume(): Promise<WrittenBackup>;
  /** Resolves when it has failed. */
  cancel(): Promise<void>;
}

/** Runs a call until this share of it is done. To all others it then looks as if its host had died. */
export async function stalledCall(request: Request, share: number): Promise<Stalled> {
  let [isReached, onStalled, release] = [false, () => {}, () => {}];
  const stalled = new Promise<void>((resolve) => (onStalled = resolve));
  const released = new Promise<void>((resolve) => (release = resolve));
  const control = new AbortController();
  const done = carryOut(request, {
    signal: control.signal,
    progress: (doneBytes, totalBytes) => void (isReached ||= doneBytes >= share * totalBytes),
    async step() {
      if (isReached) onStalled();
      if (isReached) await released;
      control.signal.throwIfAborted();
    },
    async confirm() {},
  }) as Promise<WrittenBackup>;
  await Promise.race([stalled, done]);
  function resume(): Promise<WrittenBackup> {
    release();
    return done;
  }
  async function cancel(): Promise<void> {
    control.abort(new HoldfastError('stopped', 'The operation was cancelled'));
    await resume().catch(() => undefined);
  }
  cleanUp(cancel);
  return { resume, cancel };
}

export const stalledAt = (at: RepositoryAccess, args: BackupSource, share: number) =>
  stalledCall({ name: 'write', at, args }, share);

/** Waits until the checkpoints of the VM `web` cover packs of this size. */
export async function untilReusable(at: RepositoryAccess, bytes: number): Promise<void> {
  const job = {
    signal: new AbortController().signal,
    async step() {},
    async confirm() {},
    progress() {},
  };
  const repository = await Repository.open(at, job);
  await vi
    .waitFor(async () => {
      const { packs } = await EarlierAttempts.find(repository, 'id-of-web', job);
      expect(sum([...packs.values()].map(({ sizeBytes }) => sizeBytes))).toBeGreaterThan(bytes);
    }, patiently)
    .finally(() => repository.close());
}

/** With the bytes that this process has written meanwhile, to any file or socket. */
export async function counting<Result extends object>(work: () => Promise<Result>) {
  const total = (): number =>
    Number(/wchar: (\d+)/.exec(readFileSync('/proc/self/io', 'utf8'))?.[1]);
  const before = total();
  return { ...(await work()), writtenBytes: total() - before };
}

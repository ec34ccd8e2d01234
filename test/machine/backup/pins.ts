// What pins and notes must do in every kind of repository.

import { expect } from 'vitest';
import type { RepositoryAccess } from '../../../src/model/backup/backup.ts';
import { call } from './fixture.ts';

const listed = async (at: RepositoryAccess, id: string) =>
  (await call(at, 'list', null)).backups.find((one) => one.id === id);

/** It ends by removing the backup. `whilePinned` runs after prunes have tried that. */
export async function checkPinsAndNotes(
  at: RepositoryAccess,
  backup: string,
  whilePinned: () => Promise<void>,
): Promise<void> {
  await call(at, 'annotate', { backup, pinned: true, note: 'first' });
  await call(at, 'annotate', { backup, note: 'Prüfung' });
  for (const name of ['withdraw', 'prune', 'pruneInterrupted'] as const)
    expect(await call(at, name, [backup])).toEqual({ freedBytes: 0, pinned: [backup] });
  await call(at, 'annotate', { backup, pinned: true });
  expect(await listed(at, backup)).toMatchObject({ pinned: true, note: 'Prüfung' });
  await whilePinned();
  await call(at, 'annotate', { backup, pinned: false, note: '' });
  expect(Object.keys((await listed(at, backup))!)).not.toEqual(expect.arrayContaining(['note']));
  await call(at, 'prune', [backup]);
  await expect(call(at, 'annotate', { backup, pinned: true })).rejects.toMatchObject({
    code: 'unknown-backup',
  });
}

/** Pins a new backup at each step of its prune in turn, until the pin is too late. */
export async function racePinWithPrune(
  at: RepositoryAccess,
  backUp: () => Promise<{ readonly id: string }>,
): Promise<void> {
  const outcomes = new Set<string>();
  for (let pinAt = 0; !outcomes.has('unknown-backup'); pinAt += 1) {
    const { id: backup } = await backUp();
    let [steps, outcome] = [0, 'not tried'];
    await call(at, 'prune', [backup], async () => {
      if (steps++ !== pinAt) return;
      outcome = await call(at, 'annotate', { backup, pinned: true }).then(
        () => 'pinned',
        ({ code }) => code,
      );
    });
    expect(outcome).not.toBe('not tried');
    if (outcome === 'pinned') expect((await call(at, 'verify', [backup])).backups).toBe(1);
    outcomes.add(outcome);
  }
  expect([...outcomes]).toEqual(['pinned', 'conflict', 'unknown-backup']);
}

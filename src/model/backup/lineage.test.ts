import { expect, it } from 'vitest';
import type { Backup } from './backup.ts';
import type { Handover } from './handover.ts';
import { inheritedBackups } from './inherited.ts';
import { inOrder, lineageOf, newestBackupOf } from './lineage.ts';

/** The first letter of the id is its VM, and `a` is the origin. */
function backup(id: string, createdAt: number, more: Partial<Backup> = {}): Backup {
  const names = { vm: id[0]!, origin: 'a', vmName: 'db', cluster: 'one' };
  return { id, createdAt, damaged: false, disks: [], ...names, ...more } as Backup;
}

function entry(number: number, vm: string, more: Partial<Handover> = {}): Handover {
  return { origin: 'a', number, vm, kind: 'forced', cluster: 'two', at: 0, backup: null, ...more };
}

const placed = (sequence: number, heldUnder?: Handover): Partial<Backup> => ({
  position: { handover: heldUnder?.number ?? 0, sequence },
  ...(heldUnder && { heldUnder }),
});

const lineOf = (all: Backup[], last: Handover | null): string =>
  lineageOf('a', all, last)
    .line.map(({ id }) => id)
    .join(' ');

it('walks back through several takeovers, without the log and against the dates', () => {
  const [a1, a2, a3] = [1, 2, 3].map((n) => backup(`a${n}`, 100 - n, placed(n))) as [
    Backup,
    Backup,
    Backup,
  ];
  const byB = entry(1000, 'b', { base: a1 });
  const [b1, b2] = [backup('b1', 50, placed(1, byB)), backup('b2', 40, placed(2, byB))];
  const all = [a1, a2, a3, b1, b2];
  expect(lineOf(all, null)).toBe('a1 b1 b2');
  expect(lineOf(all, entry(1001, 'c', { base: b1 }))).toBe('a1 b1');
  expect(lineOf(all, entry(2000, 'c', { base: a2 }))).toBe('a1 a2');
  expect(lineOf(all, entry(1000, '', { kind: 'damaged' }))).toBe('a1 b1 b2');
});

it('orders the backups and handovers of release 0.4.0', () => {
  const [a1, a2, b1] = [backup('a1', 10), backup('a2', 90), backup('b1', 5)];
  const forced = entry(1, 'b', { at: 4, backup: 'a1' });
  expect(lineOf([a1, a2, b1], forced)).toBe('a1 b1');
  expect(lineOf([a2], { ...forced, at: 20 })).toBe('');
  expect(
    lineOf([a1, a2, backup('b1', 50)], entry(3, 'b', { kind: 'released', at: 50, backup: 'b1' })),
  ).toBe('a1 b1');
});

it('goes on in the true order after one of the clusters was upgraded', () => {
  const promoted = entry(2, 'b', { kind: 'promoted', at: 20, backup: 'a1' });
  const [a1, b1, b2] = [backup('a1', 10), backup('b1', 900), backup('b2', 30, placed(7, promoted))];
  expect(lineOf([a1, b1, b2], promoted)).toBe('a1 b1 b2');
  expect(lineOf([backup('a1', 10, placed(5)), backup('a2', 15, placed(6)), b1], promoted)).toBe(
    'a1 b1',
  );
});

it('passes over a backup that only its date orders, if that is in the future', () => {
  const all = inOrder([backup('a1', 9e9), backup('a2', 20)], []);
  expect(newestBackupOf(all, 'DB', 30)).toMatchObject({
    backup: { id: 'a2' },
    problem: expect.stringContaining('a1 is dated in the future'),
  });
  const twin = backup('x1', 10, { origin: 'x' });
  expect(() => newestBackupOf([twin, ...all], 'db', 30)).toThrow('Several VMs');
});

it.each([true, false])('puts the backups of an older release between two of its own', (hasBase) => {
  const [a1, b1, b2] = [backup('a1', 10, placed(5)), backup('b1', 20), backup('b2', 30)];
  const back = entry(4, 'a', {
    kind: 'promoted',
    at: 40,
    backup: 'b2',
    ...(hasBase && { base: b2 }),
  });
  expect(lineOf([a1, b1, b2], back)).toBe('a1 b1 b2');
  expect(lineOf([a1, b1, b2, backup('a2', 50, placed(9, back))], null)).toBe('a1 b1 b2 a2');
});

it('lets a restored VM inherit only the line of copies that are gone, against the dates', () => {
  const [a1, a2, a3] = [1, 2, 3].map((n) => backup(`a${n}`, 100 - n, placed(n))) as [
    Backup,
    Backup,
    Backup,
  ];
  const byB = entry(1, 'b', { base: a2, isRestore: true });
  const [b1, b2] = [backup('b1', 50, placed(1, byB)), backup('b2', 40, placed(2, byB))];
  const c1 = backup('c1', 30, placed(1, entry(2, 'c', { base: b2, isRestore: true })));
  /** The first backup is the heir's. */
  const inherited = (all: Backup[], removed: string, lost = '') =>
    inheritedBackups(inOrder(all, []), all[0], {
      isRemoved: ({ vm }) => removed.includes(vm),
      isDeclaredLost: ({ vm }) => lost.includes(vm),
    })
      .map(({ id }) => id)
      .join(' ');
  expect(inherited([b1, a1, a2, a3, backup('a0', 1)], 'a')).toBe('a1 a2');
  expect(inherited([b1, { ...a1, disks: [{ name: 'disk1' }] }, a2], 'a'), 'only a1 has disk1').toBe(
    'a2',
  );
  expect(inherited([b1, a1, a2], '')).toBe('');
  expect(inherited([b1, a1, a2], '', 'a')).toBe('a1 a2');
  expect(inherited([b1, a1, a2, a3], '', 'a'), 'the original goes on').toBe('');
  const promoted = backup('b1', 50, placed(1, entry(1, 'b', { base: a2 })));
  expect(inherited([promoted, a1, a2], '', 'a'), 'it may be the standby').toBe('');
  expect(inherited([b2, a1, a2, c1], 'a'), 'the heir is superseded').toBe('');
  expect(inherited([c1, a2, b1, b2], 'ab')).toBe('a2 b1 b2');
  expect(inherited([c1, a2, a3, b1, b2], 'ab'), 'b2 keeps a3 abandoned').toBe('a2 b1');
});

import { expect, it } from 'vitest';
import type { BackupReply } from '../../../../src/schema/backup/backups.ts';
import { freeName, searchBackups } from './backup-groups.ts';

const backupOf = (vmName: string, vm: string, createdAt: number, more = {}) =>
  ({ id: `of-${vm}`, vm, vmName, cluster: 'lab', createdAt, ...more }) as BackupReply;

const now = Date.now();
const db = backupOf('db', '0123456789', now);
const web = backupOf('web', 'db45db6789', new Date(2020, 2, 19, 12).getTime());

it.each([
  ['db', [db]],
  ['db45db67', [web]],
  ['today', [db]],
  [new Date(now).toLocaleDateString('sv'), [db]],
  [new Date(now).toLocaleDateString(), [db]],
  [new Date(now).toLocaleDateString(undefined, { dateStyle: 'medium' }), [db]],
  ['2020-03', [web]],
  ['2020 9', []],
])('searches backups for %s', (query, found) => {
  expect(searchBackups([db, web], query)).toEqual(found);
});

it('offers a name that no VM has', () => {
  const vms = (...names: string[]) => names.map((name) => ({ name }));
  expect(freeName(db, vms('web'))).toBe('db');
  expect(freeName(db, vms('DB', 'db-restored'))).toBe('db-restored-2');
  expect(freeName({ ...db, currentName: 'shop' }, vms('shop'))).toBe('shop-restored');
});

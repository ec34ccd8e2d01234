// Decides which of a guest's disks at paths QEMU locks: at its start, and when it gets a further file.

import { HoldfastError } from '../model/errors.ts';
import { type PathDisk, unusableText } from '../model/vm/path-disk.ts';
import type { GuestAccess } from './guest-access.ts';
import type { DiskLock, DiskLocks, MachineLaunch } from './machine-launch.ts';
import { notResponding } from './path-kind.ts';
import { type LockTest, type LockTester, testLock } from './path-lock.ts';
import { guestFailed } from './run-files.ts';

const lockedByOther = 'another process has it locked, on this host or another';

export function lockedPath(host: string, vm: string, disk: PathDisk): HoldfastError {
  return new HoldfastError('path-unusable', unusableText(vm, disk, host, lockedByOther), {
    details: { kind: 'disk-locked' },
    hint: "Stop the other program that uses the disk. An NFS 4 server releases a failed host's lock when its lease ends, by default after 90 s.",
  });
}

/** After a test that has failed, QEMU takes the lock or says what is wrong. */
function lockOf({ state, fences }: LockTest): DiskLock | undefined {
  if (state === 'unsupported') return undefined;
  return fences ? 'fencing' : 'plain';
}

export function withLock(locks: DiskLocks, disk: string, lock: DiskLock | undefined): DiskLocks {
  const { [disk]: _, ...others } = locks;
  return lock === undefined ? others : { ...others, [disk]: lock };
}

/** Rejects with `path-unusable` if the guest could not get one of the locks. */
export async function locksAtStart(
  tester: LockTester & { readonly host: string },
  { name: vm, disks, locklessDisks = [], lockedBySource }: MachineLaunch,
): Promise<DiskLocks> {
  let locks: DiskLocks = {};
  for (const disk of disks) {
    if (!('path' in disk) || disk.unfenced || locklessDisks.includes(disk.name)) continue;
    let test = await testLock(tester, disk.path);
    if (lockedBySource === undefined && test.fences && test.state === 'free')
      test = await testLock(tester, disk.path, '--try-lock');
    if (test.state === 'unanswered')
      throw new HoldfastError('path-unusable', unusableText(vm, disk, tester.host, notResponding));
    if (test.state === 'held') {
      if (lockedBySource === undefined) throw lockedPath(tester.host, vm, disk);
      // The source runs in spite of this lock. The target would fail to get it after the commit point.
      if (!lockedBySource.includes(disk.name)) continue;
    }
    locks = withLock(locks, disk.name, lockOf(test));
  }
  return locks;
}

/** Calls `open`, which gives the running guest the file. The guest may write to the file once this has resolved. */
export async function openLocked(
  guest: GuestAccess,
  { path, unfenced }: Pick<PathDisk, 'path' | 'unfenced'>,
  open: (lock?: DiskLock) => Promise<unknown>,
): Promise<DiskLock | undefined> {
  if (unfenced || guest.record()?.diskLocks === undefined) return void (await open());
  let test = await testLock(guest, path);
  if (test.fences && test.state === 'free') test = await testLock(guest, path, '--try-lock');
  if (test.state === 'held') throw guestFailed(`${path}: ${lockedByOther}`);
  if (test.state === 'unanswered') throw guestFailed(`${path}: ${notResponding}`);
  const lock = lockOf(test);
  await open(lock);
  if (lock !== undefined && !(await guest.holdImages()) && lock === 'fencing')
    throw guestFailed(`${path}: the guard cannot hold its lock`);
  return lock;
}

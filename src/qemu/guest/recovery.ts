// When the daemon starts: adopts the guests that an earlier daemon left running, and ends those without a working guard.

import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { HoldfastError } from '../../model/errors.ts';
import { epoch, type VmId, vmId } from '../../model/ids.ts';
import { bootId } from '../../platform/linux/boot-id.ts';
import { settlesWithin } from '../../ports/clock.ts';
import type { Guest } from '../../ports/guests.ts';
import { killProcessesOf, vmsWithProcesses } from '../processes.ts';
import {
  examineLaunch,
  isPlainWord,
  type LaunchRecord,
  type RunFiles,
  removeRunFiles,
  runFiles,
  writeRecord,
} from '../run-files.ts';
import { GuardClient } from './guard-client.ts';
import type { GuestTable } from './guest-table.ts';

/** Time limits when the daemon starts: for a guard to answer, and for a guest that must go to end. All other guests
 * wait for this, because their leases are not renewed before it is over. */
const answersAtStartMs = 1500;
const endsAtStartMs = 300;

export async function recoverGuests(
  table: GuestTable,
  isStarting: (vm: VmId) => boolean,
): Promise<Guest[]> {
  const { runDir } = table.options;
  // Most folders only hold the logs of VMs that once ran here.
  const launched = (await readdir(runDir))
    .filter((name) => isPlainWord(name) && existsSync(runFiles(runDir, vmId(name)).launch))
    .map(vmId);
  const alive = await vmsWithProcesses(runDir);
  const guests = await Promise.all(
    [...new Set([...launched, ...alive])]
      .filter((vm) => !isStarting(vm) && !table.guests.has(vm))
      .map((vm) => recover(table, vm, alive.has(vm))),
  );
  return guests.filter((guest) => guest !== null);
}

async function recover(table: GuestTable, vm: VmId, hasProcesses: boolean): Promise<Guest | null> {
  const { log } = table.options;
  const files = runFiles(table.options.runDir, vm);
  const record = await repairedLaunch(table, files, hasProcesses);
  if (record?.migration === 'incoming') {
    // Its processors have never run, so no lock has to be kept until it has ended.
    log.info('killing a guest whose incoming migration or start was interrupted', { vm });
    const slowToEnd = await clearAway(table, vm, files, record, hasProcesses);
    // Nobody adopts it, so nobody else would remove its files and free its place.
    if (slowToEnd !== null) void table.undo(slowToEnd);
    return null;
  }
  let probe: GuardClient | null = null;
  try {
    probe = await table.connectGuard(files, answersAtStartMs);
    const { name, epoch: number } = await probe.status();
    // The guard itself says who its guest is; the launch record only adds what a guard does not know.
    const guest = table.create({ vm, name, epoch: epoch(number) }, files, record);
    guest.adopt();
    await guest.connectGuard();
    await guest.pauseIfInterrupted(endsAtStartMs);
    table.guests.set(vm, guest);
    return guest;
  } catch (error) {
    // A guard that does not respond cannot be trusted to fence, whatever the reason. Its guest must not keep running,
    // and the VM must not count as stopped until the guest is certainly gone.
    if (record !== null) {
      log.warn('killing a guest that has no working guard', { vm, error: String(error) });
    }
    return clearAway(table, vm, files, record, hasProcesses);
  } finally {
    probe?.close();
  }
}

/** The files of a guest that has ended may have been lost with the machine's power, and are removed anyway. */
async function repairedLaunch(
  { options }: GuestTable,
  files: RunFiles,
  hasProcesses: boolean,
): Promise<LaunchRecord | null> {
  const { record, damage, needsWrite } = await examineLaunch(files);
  if (!hasProcesses) return record;
  if (damage !== null) options.onDamage?.(damage);
  if (record !== null && needsWrite) await writeRecord(files, record).catch(() => {});
  return record;
}

/** Ends what is left of a guest that has no working guard. Returns null if nothing is left of it, else the guest,
 * which is still ending. */
async function clearAway(
  table: GuestTable,
  vm: VmId,
  files: RunFiles,
  record: LaunchRecord | null,
  hasProcesses: boolean,
): Promise<Guest | null> {
  const { clock, log } = table.options;
  const timeoutMs = record === null ? undefined : endsAtStartMs;
  const isOfEarlierBoot = record?.boot !== undefined && record.boot !== bootId();
  const ended = isOfEarlierBoot
    ? Promise.resolve(true)
    : killProcessesOf(files, clock, hasProcesses, timeoutMs);
  const problem = await ended.then((isOver) => (isOver ? null : 'they do not exit'), String);
  if (record === null) {
    if (problem === null) return null;
    // The launch record is lost, so nobody can tell which lock must be kept until these processes have ended.
    const text = `The processes of VM ${vm} have lost ${files.dir} and cannot be killed (${problem})`;
    throw new HoldfastError('guest-failed', `${text}; kill them, then start the daemon again`);
  }
  if (problem === null) {
    // Leftover files do no harm: the guest has ended, and whoever finds the files will notice that.
    const cleared = removeRunFiles(files).catch((error: unknown) => {
      const fields = { vm, error: String(error) };
      log.warn('cannot remove the run files of a stopped guest', fields);
    });
    if (!(await settlesWithin(clock, endsAtStartMs, cleared))) table.clearLate(vm, cleared);
    return null;
  }
  const guest = table.create({ vm, name: record.name, epoch: record.epoch }, files, record);
  table.guests.set(vm, guest);
  guest.killUntilGone();
  return guest;
}

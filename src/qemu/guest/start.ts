// The two steps of a start that the driver has admitted: the guest's run files, then its guard and its process.

import { existsSync } from 'node:fs';
import { aboutVm, HoldfastError } from '../../model/errors.ts';
import { pinningMs } from '../../model/passthrough/pinning.ts';
import { settlesWithin, type Timer } from '../../ports/clock.ts';
import type { GuestLaunch } from '../../ports/guests.ts';
import { firmwareGuardOptions } from '../devices/firmware.ts';
import { zoneEnvironment } from '../devices/machine-settings.ts';
import { rbdDisksOf, removeCephFiles, writeCephFiles } from '../devices/rbd.ts';
import type { GuestCommand } from '../guest-machine.ts';
import { hasNoListener } from '../line-socket.ts';
import { type MachineLaunch } from '../machine-launch.ts';
import { startedMachine } from '../migration/machine-state.ts';
import { tapsOf } from '../network/taps.ts';
import {
  passthroughGuardOptions,
  passthroughRefusal,
  refusedCards,
} from '../passthrough/guest-arguments.ts';
import { killProcessesOf, killTimeoutMs } from '../processes.ts';
import {
  deviceTimeout,
  guestFailed,
  type LaunchRecord,
  type RunFiles,
  removeRunFiles,
  tailOf,
  writeLaunch,
} from '../run-files.ts';
import { GuardClient, startGuard } from './guard-client.ts';
import { QemuGuest } from './guest.ts';
import type { GuestTable } from './guest-table.ts';
import { freeingMs } from './process.ts';
import { startError } from './start-error.ts';
import { startTimeoutMs } from './watchdog.ts';

const followLeaseMs = 50;

export function refusal(launch: GuestLaunch, reason: string): HoldfastError {
  return guestFailed(`VM ${launch.name} cannot be started: ${reason}`);
}

/** Removes what an earlier guest left behind, and writes the run files. Gives up if the run directory's device
 * hangs, because another host may be able to start the VM. */
export async function prepareFiles(
  table: GuestTable,
  launch: MachineLaunch,
  files: RunFiles,
  isJailed: boolean,
): Promise<LaunchRecord> {
  const { vm } = launch;
  if (table.clearing.has(vm)) throw deviceTimeout(launch.name, files);
  const prepared = clear(table, launch, files).then(() =>
    writeFiles(table, launch, files, isJailed),
  );
  if (await settlesWithin(table.options.clock, startTimeoutMs, prepared)) return prepared;
  table.clearLate(
    vm,
    prepared.then(() => removeRunFiles(files)),
  );
  throw deviceTimeout(launch.name, files);
}

async function writeFiles(
  table: GuestTable,
  launch: MachineLaunch,
  files: RunFiles,
  isJailed: boolean,
): Promise<LaunchRecord> {
  const machine = startedMachine(launch, table.machine.accelerator);
  const record = await writeLaunch(files, launch, tapsOf(launch, files), isJailed, machine);
  try {
    await table.machine.prepare?.(launch, files);
    await writeCephFiles(launch, files);
  } catch (error) {
    await removeRunFiles(files).catch(() => undefined);
    throw error;
  }
  return record;
}

/** Removes what an earlier guest of the VM left behind. Throws if that guest has not ended. */
async function clear(table: GuestTable, launch: GuestLaunch, files: RunFiles): Promise<void> {
  await table.guests.get(launch.vm)?.kill();
  // No folder means that no process is left: if an earlier daemon left one without a folder, this daemon ended it
  // when it started. Searching all processes again would take longer than everything else here.
  if (!existsSync(files.dir)) return;
  let guard: GuardClient;
  try {
    guard = await table.connectGuard(files);
  } catch (error) {
    if (!hasNoListener(error)) throw error;
    const timeoutMs = killTimeoutMs + freeingMs(launch.memoryBytes);
    if (!(await killProcessesOf(files, table.options.clock, true, timeoutMs))) {
      throw guestFailed(aboutVm(launch.name, 'processes of an earlier start do not exit'));
    }
    await removeRunFiles(files);
    return;
  }
  try {
    const { state } = await guard.status();
    if (state !== 'exited') throw guestFailed(`VM ${launch.name} is ${state} on this host already`);
    await guard.release();
  } finally {
    guard.close();
  }
}

function firstDeadline({ name, deadlineMs, leaseDeadline }: GuestLaunch): number {
  const current = leaseDeadline === undefined ? deadlineMs : leaseDeadline();
  if (current !== null) return current;
  throw new HoldfastError('inaccessible', aboutVm(name, 'its lease lapsed during the start'));
}

/** Passes renewals on until the runner has the guest, and does that itself. */
function followLease(table: GuestTable, { leaseDeadline }: GuestLaunch, guest: QemuGuest): Timer {
  let timer: Timer | null = null;
  const follow = (): void => {
    const deadlineMs = leaseDeadline?.() ?? null;
    if (deadlineMs !== null) guest.extend(deadlineMs);
    timer = table.options.clock.after(followLeaseMs, follow);
  };
  if (leaseDeadline !== undefined) follow();
  return { cancel: () => timer?.cancel() };
}

function noteRefusedCards({ passthrough }: GuestTable, launch: MachineLaunch, said: string): void {
  const why = passthroughRefusal(said);
  if (why === null) return;
  for (const { address } of refusedCards(launch, why)) passthrough.refused(address, why);
}

/** With synthetic flags, QEMU does not check any flag. So this refuses a guest that needs one which the host has lost,
 * for example through new microcode. */
async function checkForcedFlags(
  { options: { host } }: GuestTable,
  { name, syntheticCpuFlags = [] }: MachineLaunch,
  guest: QemuGuest,
): Promise<void> {
  if (syntheticCpuFlags.length === 0) return;
  const lacking = (await guest.lackingCpuFlags()).find((it) => !syntheticCpuFlags.includes(it));
  if (lacking === undefined) return;
  throw new HoldfastError('path-unusable', aboutVm(name, `${host} has no CPU flag ${lacking}`));
}

/** Without the guard's holder no restart can count on a lock, because a paused guest would never release it. */
async function holdLocks(
  { options: { log } }: GuestTable,
  launch: MachineLaunch,
  guest: QemuGuest,
): Promise<void> {
  if (Object.keys(launch.diskLocks ?? {}).length === 0) return;
  if (!guest.hasResponded) throw refusal(launch, 'it was paused before it had locked its disks');
  if (await guest.holdImages()) return;
  log.warn("the guard cannot hold the guest's disk images, so their locks do not fence", {
    vm: launch.name,
  });
  await guest.distrustLocks();
}

export async function launchGuest(
  table: GuestTable,
  launch: MachineLaunch,
  files: RunFiles,
  record: LaunchRecord,
  command: GuestCommand,
): Promise<QemuGuest> {
  const { clock } = table.options;
  const guest = table.create(launch, files, record);
  // They load while QEMU starts. Attaching the taps waits for them, and reports a failure.
  const newTaps = launch.incoming === undefined ? guest.taps.map(({ name }) => name) : [];
  guest.rules.enforce(newTaps).catch(() => undefined);
  let tooLong = null as HoldfastError | null;
  const limitMs = startTimeoutMs + pinningMs(launch.settings ?? {}, launch.memoryBytes);
  const following = followLease(table, launch, guest);
  const timer = clock.after(limitMs, () => {
    tooLong = guestFailed(aboutVm(launch.name, `QEMU did not respond within ${limitMs} ms`));
    void guest.kill().catch(() => {});
  });
  try {
    const cgroupOptions = await guest.cpu.prepare();
    await startGuard({
      guardPath: table.options.guardPath,
      socket: files.guardSocket,
      vm: launch.vm,
      name: launch.name,
      epoch: launch.epoch,
      deadlineMs: firstDeadline(launch),
      log: files.guestLog,
      cwd: files.dir,
      env: zoneEnvironment(launch, Date.now()),
      jailOptions: command.jailOptions,
      cgroupOptions,
      deviceOptions: passthroughGuardOptions(launch),
      firmwareOptions: firmwareGuardOptions(launch, files, record.jail !== undefined),
      command: [table.machine.program, ...command.argv],
    });
    const nowMs = clock.now();
    const status = await guest.connectGuard();
    if (nowMs >= status.nowMs + 1) {
      throw guestFailed(`this host's clock is ${nowMs - status.nowMs} ms ahead of the guard's`);
    }
    await guest.waitUntilUp();
    // The limit may end while the taps are attached. A guest that was killed reports no exit.
    if (tooLong !== null) throw tooLong;
    await checkForcedFlags(table, launch, guest);
    await holdLocks(table, launch, guest);
    if (rbdDisksOf(launch).length > 0) {
      // Its Ceph clients would connect later, and nobody would know that they have to be fenced.
      if (!guest.hasResponded)
        throw refusal(launch, 'it was paused before it had opened its images');
      removeCephFiles(files).catch(() => undefined);
    }
  } catch (error) {
    await table.undo(guest);
    const cause = tooLong ?? error;
    const said = await tailOf(files.guestLog, clock, record.logOffset).catch(() => '');
    noteRefusedCards(table, launch, said);
    throw startError({ host: table.options.host, launch, files, command }, said, cause);
  } finally {
    timer.cancel();
    following.cancel();
  }
  table.guests.set(launch.vm, guest);
  return guest;
}

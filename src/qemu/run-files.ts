// The files of one guest in the run directory. The sockets and `launch.json` live as long as the guest's guard. The two
// logs are kept, for diagnosis after the guest has exited.

import { existsSync } from 'node:fs';
import { mkdir, open, readFile, rename, rm, rmdir, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { mapValues } from 'es-toolkit/object';
import type { Track } from '../model/capture/tracks.ts';
import { aboutVm, HoldfastError, ifMissing, type Statement } from '../model/errors.ts';
import type { Epoch, VmId } from '../model/ids.ts';
import { KeyedMutex } from '../model/primitives/mutex.ts';
import {
  copyOf,
  judge,
  type Reading,
  seal,
  unseal,
  type Verdict,
} from '../model/primitives/seal.ts';
import { valueOr } from '../model/primitives/value-or.ts';
import { physicalBlockBytesOf } from '../model/vm/hardware.ts';
import { mergedRules, type PortRules } from '../model/vm/port-rules.ts';
import { bootId } from '../platform/linux/boot-id.ts';
import { outlastingShortage } from '../platform/linux/shortage.ts';
import { type Clock, inTime } from '../ports/clock.ts';
import type { GuestLaunch, ServedDisk } from '../ports/guests.ts';
import { writeSecureBootTemplate } from './firmware/secure-boot.ts';
import {
  type Assignment,
  type DiskLock,
  type DiskLocks,
  type MachineLaunch,
  presentSize,
  type StartedMachine,
  waitsAtStart,
} from './machine-launch.ts';
import { sizeOf, withReservedSpace } from './reserved-space.ts';

const fileNames = {
  guardSocket: 'guard.sock',
  qmpSocket: 'qmp.sock',
  heartbeatSocket: 'heartbeat.sock',
  /** Socket of the QEMU guest agent's port. */
  agentSocket: 'agent.sock',
  /** Sockets of the serial console, of the display, and of a second monitor that takes screenshots. */
  serialSocket: 'serial.sock',
  vncSocket: 'vnc.sock',
  screenSocket: 'screen.sock',
  /** For migrations: the daemon listens at the first on the source, and QEMU at the second on the target. */
  sendSocket: 'send.sock',
  receiveSocket: 'receive.sock',
  /** The TLS credentials of a migration, under the names that QEMU expects. */
  migrationKey: 'keys.psk',
  dhParameters: 'dh-params.pem',
  /** Output of the guest's serial console, from all its starts on this host. */
  serialLog: 'serial.log',
  /** Output of QEMU and the guard. */
  guestLog: 'guest.log',
  /** The cloud-init seed, and the folder from which it is made. */
  seedImage: 'seed.iso',
  seedFolder: 'seed',
  /** The ceph.conf and the key of each RBD image, until the guest has opened it. */
  cephFolder: 'ceph',
  /** What the guard fills blank UEFI variables with, for secure boot. */
  efivarsTemplate: 'efivars-template',
  /** swtpm's copy of its state. A jailed guest has it in `jail`. */
  tpmFolder: 'tpm',
  /** The only directory that a jailed guest can write. It sees it at `dir`. */
  jail: 'jail',
  /** The launch record, for a restarted daemon. */
  launch: 'launch.json',
  launchCopy: copyOf('launch.json'),
};

/** The guest's folder, and the path of each file in it. */
export type RunFiles = Readonly<typeof fileNames & { dir: string }>;

export function runFiles(runDir: string, vm: VmId): RunFiles {
  const dir = join(runDir, vm);
  return { dir, ...mapValues(fileNames, (name) => join(dir, name)) };
}

/** `sun_path` has 108 bytes, the last of which is zero (unix(7)). */
const maxSocketPathBytes = 107;

/** Why the path cannot be that of a Unix socket, or null. */
export function socketPathProblem(path: string): string | null {
  const bytes = Buffer.byteLength(path);
  if (bytes <= maxSocketPathBytes) return null;
  return `the socket path ${path} is ${bytes} bytes long; the limit is ${maxSocketPathBytes}`;
}

/** Whether the text can be a folder's name and a word of the guard's protocol, as a VM's id must be. */
export function isPlainWord(text: string): boolean {
  return /^[A-Za-z0-9][A-Za-z0-9._-]{0,127}$/.test(text);
}

/** The tap device of a bridged network card. */
export interface Tap {
  /** Name of the network card. */
  readonly nic: string;
  /** Name of the interface on the host. */
  readonly name: string;
  readonly bridge: string;
  readonly vlan?: number;
  /** The tagged VLANs of a trunk. */
  readonly vlans?: readonly string[];
  readonly mtu?: number;
}

/** What a restarted daemon must know of a guest that it has not started itself. */
export interface LaunchRecord {
  readonly vm: VmId;
  readonly name: string;
  readonly epoch: Epoch;
  readonly memoryBytes: number;
  /** Boot id of the machine when the guest was started. */
  readonly boot?: string;
  /** Names of the guest's disks, those attached since the start included, and one whose attaching may not have
   * finished. */
  readonly disks: readonly string[];
  /** Absent: it takes no locks, not on later disks either. */
  readonly diskLocks?: DiskLocks;
  /** For disks that are attached later; absent: 512. */
  readonly physicalBlockBytes?: number;
  readonly taps?: readonly Tap[];
  /** By the name of the card. It may name a card that the guest does not have yet. */
  readonly portRules?: Readonly<Record<string, PortRules>> | undefined;
  /** Its requests for PCI and USB devices, and what it has for them. Absent if an older release started the guest. */
  readonly passed?: readonly Assignment[];
  readonly homeNodes?: MachineLaunch['homeNodes'];
  /** `RunFiles.jail`; absent if the guest is not jailed. */
  readonly jail?: string;
  /** The state that the CD-ROM drive should have; absent if there is no drive. */
  readonly cdrom?: GuestLaunch['cdrom'];
  readonly cdrom2?: GuestLaunch['cdrom'];
  /** The limits that the disks should have. A disk whose limits were lifted stays, with none. */
  readonly diskLimits?: GuestLaunch['diskLimits'];
  /** The guest has reported a panic since its last reset, or has announced a crash dump. */
  readonly hasPanicked?: boolean;
  readonly isDumping?: boolean;
  /** Its read requests until then; absent if it has panicked in another QEMU. */
  readonly readsAtPanic?: number;
  /** The guest has let its watchdog device expire since its last reset. */
  readonly watchdogExpired?: boolean;
  /** It has expired after a stall by Holdfast, which was ignored. An expired device does not count again. */
  readonly isWatchdogOff?: boolean;
  /** The guest has just arrived from a host that had stalled it. */
  readonly wasStalled?: boolean;
  /** The guest has sent a heartbeat since its start or last reset; absent if not. */
  readonly heard?: boolean;
  /** The guest's agent has since closed its port. */
  readonly mute?: boolean;
  /** A user powered the guest off. */
  readonly off?: boolean;
  /** The guest shuts down to be started again. */
  readonly restarts?: boolean;
  /** QEMU has not responded yet. */
  readonly comesUp?: boolean;
  /** QEMU has announced its shutdown, with this reason. */
  readonly ends?: string;
  /** Absent if an older release started the guest. */
  readonly machine?: StartedMachine | undefined;
  /** `incoming`: the guest waits for a migration or for `begin`, and has never run. `stopped`: a migration may have
   * stopped its processors, or they may not have been started yet. */
  readonly migration?: 'incoming' | 'stopped' | undefined;
  /** The epoch of a guest that came by migration. Its guard only knows the source's. */
  readonly activatedEpoch?: Epoch;
  /** The disks that were added, or asked to leave, since the start. `isServed`: it was added at a socket. */
  readonly diskChanges?: Readonly<
    Record<string, { readonly isServed?: true; readonly isLeaving?: true }>
  >;
  /** The last block copy; `source` is the node that it copies. */
  readonly mirror?: {
    readonly disk: string;
    readonly id: string;
    readonly source: string;
    /** Null: the target is a file. Releases before 0.6.0 do not say. */
    readonly targetSocket?: string | null;
    readonly targetLock?: DiskLock | undefined;
    readonly isSettled: boolean;
  };
  /** The disks that had layers at the start. Releases before 0.8.0 do not say. */
  readonly layeredDisks?: readonly string[];
  /** There has been `layerWork` since the start. Release 0.8.0 reads it after a rollback. */
  readonly hasChangedLayers?: true;
  /** The work on layers that has not been settled. `prepared` has the new layer of each disk. */
  readonly layerWork?:
    | { readonly kind: 'hold'; readonly prepared: Readonly<Record<string, string>> }
    | {
        readonly kind: 'merge';
        readonly disk: string;
        readonly layer: string;
        readonly isTop: boolean;
      }
    | undefined;
  /** From the first step of a capture until its last: the node that each disk's device has without a filter. */
  readonly viewRoots?: Readonly<Record<string, string>> | undefined;
  /** The backups since which changes are tracked, oldest first. */
  readonly tracks?: readonly Track[];
  /** QEMU may have been told to stay when the guest powers itself off. */
  readonly lingers?: true;
  /** The guest agent was asked to freeze the file systems, and has not confirmed their thaw. */
  readonly mayBeFrozen?: boolean;
  /** Why the thaw is overdue. */
  readonly thawProblem?: string | undefined;
  /** The agent has not answered a freeze or a command. That explains its silence until this time, by the host's clock. */
  readonly agentBusyUntilMs?: number | undefined;
  /** Where in guest.log this start begins. */
  readonly logOffset: number;
}

/** By folder: the calls that make or remove it take turns. */
const turns = new KeyedMutex<string>();

/** Removes the folder with the logs, unless a guest has been launched meanwhile. Files of others stay. */
export function removeIdleFolder(files: RunFiles): Promise<void> {
  return turns.run(files.dir, async () => {
    if (existsSync(files.launch)) return;
    await removeRunFiles(files);
    for (const log of [files.guestLog, files.serialLog]) await rm(log, { force: true });
    await rmdir(files.dir).catch(() => {});
  });
}

/** Makes the folder and writes `launch.json`, whole or not at all. */
export const writeLaunch: typeof prepareFolder = (files, ...rest) =>
  turns.run(files.dir, () => prepareFolder(files, ...rest));

async function prepareFolder(
  files: RunFiles,
  launch: MachineLaunch,
  taps: readonly Tap[] = [],
  isJailed = false,
  machine?: StartedMachine,
): Promise<LaunchRecord> {
  const record: LaunchRecord = {
    vm: launch.vm,
    name: launch.name,
    epoch: launch.epoch,
    memoryBytes: presentSize(launch).memoryBytes,
    boot: bootId(),
    disks: launch.disks.map((disk) => disk.name),
    ...(launch.diskLocks && { diskLocks: launch.diskLocks }),
    ...(launch.layers && { layeredDisks: Object.keys(launch.layers) }),
    physicalBlockBytes: physicalBlockBytesOf(launch),
    taps,
    passed: launch.passed?.assignments ?? [],
    portRules: mergedRules(launch.portRules),
    ...(launch.homeNodes && { homeNodes: launch.homeNodes }),
    ...(isJailed ? { jail: files.jail } : {}),
    cdrom: launch.cdrom,
    cdrom2: launch.cdrom2,
    diskLimits: launch.diskLimits,
    machine,
    ...(waitsAtStart(launch) ? { migration: 'incoming' } : {}),
    logOffset: await sizeOf(files.guestLog),
    comesUp: true,
  };
  // Without `recursive`, because with it Node reports a full device as a missing folder.
  const make = () =>
    mkdir(files.dir, { mode: 0o700 }).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'EEXIST') throw error;
    });
  await withReservedSpace(dirname(files.dir), make);
  if (launch.tpm === true) await rm(files.tpmFolder, { recursive: true, force: true });
  if (isJailed) {
    await rm(files.jail, { recursive: true, force: true });
    await withReservedSpace(dirname(files.dir), () => mkdir(files.jail, { mode: 0o700 }));
  }
  await writeRecord(files, record);
  if (launch.uefi === 'uefi-secure-boot') await writeSecureBootTemplate(files.efivarsTemplate);
  return record;
}

const labelOf = ({ dir }: RunFiles): string => `launch.json ${basename(dir)}`;

export type LaunchChange = Partial<Omit<LaunchRecord, 'vm'>>;

/** Replaces `launch.json`, whole or not at all, and then its copy. */
export async function writeRecord(files: RunFiles, record: LaunchRecord): Promise<void> {
  // A guest does not outlive its machine's boot, so the time since then orders the records of all daemons.
  const sequence = Number(process.hrtime.bigint() / 10_000n);
  const text = seal(`${JSON.stringify(record)}\n`, labelOf(files), sequence);
  const draft = `${files.launch}.new`;
  const write = () => writeFile(draft, text, { mode: 0o600 });
  await withReservedSpace(dirname(files.dir), write);
  await rename(draft, files.launch);
  await write()
    .then(() => rename(draft, files.launchCopy))
    .catch(() => rm(files.launchCopy, { force: true }))
    .catch(() => {});
}

async function readSealed(path: string, label: string): Promise<Reading> {
  const text = await outlastingShortage(() => readFile(path, 'utf8'))
    .catch(ifMissing(null))
    .catch(() => '');
  return unseal(text, label);
}

/** The record needs no seal, because a guest may be older than the cluster's floor. */
export async function examineLaunch(
  files: RunFiles,
): Promise<Verdict & { readonly record: LaunchRecord | null }> {
  const file = await readSealed(files.launch, labelOf(files));
  const copy = await readSealed(files.launchCopy, labelOf(files));
  const verdict = judge(files.launch, file, copy, false);
  return { ...verdict, record: parseRecord(verdict.content) };
}

/** The launch record, or null if it is lost. */
export async function readLaunch(files: RunFiles): Promise<LaunchRecord | null> {
  return (await examineLaunch(files)).record;
}

function parseRecord(text: string | null): LaunchRecord | null {
  const record = valueOr((): unknown => JSON.parse(text ?? 'null'), null);
  if (typeof record !== 'object' || record === null) return null;
  const { memoryBytes, disks, logOffset } = record as Partial<LaunchRecord>;
  if (typeof memoryBytes !== 'number' || typeof logOffset !== 'number') return null;
  if (!Array.isArray(disks)) return null;
  return record as LaunchRecord;
}

/** Removes all but the logs. */
export async function removeRunFiles(files: RunFiles): Promise<void> {
  const { guardSocket, qmpSocket, heartbeatSocket, agentSocket } = files;
  const consoles = [files.serialSocket, files.vncSocket, files.screenSocket];
  const streams = [files.sendSocket, files.receiveSocket, files.migrationKey, files.dhParameters];
  const passing = [guardSocket, qmpSocket, heartbeatSocket, agentSocket, ...consoles, ...streams];
  for (const folder of [files.cephFolder, files.seedFolder, files.tpmFolder, files.jail])
    await rm(folder, { recursive: true, force: true });
  const images = [files.seedImage, files.efivarsTemplate];
  for (const path of [...passing, ...images, files.launchCopy, files.launch, `${files.launch}.new`])
    await rm(path, { force: true });
}

/** The error for a run directory whose device hangs. */
export function deviceTimeout(name: string, files: RunFiles): HoldfastError {
  return guestFailed(aboutVm(name, `the device that holds ${files.dir} is not responding`));
}

/** A working device answers within milliseconds. */
const readMs = 3000;
const tailBytes = 2048;

/** The last bytes of the file, as text, but nothing from before `offset`; empty if there is no file. Rejects if the
 * device does not answer. */
export function tailOf(path: string, clock: Clock, offset = 0): Promise<string> {
  const late = () => new Error(`${path}: its device is not responding`);
  return inTime(clock, readMs, readTail(path, offset), late);
}

async function readTail(path: string, offset: number): Promise<string> {
  await using file = await open(path, 'r').catch(() => null);
  if (file === null) return '';
  const { size } = await file.stat();
  const start = Math.max(offset, size - tailBytes);
  const bytes = Buffer.alloc(Math.max(0, size - start));
  const { bytesRead } = await file.read(bytes, 0, bytes.length, start);
  return bytes.subarray(0, bytesRead).toString('utf8').trim();
}

/** The error for a guest or guard that could not be started or used. */
export function guestFailed(message: Statement, cause?: unknown): HoldfastError {
  return new HoldfastError('guest-failed', message, cause === undefined ? {} : { cause });
}

export const linkName = (disk: string): string => `${disk}.nbd`;

/** The disk as a jailed guest sees it. `jail` is `RunFiles.jail`. */
export function diskInJail(jail: string, { name }: ServedDisk): ServedDisk {
  return { name, socket: join(dirname(jail), linkName(name)) };
}

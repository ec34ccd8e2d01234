// Probes which accelerator works on this machine. A usable /dev/kvm proves little: under some hypervisors and sandboxes
// the guest dies or hangs in KVM. So the probe boots a test guest with the same command line as real guests. It uses
// the kernel of a boot image, whose panic for lack of a root file system proves 64-bit code, timers and the serial
// port. Without a boot image it uses the firmware and a nine-byte boot sector.

import { spawn } from 'node:child_process';
import { constants } from 'node:fs';
import { access, mkdir, readFile, writeFile } from 'node:fs/promises';
import { getPriority } from 'node:os';
import { join, resolve } from 'node:path';
import { epoch, vmId } from '../model/ids.ts';
import { type HostCapabilities } from '../model/vm/capabilities.ts';
import { makeTemporaryFolder } from '../platform/disk/temporary-folder.ts';
import { bootId } from '../platform/linux/boot-id.ts';
import type { Clock } from '../ports/clock.ts';
import type { GuestLaunch } from '../ports/guests.ts';
import type { Log } from '../ports/log.ts';
import { type BootImage, commandLine } from './command-line.ts';
import type { Accelerator } from './devices/cpu.ts';
import { runFiles } from './run-files.ts';

export interface ProbeResult {
  readonly accelerator: Accelerator;
  /** Why this accelerator was chosen, for people. */
  readonly reason: string;
  readonly kvmDevice?: NonNullable<HostCapabilities['kvmDevice']>;
}

interface Boot {
  readonly image: BootImage | null;
  /** Added to the command line of a guest. */
  readonly arguments: readonly string[];
  /** CPU seconds that this boot may take in KVM. Where KVM works, a quarter of that is enough; a KVM that only
   * pretends to work takes many times as much, or never finishes. */
  readonly kvmSeconds: number;
  succeeded(status: number | null, serialOutput: string): boolean;
}

const kvmTimeLimitMs = 15_000;
/** Limits for TCG, QEMU's own emulation, which is slow but works. */
const patient = { seconds: 60, timeLimitMs: 120_000 };
/** A test guest has no more precedence than any other, although it inherits the daemon's. */
const limited = `ulimit -c 0; ulimit -S -t "$1"; shift; { echo 0 >/proc/self/oom_score_adj; } 2>&-; exec "$@"`;

const probeLaunch: GuestLaunch = {
  vm: vmId('probe'),
  name: 'probe',
  epoch: epoch(1),
  cpus: 1,
  memoryBytes: 128 * 2 ** 20,
  boot: 'disk',
  disks: [],
  absentDisks: [],
  deadlineMs: 0,
};
/** Relative to the probe's folder, whose path may be too long for sockets. */
const probeFiles = runFiles('.', probeLaunch.vm);

/** mov dx, 0x501; mov al, 0x2a; out dx, al; hlt; jmp -3: QEMU's `isa-debug-exit` ends it with 0x2a. */
function bootSector(): Uint8Array {
  const image = new Uint8Array(1024 * 1024);
  image.set([0xba, 0x01, 0x05, 0xb0, 0x2a, 0xee, 0xf4, 0xeb, 0xfd]);
  image.set([0x55, 0xaa], 510);
  return image;
}

function firmwareBoot(image: string): Boot {
  const disk = { driver: 'file', filename: image, 'node-name': 'boot', 'read-only': true };
  return {
    image: null,
    arguments: [
      ...['-device', 'isa-debug-exit,iobase=0x501,iosize=1'],
      ...['-blockdev', JSON.stringify(disk), '-device', 'virtio-blk-pci,drive=boot,bootindex=0'],
    ],
    kvmSeconds: 2,
    succeeded: (status) => status === 2 * 0x2a + 1,
  };
}

function kernelBoot(kernel: string): Boot {
  return {
    image: { kernel: resolve(kernel), append: 'console=ttyS0 quiet panic=-1 no_timer_check' },
    arguments: ['-no-reboot', '-action', 'panic=shutdown'],
    kvmSeconds: 4,
    succeeded: (status, output) => status === 0 && output.includes('Kernel panic'),
  };
}

/** Resolves with null if the boot worked, else with what went wrong. */
function tryBoot(
  qemu: string,
  accelerator: Accelerator,
  boot: Boot,
  { clock, folder }: { readonly clock: Clock; readonly folder: string },
): Promise<string | null> {
  const guest = commandLine(probeLaunch, probeFiles, accelerator, boot.image);
  const command = [qemu.includes('/') ? resolve(qemu) : qemu, ...guest, ...boot.arguments];
  const serialOutput = (): Promise<string> =>
    readFile(join(folder, probeFiles.serialLog), 'latin1').catch(() => '');
  return new Promise((resolve) => {
    const { seconds, timeLimitMs } =
      accelerator === 'kvm' ? { seconds: boot.kvmSeconds, timeLimitMs: kvmTimeLimitMs } : patient;
    const nice = getPriority() < 0 ? ['nice', '-n', `${-getPriority()}`] : [];
    const child = spawn('sh', ['-c', limited, 'sh', `${seconds}`, ...nice, ...command], {
      stdio: ['ignore', 'ignore', 'pipe'],
      cwd: folder,
    });
    let complaint = '';
    let tooLong = false;
    const timer = clock.after(timeLimitMs, () => {
      tooLong = true;
      child.kill('SIGKILL');
    });
    // Registered first: without free descriptors the child has no streams, and only this event reports that.
    child.once('error', (error) => {
      timer.cancel();
      resolve(error.message);
    });
    child.stderr.on('data', (bytes: Buffer) => {
      complaint = (complaint + bytes.toString('utf8')).slice(-2048);
    });
    child.once('close', (status, signal) => {
      timer.cancel();
      if (tooLong) resolve(`a test guest did not boot within ${timeLimitMs / 1000} s`);
      else if (signal === 'SIGXCPU')
        resolve(`a test guest did not boot within ${seconds} s of CPU time`);
      else {
        const problem =
          complaint.trim().split('\n').at(-1) || `QEMU exited with ${signal ?? status}`;
        void serialOutput().then((text) => resolve(boot.succeeded(status, text) ? null : problem));
      }
    });
  });
}

/** Boots a test guest with the accelerator; resolves with null if that worked, else with what went wrong. */
export async function bootProblem(
  accelerator: Accelerator,
  options: { readonly qemu: string; readonly kernel: string | null; readonly clock: Clock },
): Promise<string | null> {
  const { qemu, kernel, clock } = options;
  try {
    await using made = await makeTemporaryFolder('holdfast-probe-');
    const folder = made.path;
    await mkdir(join(folder, probeFiles.dir));
    const image = join(folder, 'boot.img');
    if (kernel === null) await writeFile(image, bootSector());
    const boot = kernel === null ? firmwareBoot(image) : kernelBoot(kernel);
    return await tryBoot(qemu, accelerator, boot, { clock, folder });
  } catch (error) {
    return `cannot prepare a test guest: ${(error as Error).message}`; // no space for the image
  }
}

/** Chooses KVM if a guest can be booted in it, else TCG, QEMU's own emulation. */
export async function probeAccelerator(options: {
  readonly qemu: string;
  readonly kernel: string | null;
  readonly clock: Clock;
  readonly log?: Log;
  /** Where the answer is kept for later daemons. Default: it is not kept. */
  readonly file?: string;
  /** Whether guests are running, and so waiting for this daemon. */
  readonly guestsRun?: () => Promise<boolean>;
}): Promise<ProbeResult> {
  try {
    await access('/dev/kvm', constants.R_OK | constants.W_OK);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ENOENT'
      ? { accelerator: 'tcg', reason: 'there is no /dev/kvm', kvmDevice: 'missing' }
      : { accelerator: 'tcg', reason: 'no access to /dev/kvm', kvmDevice: 'denied' };
  }
  const { qemu, kernel, file } = options;
  const probe = (): Promise<string | null> => {
    options.log?.info(`checking KVM by booting a test guest (up to ${kvmTimeLimitMs / 1000} s)`);
    return bootProblem('kvm', options).catch(String);
  };
  const problem = await (file === undefined
    ? probe()
    : cachedProbe(file, `${qemu} ${kernel}`, probe, options.guestsRun));
  return problem === null
    ? { accelerator: 'kvm', reason: 'a test guest booted' }
    : { accelerator: 'tcg', reason: `KVM is not usable: ${problem}` };
}

/** How long KVM counts as unusable before it is tried again: it may have failed by chance. */
export const failureCacheMs = 3_600_000;

/** Returns the answer that an earlier daemon kept in `file`. If there is none, runs the probe and keeps its answer
 * until the machine is booted again. `subject` says what is probed. Running guests wait for the daemon, and would be
 * started elsewhere before a probe of a broken KVM is over. So if guests run, any answer from this boot will do, and
 * the new one is for the next daemon. */
export async function cachedProbe(
  file: string,
  subject: string,
  probe: () => Promise<string | null>,
  guestsRun: () => Promise<boolean> = async () => false,
): Promise<string | null> {
  const boot = bootId();
  const known = await readFile(file, 'utf8')
    .then((text) => JSON.parse(text) as Kept | null)
    .catch(() => null); // the file is missing or incomplete
  if (known?.boot === boot && known.subject === subject) {
    if (known.problem === null) return null;
    if (Math.abs(Date.now() - known.foundAtMs) < failureCacheMs) {
      return `${known.problem} (cached result; delete ${file} to probe again)`;
    }
  }
  const probed = probe().then(async (problem) => {
    const kept: Kept = { boot, subject, problem, foundAtMs: Date.now() };
    // If the device is full the answer is not kept, and the next daemon tries again.
    await writeFile(file, `${JSON.stringify(kept)}\n`, { mode: 0o600 }).catch(() => undefined);
    return problem;
  });
  return known?.boot === boot && (await guestsRun()) ? known.problem : probed;
}

interface Kept {
  readonly boot: string;
  readonly subject: string;
  readonly problem: string | null;
  readonly foundAtMs: number;
}

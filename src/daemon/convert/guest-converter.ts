// Converts guests with Debian's virt-v2v-in-place, in the appliance that also reads the files of backups.

import { existsSync } from 'node:fs';
import { lstat, mkdtemp, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import type { FileHelper } from '../../backup/calls.ts';
import { runSupermin } from '../../backup/worker/browse/appliance.ts';
import { HoldfastError } from '../../model/errors.ts';
import type {
  ConverterJob,
  ConverterOutcome,
  GuestConverter,
} from '../../ports/guest-converter.ts';
import type { Log } from '../../ports/log.ts';
import { withBootEntries } from '../../qemu/firmware/boot-entries.ts';
import { defaultFirstUid } from '../../qemu/jail/uids.ts';
import type { HostConfig } from '../config.ts';
import { jailSettings } from '../jail-settings.ts';
import { V2vOutput } from './v2v-output.ts';
import { runV2v } from './v2v-process.ts';

/** Some distributions keep it out of the PATH. */
const programs = ['/usr/bin', '/usr/libexec'].map((folder) => `${folder}/virt-v2v-in-place`);
/** Admission control does not know of their memory. */
const maxJobs = 2;
/** A program of the guest may never end. */
const maxHours = 4;
const pollMs = 200;
const unusedAddressesNote =
  'The static addresses were not set, because the guest is not Windows. It keeps its own network settings';

interface Surroundings {
  readonly config: HostConfig;
  readonly helper: () => Promise<FileHelper>;
  /** For temporary files that may hold data of guests. */
  readonly overlayFolder: () => Promise<string>;
  readonly log: Log;
}

export class V2vConverter implements GuestConverter {
  readonly #surroundings: Surroundings;
  #jobs = 0;
  #tidied: Promise<void> | undefined;

  constructor(surroundings: Surroundings) {
    this.#surroundings = surroundings;
  }

  async assertReady(): Promise<void> {
    await this.#tools();
  }

  async convert(job: ConverterJob): Promise<ConverterOutcome> {
    const stop = new AbortController();
    const watch = setInterval(() => {
      const obstacle = obstacleOf(job);
      if (obstacle !== null) stop.abort(obstacle);
    }, pollMs);
    try {
      while (this.#jobs >= maxJobs) {
        job.onStep('Waiting for the other conversions on this host');
        await sleep(pollMs, null, { signal: stop.signal });
      }
      this.#jobs += 1;
      const late = failure(`virt-v2v has not finished within ${maxHours} hours`);
      const limit = setTimeout(() => stop.abort(late), maxHours * 3_600_000);
      return await this.#run(job, stop.signal).finally(() => {
        this.#jobs -= 1;
        clearTimeout(limit);
      });
    } catch (error) {
      throw stop.signal.reason ?? error;
    } finally {
      clearInterval(watch);
    }
  }

  async #tools() {
    const { config, helper: helperOf, overlayFolder } = this.#surroundings;
    const program = programs.find((path) => existsSync(path));
    // virt-v2v insists on nbdkit, but Debian 12's package does not depend on it.
    if (program === undefined || !['bin', 'sbin'].some((bin) => existsSync(`/usr/${bin}/nbdkit`))) {
      const text = `To convert guests, ${config.name} needs virt-v2v and nbdkit`;
      const hint = 'Run `apt install virt-v2v nbdkit libguestfs-xfs` there.';
      throw new HoldfastError('conflict', text, { hint });
    }
    const helper = await helperOf();
    if (helper.jailOptions === null) {
      const text = `A conversion runs programs of the guest, and ${config.name} cannot jail them`;
      const hint = 'Send the request to a host that runs as root and jails its guests.';
      throw new HoldfastError('conflict', text, { hint });
    }
    return { program, helper, parent: await overlayFolder() };
  }

  async #run(
    { disks, uefi, addresses, onStep }: ConverterJob,
    signal: AbortSignal,
  ): Promise<ConverterOutcome> {
    const { config, log } = this.#surroundings;
    const { program, helper, parent } = await this.#tools();
    onStep('Preparing virt-v2v');
    await runSupermin(helper, signal, (said) =>
      failure(`libguestfs cannot build its appliance: ${said}`),
    );
    const prefix = `holdfast-convert-${crc32(Buffer.from(config.dataDir)).toString(16)}-`;
    this.#tidied ??= removeLeftovers(parent, prefix).catch(() => undefined);
    await this.#tidied;
    const folder = await mkdtemp(join(parent, prefix));
    const output = new V2vOutput(onStep);
    const firstUid = jailSettings(config).firstUid ?? defaultFirstUid;
    let hasSucceeded: boolean;
    try {
      hasSucceeded = await runV2v({
        program,
        helper,
        firstUid,
        folder,
        disks,
        addresses,
        output,
        signal,
      });
    } finally {
      await rm(folder, { recursive: true, maxRetries: 3 }).catch(() => undefined);
    }
    const { drivers, complaint } = output;
    if (addresses.length > 0 && !output.isWindows) output.notes.push(unusedAddressesNote);
    if (hasSucceeded && drivers !== null) return { ...drivers, ...(await bootPart(output, uefi)) };
    for (const line of output.tail) log.warn(`virt-v2v: ${line}`);
    const why = hasSucceeded ? 'it did not say which drivers the guest has' : 'it has ended early';
    throw failure(
      `virt-v2v has failed: ${complaint ?? why}`,
      `The log of ${config.name} has its last lines.`,
    );
  }
}

function failure(text: string, hint = ''): HoldfastError {
  return new HoldfastError('guest-failed', text, { hint });
}

/** An exception in a timer would end the daemon. */
function obstacleOf(job: ConverterJob): unknown {
  try {
    return job.obstacle();
  } catch (error) {
    return error;
  }
}

/** virt-v2v makes a fallback loader only for Windows, CentOS 6 and Ubuntu 14. Other guests need a boot entry. */
async function bootPart(
  { notes, lacksFallbackLoader, loaderFolder }: V2vOutput,
  uefi: ConverterJob['uefi'],
): Promise<Pick<ConverterOutcome, 'notes' | 'variables'>> {
  if (uefi === undefined || !lacksFallbackLoader) return { notes };
  const warned = (why: string) => ({
    notes: [
      ...notes,
      `The guest may not boot: it has no EFI/BOOT/BOOTX64.EFI, and got no boot entry (${why})`,
    ],
  });
  if (loaderFolder === null) return warned('its boot loader was not found');
  return withBootEntries(uefi.variables, uefi.build, loaderFolder).then(
    (variables) => ({ notes, ...(variables && { variables }) }),
    (error: Error) => warned(error.message),
  );
}

/** The folders of a daemon that was killed. Any user can create such a name in `parent`. */
async function removeLeftovers(parent: string, prefix: string): Promise<void> {
  for (const name of await readdir(parent)) {
    const path = join(parent, name);
    if (name.startsWith(prefix) && (await lstat(path)).uid === process.getuid?.())
      await rm(path, { recursive: true });
  }
}

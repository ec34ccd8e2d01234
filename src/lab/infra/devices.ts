// Lab devices that steps can break. Each is its own file system (ext4 on a loop device), mounted where its host uses
// it.
//
// To fill a device, a large file takes all free space, so writers get a real ENOSPC. When a device fails, is unplugged
// or loses power, its file system is shut down abruptly: every later call fails and unsynced data is lost, as on a real
// disk. What comes back is a copy of the disk at that moment, so that the kernel's remaining work on the old one cannot
// affect it. The copy is on another loop device, because a daemon assumes lost writes only if the boot or the device
// has changed.

import { rmdirSync, statfsSync, statSync } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../program.ts';
import { Throttle } from './throttle.ts';

const size = '32G';
/** No space is reserved for root, because everything here runs as root, and nothing is written in the background. */
const makeOptions = [
  ...['-q', '-m', '0', '-J', 'size=32'],
  ...['-E', 'nodiscard,lazy_itable_init=1,lazy_journal_init=1'],
];
/** Calls EXT4_IOC_SHUTDOWN without a flush of the journal. It is in Perl, because Node has no ioctl. */
const shutDown =
  'my $how = pack "L", 2; open my $at, "<", shift or die "$!\\n"; ioctl $at, 0x8004587d, $how or die "$!\\n"';

export class LabDevice {
  /** Where it is mounted. */
  readonly place: string;
  readonly #images: string;
  readonly #throttleIn: readonly string[] | null;
  #throttle: Throttle | null = null;
  #slowByMs = 0;
  #generation = 0;
  #state: 'none' | 'works' | 'failed' | 'out' = 'none';
  /** Whether the device is out because its host lost power. */
  #hasNoPower = false;

  /** `images` is the beginning of the names of the device's files. `throttleIn` is null if the device is never slow;
   * else it goes before the command that slows the device. */
  constructor(place: string, images: string, throttleIn: readonly string[] | null = null) {
    this.place = place;
    this.#images = images;
    this.#throttleIn = throttleIn;
  }

  /** Installs an empty device in the place of whatever was there. */
  async install(): Promise<void> {
    await this.#unmount();
    this.#generation += 1;
    await run(['truncate', '--size', size, this.#image]);
    await run(['mkfs.ext4', ...makeOptions, this.#image]);
    await this.#mount();
    rmdirSync(join(this.place, 'lost+found'));
  }

  async fill(): Promise<void> {
    // Otherwise this would fill the machine's own file system.
    if (this.#state !== 'works') throw new Error(`Cannot fill ${this.place}: it is not mounted`);
    const { bavail, bsize } = statfsSync(this.place);
    // The device may be full already, and `fallocate` refuses the length 0.
    const takenBytes = statSync(this.#ballast, { throwIfNoEntry: false })?.size ?? 0;
    const lengthBytes = Math.max(1, takenBytes + bavail * bsize);
    const all = ['fallocate', '--length', String(lengthBytes), this.#ballast];
    await this.#atOnce(() =>
      run(all).catch((error: unknown) => {
        // Less was free by then, and the ballast has taken it all. The daemon may already have freed some more.
        // oxlint-disable-next-line holdfast/no-message-matching -- the system's message
        if (!String(error).includes('No space left')) throw error;
      }),
    );
  }

  async free(): Promise<void> {
    await this.#atOnce(() => rm(this.#ballast, { force: true }));
  }

  /** Does the lab's own work without the throttle, so that it does not delay the run. On a slow device the kernel would
   * read for minutes to free 32 GiB. */
  async #atOnce(work: () => Promise<unknown>): Promise<void> {
    await this.#throttle?.slow(0);
    await work();
    await this.#throttle?.slow(this.#slowByMs);
  }

  /** From now on the device takes one request per `byMs` milliseconds; at 0 as many as it can. */
  async slow(byMs: number): Promise<void> {
    this.#slowByMs = byMs;
    await this.#throttle?.slow(byMs);
  }

  /** Makes the device fail: it is there, but nothing on it can be read or written. */
  async fail(): Promise<void> {
    if (this.#state === 'works') await this.#shutDown();
    this.#state = 'failed';
  }

  async pull(): Promise<void> {
    if (this.#state === 'works') await this.#shutDown();
    await this.#unmount();
    this.#hasNoPower = false; // it stays out when power comes back
  }

  async plug(): Promise<void> {
    if (this.#state === 'out') await this.#comeBack();
  }

  /** Call this when no process uses the device any more. */
  async losePower(): Promise<void> {
    if (this.#state !== 'works') return;
    await this.pull();
    this.#hasNoPower = true;
  }

  async getPower(): Promise<void> {
    if (!this.#hasNoPower) return;
    this.#hasNoPower = false;
    await this.plug();
  }

  get #image(): string {
    return `${this.#images}.${this.#generation}.img`;
  }

  get #ballast(): string {
    return join(this.place, '.ballast');
  }

  async #shutDown(): Promise<void> {
    await run(['perl', '-e', shutDown, this.place]);
  }

  async #comeBack(): Promise<void> {
    const before = this.#image;
    this.#generation += 1;
    await run(['cp', '--sparse=always', before, this.#image]);
    await this.#throttle?.slow(0); // the old throttle: killed processes still wait for its answers
    await this.#mount();
  }

  async #mount(): Promise<void> {
    await mkdir(this.place, { recursive: true, mode: 0o700 });
    // The old loop device stays until the lab is removed, so that its number is not used again.
    const loop = (await run(['losetup', '--find', '--show', await this.#behindThrottle()])).trim();
    await run(['mount', '-t', 'ext4', '-o', 'noinit_itable', loop, this.place]);
    if (this.#slowByMs > 0) await this.#throttle?.slow(this.#slowByMs);
    this.#state = 'works';
  }

  /** The file to use for the image: a new throttle's, if the device can be slow. The old throttle stays, as the old
   * loop device does. */
  async #behindThrottle(): Promise<string> {
    if (this.#throttleIn === null) return this.#image;
    this.#throttle = await Throttle.start(this.#image, this.#throttleIn);
    return this.#throttle.file;
  }

  /** Unmounts the device; processes may keep files open there. */
  async #unmount(): Promise<void> {
    if (this.#state === 'works' || this.#state === 'failed')
      await run(['umount', '--lazy', this.place]);
    this.#state = 'out';
  }
}

/** Detaches the loop devices of a lab, after all its file systems were unmounted. */
export async function detachLoops(labFolder: string): Promise<void> {
  const list = await run(['losetup', '--list', '--noheadings', '--output', 'NAME,BACK-FILE']);
  for (const line of list.split('\n')) {
    const [loop = '', file = ''] = line.trim().split(/\s+/);
    if (file.startsWith(`${labFolder}/`)) await run(['losetup', '--detach', loop]);
  }
}

// Reads what `virt-v2v-in-place --verbose --machine-readable` prints. Its messages are lines of JSON. Version 2.2 tells
// the guest's drivers and boot loader only in its debug output. The guest's own programs print there too, so all of it
// is untrusted, and the last answer counts.

import type { GuestDrivers } from '../../model/snapshots/guest-conversion.ts';
import { printable } from '../../model/text/printable.ts';

const maxLineLength = 8192;
const maxSentenceLength = 600;
const maxNotes = 20;
const tailLines = 60;
const snapshotRoot = /^btrfsvol:.*\/@?\.snapshots\/\d+\/snapshot$/;
const utcNote =
  "This Windows keeps its hardware clock in UTC, but gets the host's local time. Give it `--time-zone UTC` with `vm set`";

export class V2vOutput {
  readonly notes: string[] = [];
  /** For the log: the last lines up to its error. What follows is the noise of its clean-up. */
  readonly tail: string[] = [];
  complaint: string | null = null;
  /** The guest has no `EFI/BOOT/BOOTX64.EFI`, and virt-v2v has no rule to make one. */
  lacksFallbackLoader = false;
  /** The folder in `EFI` that has GRUB, such as `debian`. */
  loaderFolder: string | null = null;
  isWindows = false;
  /** Gets the answer to virt-v2v's question which root file system to convert. Null: the guest has several systems. */
  onRootChoice: (number: number | null) => void = () => {};
  #hasFailed = false;
  #isRefused = false;
  /** The numbers of the offered roots that are no snapshots. */
  readonly #systems = new Set<number>();
  readonly #buses = new Map<string, string>();
  readonly #onStep: (text: string) => void;

  constructor(onStep: (text: string) => void) {
    this.#onStep = onStep;
  }

  /** Null if virt-v2v has not told. */
  get drivers(): GuestDrivers | null {
    const [block, net] = [this.#buses.get('block'), this.#buses.get('net')];
    if (block === undefined || net === undefined) return null;
    return { virtioDisks: block === 'virtio-blk', virtioCards: net === 'virtio-net' };
  }

  /** Returns the consumer of a stream's chunks. */
  reader(stream: 'stdout' | 'stderr'): (chunk: string) => void {
    let rest = '';
    return (chunk) => {
      const lines = (rest + chunk).split('\n').map((line) => line.slice(0, maxLineLength));
      rest = lines.pop() ?? '';
      for (const line of lines) {
        if (stream === 'stdout') this.#readMessage(line);
        else this.#readDebug(line);
      }
      // The question does not end its line.
      if (stream === 'stdout' && rest.startsWith('Enter a number between')) {
        rest = '';
        this.#chooseRoot();
      }
    };
  }

  /** libguestfs before May 2025 takes each of snapper's snapshots for a system. The device itself mounts the current one. */
  #chooseRoot(): void {
    const [only = null, other] = this.#systems;
    const number = other === undefined ? only : null;
    if (number === null) this.complaint = 'the guest has several operating systems (multi-boot)';
    this.#isRefused = number === null;
    this.onRootChoice(number);
  }

  #readDebug(line: string): void {
    this.isWindows ||= /^i_type = windows$/.test(line);
    if (this.isWindows && line === 'gcaps_rtc_utc = true' && !this.notes.includes(utcNote))
      this.notes.push(utcNote);
    if (!this.#hasFailed && this.tail.push(sentence(line)) > tailLines) this.tail.shift();
    this.#hasFailed ||= line.startsWith('virt-v2v-in-place: error:');
    const [, device, bus] = /^gcaps_(block|net)_bus = (\S+)$/.exec(line) ?? [];
    if (device && bus) this.#buses.set(device, bus);
    const loader = /detected bootloader \S+ at \/boot\/efi\/EFI\/(\w[\w.-]{0,40})\/[^/]+$/;
    this.loaderFolder = loader.exec(line)?.[1] ?? this.loaderFolder;
  }

  #readMessage(line: string): void {
    const [, number, root] = /^ \[([1-9]\d{0,3})\] (\S+)/.exec(line) ?? [];
    if (root !== undefined && !snapshotRoot.test(root)) this.#systems.add(Number(number));
    const { type, said } = parsed(line);
    // The first step would show the paths of the host.
    if (type === 'message' && !said.startsWith('Setting up the source')) this.#onStep(said);
    if (type === 'error' && !this.#isRefused) this.complaint = said;
    if (said.startsWith("Can't fix UEFI bootloader")) this.lacksFallbackLoader = true;
    // Trimming only makes a copy smaller, and there is none.
    const isNote =
      type === 'warning'
        ? !said.startsWith('fstrim')
        : type === 'info' && said.includes('first boot');
    if (isNote && this.notes.length < maxNotes) this.notes.push(`virt-v2v: ${said}`);
  }
}

function parsed(line: string): { type: unknown; said: string } {
  try {
    const { type, message } = JSON.parse(line);
    return { type, said: sentence(String(message)) };
  } catch {
    return { type: null, said: '' };
  }
}

function sentence(text: string): string {
  const short = text.replaceAll(/\s+/g, ' ').trim().slice(0, maxSentenceLength);
  return printable(short.replace(/\.$/, ''));
}

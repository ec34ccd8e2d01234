// Finds what has changed since the boot in the chain before the kernel: shim, the boot loader, the keys and revocations of
// Secure Boot, and firmware updates that wait for a reboot. Each can change PCR 7, by which the TPM unlocks a volume.
//
// The times of files on FAT are coarse and have no time zone, and EFI variables have none. So the first daemon of a boot
// notes checksums in the run directory, and later looks compare with those.

import { subtle } from 'node:crypto';
import { mkdir, readdir, readFile, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { isShortage } from '../../model/errors.ts';
import type { BootPart } from '../../model/monitoring/boot-parts.ts';
import { Mutex } from '../../model/primitives/mutex.ts';
import { seal, unseal } from '../../model/primitives/seal.ts';
import { writeFileDurably } from '../../platform/disk/durable-file.ts';
import { bootId } from '../../platform/linux/boot-id.ts';
import { bootedAtMs } from './boot-time.ts';

const noteName = '.boot-chain';

/** A folder on one file system, which may be mounted only after the daemon has started. */
interface Place {
  readonly folder: string;
  /** The levels of folders to search below it. */
  readonly depth: number;
  readonly parts: readonly (readonly [name: RegExp, part: BootPart])[];
  /** A file outside FAT that `grub-install` writes whenever it writes to this place. */
  readonly trace?: string;
}

const efiPartition = (mountPoint: string): Place => ({
  folder: `${mountPoint}/EFI`,
  depth: 2,
  parts: [
    [/^shim\w*\.efi$/i, 'shim'],
    [/^(grub|boot|systemd-boot)\w*\.efi$/i, 'loader'],
    [/\.cap$/i, 'firmware'],
  ],
  trace: '/boot/grub/x86_64-efi/core.efi',
});

const places: readonly Place[] = [
  ...['/boot/efi', '/efi', '/boot'].map(efiPartition),
  {
    folder: '/boot/grub/i386-pc',
    depth: 0,
    parts: [[/^core\.img$/, 'loader']],
    trace: '/boot/grub/i386-pc/core.img',
  },
  {
    folder: '/sys/firmware/efi/efivars',
    depth: 0,
    parts: [[/^(PK|KEK|db|dbx|SbatPolicy)-/, 'secure-boot']],
  },
];

interface Noted {
  /** By path. */
  readonly checksums: Readonly<Record<string, string>>;
  /** The loader was installed before any daemon looked, for example in the update that installed this release. */
  readonly wasLate: boolean;
}

const turns = new Mutex();

/** Empty if the next boot takes the same way as the last. Rejects only if the daemon lacks descriptors or memory. */
export function changedBootParts(runDir: string, root = '/'): Promise<BootPart[]> {
  return turns.run(async () => {
    const note = await readNote(runDir);
    const known = Object.keys(note).length;
    const changed = new Set<BootPart>();
    for (const place of places) {
      const checksums = await checksumsIn(join(root, place.folder), place, place.depth);
      if (Object.keys(checksums).length === 0) continue;
      const noted = note[place.folder] ?? { checksums, wasLate: await isFresh(root, place) };
      note[place.folder] = noted;
      for (const [path, checksum] of Object.entries(checksums))
        if (noted.checksums[path] !== checksum) changed.add(partOf(place, path) ?? 'loader');
      if (noted.wasLate) changed.add('loader');
    }
    if (Object.keys(note).length > known) await writeNote(runDir, note);
    return [...changed].sort();
  });
}

function partOf({ parts }: Place, path: string): BootPart | undefined {
  return parts.find(([name]) => name.test(basename(path)))?.[1];
}

function ifUnreadable(error: unknown): null {
  if (isShortage(error)) throw error;
  return null;
}

async function checksumsIn(
  folder: string,
  place: Place,
  depth: number,
): Promise<Record<string, string>> {
  const checksums: Record<string, string> = {};
  const entries = await readdir(folder, { withFileTypes: true }).catch(ifUnreadable);
  for (const entry of entries ?? []) {
    const path = join(folder, entry.name);
    if (entry.isDirectory() && depth > 0)
      Object.assign(checksums, await checksumsIn(path, place, depth - 1));
    const part = entry.isFile() ? partOf(place, path) : undefined;
    if (part === undefined) continue;
    // A capsule of firmware is large, and its name tells enough.
    const content = part === 'firmware' ? Buffer.of() : await readFile(path).catch(ifUnreadable);
    if (content !== null)
      checksums[path] = Buffer.from(await subtle.digest('SHA-256', content)).toString('hex');
  }
  return checksums;
}

/** A time in the future comes from a clock that was wrong in an earlier boot. */
async function isFresh(root: string, { trace }: Place): Promise<boolean> {
  const file = trace === undefined ? null : await stat(join(root, trace)).catch(ifUnreadable);
  return file !== null && file.ctimeMs > (await bootedAtMs()) && file.ctimeMs <= Date.now() + 1;
}

/** By folder. The seal names the boot, so the note of another boot counts as damaged, and a damaged one as empty. */
async function readNote(runDir: string): Promise<Record<string, Noted>> {
  const text = await readFile(join(runDir, noteName), 'utf8').catch(ifUnreadable);
  const { kind, content } = unseal(text, bootId());
  return kind === 'sealed' ? (JSON.parse(content) as Record<string, Noted>) : {};
}

/** If this fails, the next look tries again. */
async function writeNote(runDir: string, note: Record<string, Noted>): Promise<void> {
  await mkdir(runDir, { recursive: true, mode: 0o700 })
    .then(() => writeFileDurably(join(runDir, noteName), seal(JSON.stringify(note), bootId(), 1)))
    .catch(() => {});
}

// Unpacks a Proxmox backup into sparse files, which are then imported like the volumes of a Proxmox VM.

import { type FileHandle, open, writeFile } from 'node:fs/promises';
import { basename, join, resolve } from 'node:path';
import { ByteReader } from '../../import/byte-reader.ts';
import { readExtents, readHeader, type VmaHeader } from '../../import/proxmox/vma.ts';
import { printable } from '../../model/text/printable.ts';
import { contentOf } from '../../platform/images/unpack.ts';
import { progressBar } from '../images/progress.ts';
import { UsageError } from '../shell/failure.ts';
import type { PackageContext } from './ovf-package.ts';
import {
  assertMapped,
  converted,
  type ForeignSource,
  readSource,
  type SourceOptions,
} from './source.ts';

export async function readVmaSource(
  file: string,
  options: SourceOptions,
  context: PackageContext,
): Promise<ForeignSource> {
  const chunks = contentOf(resolve(file), { name: file, signal: context.signal });
  try {
    const input = new ByteReader(chunks);
    const header = await readHeader(file, input);
    // These comments are vzdump's; the others are the VM's description.
    const text = header.configs.get('qemu-server.conf')?.replace(/^#(qm|vz)dump#.*\n?/gm, '');
    if (text === undefined || converted(file, text, options).format !== 'proxmox')
      throw new UsageError(`${file} does not hold the configuration of a Proxmox VM.`, '');
    const folder = await context.scratch.path();
    const { disks, targets, notInBackup } = planVolumes({ file, text, header, folder }, options);
    assertMapped(converted(file, text, { ...options, disks }));
    await unpack({ file, input, header, targets }, context);
    const config = join(folder, 'qemu-server.conf');
    await writeFile(config, text);
    const source = await readSource(config, { ...options, disks, notInBackup }, context);
    const others = [...header.configs.keys()]
      .filter((name) => name !== 'qemu-server.conf')
      .map((name) => ({
        item: printable(name),
        reason: 'this file of the backup is not imported',
        essential: false,
      }));
    return {
      ...source,
      omissions: [...source.omissions, ...others],
      unpacked: new Map(
        [...targets.values()].map((path) => [path, join(resolve(file), basename(path))]),
      ),
      needsImport: true,
    };
  } finally {
    await chunks.return(undefined);
  }
}

/** Maps every volume to its file from the backup, or to none, so that the configuration names no file of this machine. */
function planVolumes(
  { file, text, header, folder }: { file: string; text: string; header: VmaHeader; folder: string },
  options: SourceOptions,
) {
  const disks = { ...options.disks };
  const targets = new Map<number, string>();
  const notInBackup: string[] = [];
  // Leaving out a CD-ROM may make room for another one.
  for (;;) {
    const needed = converted(file, text, { ...options, disks }).files.find(
      ({ label }) => disks[label] === undefined,
    );
    if (needed === undefined) return { disks, targets, notInBackup };
    const { label } = needed;
    const [id] =
      [...header.devices].find(
        ([, { name }]) => name.replace(/-backup$/, '') === `drive-${label}`,
      ) ?? [];
    disks[label] = id === undefined ? 'none' : join(folder, `${label}.raw`);
    if (id === undefined) notInBackup.push(label);
    else targets.set(id, disks[label]);
  }
}

async function unpack(
  {
    file,
    input,
    header,
    targets,
  }: { file: string; input: ByteReader; header: VmaHeader; targets: ReadonlyMap<number, string> },
  { session, scratch, signal }: PackageContext,
): Promise<void> {
  const freeBytes = await scratch.freeBytes();
  const files = new Map<number, FileHandle>();
  const bar = progressBar(session, `unpacking ${file}`);
  let writtenBytes = 0;
  try {
    for (const [id, path] of targets) files.set(id, await open(path, 'wx', 0o600));
    for await (const { pieces, part } of readExtents(file, input, header)) {
      signal.throwIfAborted();
      await Promise.all(
        pieces.map(async ({ device, offset, bytes }) => {
          const written = await files.get(device)?.write(bytes, 0, bytes.length, offset);
          if (written === undefined) return;
          writtenBytes += bytes.length;
          if (writtenBytes > freeBytes || written.bytesWritten < bytes.length)
            throw scratch.tooSmall(file, freeBytes);
        }),
      );
      bar.update(part);
    }
    for (const [id, { sizeBytes }] of header.devices) await files.get(id)?.truncate(sizeBytes);
  } finally {
    bar.end();
    for (const one of files.values()) await one.close();
  }
}

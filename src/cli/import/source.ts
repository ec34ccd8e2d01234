// Turns the file that `vm import` is given into a VM whose images are files on this machine, and examines them all.

import { createReadStream, existsSync } from 'node:fs';
import { stat, writeFile } from 'node:fs/promises';
import { dirname, relative, resolve } from 'node:path';
import type { WriteDisks } from '../../api/client/import.ts';
import {
  type Conversion,
  type ConversionOptions,
  convertDefinition,
  maxDefinitionBytes,
} from '../../import/convert.ts';
import { Mapper } from '../../import/mappings.ts';
import { isVmx } from '../../import/vmware/dictionary.ts';
import { HoldfastError } from '../../model/errors.ts';
import { diskBytesFor } from '../../model/limits.ts';
import { roundSize } from '../../model/quantities.ts';
import { tpmName } from '../../model/vm/firmware.ts';
import { rawReplacementProblem } from '../../model/vm/image-signature.ts';
import { assertNotInUse, isInUse, readHead, virtualSize } from '../../platform/images/inspect.ts';
import { imageFormats } from '../../platform/images/qemu-img.ts';
import type { NeededFile } from '../../schema/vm/conversion.ts';
import { fileLabel } from '../../yaml/problems.ts';
import { readText } from '../../yaml/text-file.ts';
import type { ImportPlan, VmSource } from '../images/import.ts';
import { progressBar } from '../images/progress.ts';
import { FileError, UsageError } from '../shell/failure.ts';
import { defined } from '../shell/settings.ts';
import type { DiskSource } from '../values/disk-argument.ts';
import { backingChain, type ChainRules } from './backing-chain.ts';
import { archiveKind, unpackOva } from './ova.ts';
import { OvfPackage, type PackageContext, plainName } from './ovf-package.ts';
import { assertMayBeDefinition } from './wrong-file.ts';

const definitionKind = { what: 'the definition of a VM', maxBytes: maxDefinitionBytes };
const maxStateBytes = 64 * 2 ** 20;
const unverifiedSignature = {
  item: 'signature of the package',
  reason: 'it is not verified',
  essential: false,
};
const uncheckedAdoption = {
  item: 'check that the adopted files are unused',
  reason: 'it runs only on a host; make sure that the old VM is off',
  essential: true,
};

export interface SourceOptions extends ConversionOptions {
  readonly backingFolders: readonly string[];
  /** For the disks that are copied. */
  readonly storage?: string | undefined;
  /** The disks to adopt are not on this machine. */
  readonly isRemote: boolean;
  /** The copy is only tried, so the old VM may be running. */
  readonly isTrial?: boolean;
  /** Nothing is copied yet, so a VMware VM that runs is not refused. */
  readonly mayRun?: boolean;
}

export interface ForeignSource
  extends Pick<Conversion, 'format' | 'files' | 'networks' | 'omissions' | 'unusedMappings'> {
  readonly vm: VmSource;
  /** The disks that `qemu-img` does not copy: their sizes by name, and what writes them. */
  readonly ownCopy?: { readonly sizes: ReadonlyMap<string, number>; readonly write: WriteDisks };
  /** For a trial: the labels of the disks that a guest is writing to, or that are read only up to a snapshot. */
  readonly running?: { readonly read: 'live' | 'snapshot'; readonly disks: readonly string[] };
  /** A VM file cannot name its disks. */
  readonly needsImport?: boolean;
  /** For each temporary file, its name once the user has unpacked the package. */
  readonly unpacked: ReadonlyMap<string, string>;
}

export async function readSource(
  file: string,
  options: SourceOptions,
  context: PackageContext,
): Promise<ForeignSource> {
  const descriptor = await descriptorOf(file, options, context);
  const text = await readText(descriptor, definitionKind);
  if (isVmx(text))
    throw new UsageError(
      `${fileLabel(file)} defines a VMware VM.`,
      "Name the file that ends in .vmx, in the VM's folder.",
    );
  const folder = descriptor === '-' ? '.' : dirname(descriptor);
  const lacks = async ({ path }: NeededFile) => path === null || isAbsent(resolve(folder, path));
  const { conversion } = await withoutAbsent(file, text, { ...options, exists: existsSync }, lacks);
  const ovf = conversion.format === 'ovf' ? await OvfPackage.open(descriptor, text, context) : null;
  const mapper = new Mapper(options.disks);
  const paths = new Map<string, string>();
  const unpacked = new Map<string, string>();
  const take = async (needed: NeededFile, name: string): Promise<string> => {
    if (!needed.inPackage || ovf === null) return resolve(folder, name);
    const path = await ovf.take(name, needed);
    const lasting = ovf.pathOf(needed.gzip ? plainName(name) : name);
    if (descriptor !== file)
      unpacked.set(path, relative(`${await context.scratch.path()}/package`, lasting));
    else if (needed.gzip) unpacked.set(path, lasting);
    return path;
  };
  const live: string[] = [];
  for (const needed of conversion.files) {
    const path = await take(needed, needed.path ?? '');
    const isLive = !needed.inPackage && (await checkUse(needed, path, options));
    const isDisk = needed.disk.startsWith('disk');
    if (isDisk && needed.format === 'raw' && options.disks?.[needed.label]) await assertRaw(path);
    if (isLive && isDisk) live.push(needed.label);
    paths.set(needed.disk, isLive && !isDisk ? await copyOfState(needed, path, context) : path);
  }
  const disks: DiskSource[] = [];
  for (const [index, disk] of conversion.vm.disks.entries()) {
    const needed = conversion.files.find((one) => one.disk === `disk${index}`);
    const path = paths.get(`disk${index}`);
    if (disk.path !== undefined && !options.isRemote) await assertNotInUse(disk.path);
    const isNew = (disk.path ?? disk.image) === undefined;
    const folders = options.backingFolders;
    const image =
      needed && path !== undefined
        ? await imageOf(path, { needed, folders, mapper, take: (name) => take(needed, name) })
        : undefined;
    const from = image && live.includes(needed?.label ?? '') ? { ...image, isLive: true } : image;
    const sizeBytes = needed && from && (await largerCapacity(needed, from));
    disks.push({
      ...disk,
      ...defined({ from, sizeBytes, storage: isNew ? options.storage : undefined }),
    });
  }
  const [cdrom, cdrom2, efivars, tpmState] = ['cdrom', 'cdrom2', 'efivars', tpmName].map((name) =>
    paths.get(name),
  );
  const notes = [
    ...(ovf?.isSigned ? [unverifiedSignature] : []),
    ...(options.isRemote && disks.some(({ path }) => path) ? [uncheckedAdoption] : []),
  ];
  const usedByChains = Object.keys(options.disks ?? {}).filter(
    (key) => !mapper.unused.includes(key),
  );
  return {
    format: conversion.format,
    files: conversion.files,
    networks: conversion.networks,
    unpacked,
    ...(live.length > 0 && { running: { read: 'live', disks: live } }),
    vm: { ...conversion.vm, disks, ...defined({ cdrom, cdrom2, efivars, tpmState }) },
    omissions: [...conversion.omissions, ...notes],
    unusedMappings: conversion.unusedMappings.filter((key) => !usedByChains.includes(key)),
  };
}

async function descriptorOf(
  file: string,
  options: SourceOptions,
  context: PackageContext,
): Promise<string> {
  await assertMayBeDefinition(file);
  const kind = await archiveKind(file);
  if (kind === null) return file;
  const bar = progressBar(context.session, `unpacking ${file}`);
  const onDescriptor = async (path: string): Promise<void> => {
    const conversion = converted(file, await readText(path, definitionKind), options);
    // Any other definition could name files of this machine.
    if (conversion.format !== 'ovf')
      throw new UsageError(`The descriptor in ${file} is not OVF.`, '');
    assertMapped(conversion);
  };
  return unpackOva(file, kind, { ...context, onProgress: bar.update, onDescriptor }).finally(
    bar.end,
  );
}

export function converted(file: string, text: string, options: ConversionOptions): Conversion {
  try {
    const conversion = convertDefinition(text, options);
    if (conversion.format === 'ovf' || !/\.ov[af]$/i.test(file)) return conversion;
    throw new UsageError(
      `${file} is named like an OVF package, but is a ${conversion.format} definition.`,
      '',
    );
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    throw new UsageError(`${fileLabel(file)}: ${error.message}`, error.hint);
  }
}

/** Converts again, without the optional files that are lacking. `absent` has their labels. */
export async function withoutAbsent(
  file: string,
  text: string,
  options: ConversionOptions,
  lacks: (needed: NeededFile) => Promise<boolean>,
): Promise<{ conversion: Conversion; absent: string[] }> {
  const absent: string[] = [];
  for (;;) {
    const conversion = converted(file, text, { ...options, absent });
    const known = absent.length;
    for (const needed of conversion.files)
      if (needed.optional && (await lacks(needed))) absent.push(needed.label);
    if (absent.length > known) continue;
    assertMapped(conversion);
    return { conversion, absent };
  }
}

/** A file that this user may not see is not absent. */
function isAbsent(path: string): Promise<boolean> {
  return stat(path).then(
    () => false,
    ({ code }: NodeJS.ErrnoException) => code === 'ENOENT',
  );
}

export function assertMapped({ files, networks }: Conversion): void {
  const quoted = (text: string): string => (/^[\w./=:-]+$/.test(text) ? text : `'${text}'`);
  const lines = [
    ...networks
      .filter(({ attached }) => !attached)
      .map(
        ({ label, network }) =>
          `${label} is on the network ${JSON.stringify(network)}. Name its bridge: --map-network ${quoted(`${network}=BRIDGE`)}`,
      ),
    ...files
      .filter(({ path, optional }) => path === null && !optional)
      .map(({ disk, label, source }) => {
        const volume = disk.startsWith('disk') ? /^([\w.-]+(?:\/[\w.-]+)?):/.exec(source) : null;
        const storage = volume?.[1];
        const others =
          storage === undefined ? `${label}=none` : `${storage}=FOLDER or ${storage}=ceph:STORAGE`;
        return `${label} is at ${source}. Say where that is: --map-disk ${label}=FILE, or ${others}`;
      }),
  ];
  if (lines.length > 0) throw new FileError(lines, '');
}

/** Refuses a file that is missing. Resolves with whether a guest has it open, which only a trial accepts. */
async function checkUse(
  { label, disk }: NeededFile,
  path: string,
  { isTrial }: SourceOptions,
): Promise<boolean> {
  if (await isAbsent(path)) {
    const hint = `Say where it is with \`--map-disk ${label}=FILE\`, or leave it out with \`--map-disk ${label}=none\`.`;
    throw new UsageError(`${label} is missing: there is no file ${path}.`, hint);
  }
  // Other VMs may have the same ISO image in their drives.
  if (disk.startsWith('cdrom') || (await stat(path).catch(() => null))?.isDirectory()) return false;
  if (isTrial === true) return isInUse(path);
  await assertNotInUse(path);
  return false;
}

async function assertRaw(path: string): Promise<void> {
  const problem = rawReplacementProblem(path, await readHead(path));
  if (problem !== null) throw new UsageError(`${problem.text}.`, problem.hint);
}

/** UEFI variables and TPM state are small, so they are taken from a running VM in one go. */
async function copyOfState(
  { disk }: NeededFile,
  path: string,
  { scratch }: PackageContext,
): Promise<string> {
  const copy = resolve(await scratch.path(), `live-${disk}`);
  await writeFile(copy, createReadStream(path, { end: maxStateBytes - 1 }), { mode: 0o600 });
  return copy;
}

/** An image whose format nobody has stated may name no other file. */
async function imageOf(file: string, rules: ChainRules): Promise<DiskSource['from']> {
  const { needed } = rules;
  if (needed.format === null) return { file };
  const format = imageFormats.find((one) => one === needed.format);
  if (format === undefined) {
    const hint = `Convert it with \`qemu-img convert -O qcow2\`, and add \`--map-disk ${needed.label}=NEW.qcow2\`.`;
    throw new UsageError(
      `${needed.label} has the format ${needed.format}, which cannot be imported.`,
      hint,
    );
  }
  return { file, format, ...(await backingChain(file, format, rules)) };
}

/** A package's disk has its stated capacity, of which the image may fill only the start. */
async function largerCapacity(
  { inPackage, sizeBytes }: NeededFile,
  { file, format }: NonNullable<DiskSource['from']>,
): Promise<number | undefined> {
  if (!inPackage || sizeBytes === null || sizeBytes <= (await virtualSize(file, format)))
    return undefined;
  return diskBytesFor(sizeBytes);
}

/** A package's disk must not exceed its stated capacity. A volume may be rounded up, but one that is smaller was cut. */
export function assertStatedSizes({ files }: ForeignSource, { images }: ImportPlan): void {
  for (const { disk, label, sizeBytes: stated, inPackage } of files) {
    const image = images.get(disk);
    if (image === undefined || stated === null || !disk.startsWith('disk')) continue;
    const excess = inPackage ? image.sizeBytes - stated : stated - image.sizeBytes;
    if (excess < 2 ** 20) continue;
    throw new UsageError(
      `${label} holds a disk of ${roundSize(image.sizeBytes)}, and the definition states ${roundSize(stated)}.`,
      'Check that the file is complete and belongs to this VM. If so, correct the size in the definition.',
    );
  }
}

// Reads the VMs of YAML files (`vm create -f vm.yaml`). A file holds one VM, a list of VMs, or several documents of
// either kind. All mistakes of a file are reported together.

import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import { OfflineCheck } from '../../manager/vms/definition/offline-check.ts';
import { bandwidthKeys, bandwidthRange, type DiskLimits } from '../../model/disk-limits.ts';
import { hasHiddenSecrets, withSecretsOf } from '../../model/hidden-secrets.ts';
import { isHostSource } from '../../model/images/image.ts';
import { limits } from '../../model/limits.ts';
import { foldName } from '../../model/names.ts';
import { defaultPolicy } from '../../model/policy.ts';
import { formatDuration } from '../../model/quantities.ts';
import { diskFormats } from '../../model/vm/path-disk.ts';
import type { SettingType } from '../../model/vm/settings/setting.ts';
import { settingKeys, settingOf } from '../../model/vm/settings/values.ts';
import { choiceOf, fileKeyOf } from '../../model/vm/settings/words.ts';
import type { CloudInitBody } from '../../schema/vm/devices.ts';
import type { VmReply } from '../../schema/vm/vm.ts';
import type { VmRequestBody } from '../../schema/vm/vm-request.ts';
import { YamlFile } from '../../yaml/documents.ts';
import { meantKey, unknownKey } from '../../yaml/nearest.ts';
import { resolvePath, withHome } from '../../yaml/paths.ts';
import type { Place } from '../../yaml/place.ts';
import { fileLabel, InvalidFile } from '../../yaml/problems.ts';
import { diskSizeAt, durationAt, memorySizeAt, sizeAt } from '../../yaml/scalars.ts';
import { readBySchema } from '../../yaml/schema.ts';
import { readYamlText } from '../../yaml/text-file.ts';
import { type VmSource, withoutImages } from '../images/import.ts';
import { FileError, UsageError } from '../shell/failure.ts';
import { mistakesOf } from '../shell/input.ts';
import { defined } from '../shell/settings.ts';
import { type DiskSource } from '../values/disk-argument.ts';
import { readSshKeys, readUnattend, readUserData } from './cloud-init-files.ts';
import { RenamedVmFileSchema, type VmFile, VmFileSchema } from './vm-file-schema.ts';

const vmFileKind = { what: 'a VM file', maxBytes: 2 ** 20 };
const settingsByFileKey = new Map(settingKeys.map((key) => [fileKeyOf(key), key]));
const groupsKey = 'firewallGroups';
const collectionKeys = ['vms', groupsKey];

export interface VmFileOptions {
  /** Overrides the name in the file, which must then have only one VM. */
  readonly name?: string | undefined;
  /** Whether an image or ISO file that does not exist is a mistake. A VM that exists does not need them any more. */
  readonly needsImages?: boolean;
  /** The VMs may exist, with user data that a new VM could not have. */
  readonly mayExist?: boolean;
  /** Finds the VM whose secrets the file hides. */
  readonly presentVm?: (name: string) => Promise<VmReply | undefined>;
  /** Gets remarks on valid values, such as which size `2GB` was taken for. */
  readonly note?: (text: string) => void;
  /** Reads the value of a document's key `firewallGroups`. Without it, that key is a mistake. */
  readonly readGroups?: (list: Place, file: string) => void;
}

/** What the VMs of one command share. */
interface Batch extends VmFileOptions {
  readonly check: OfflineCheck;
  /** Where each name was first seen. */
  readonly names: Map<string, string>;
  /** Number of mistakes that a host would have refused. */
  refusals: number;
}

/** Returns all VMs of the files in their order; `-` is standard input. Relative paths start at a file's folder. Throws
 * UsageError. */
export async function readVmFiles(
  files: readonly string[],
  options: VmFileOptions = {},
): Promise<VmSource[]> {
  const batch: Batch = { ...options, check: new OfflineCheck(), names: new Map(), refusals: 0 };
  const vms: VmSource[] = [];
  const mistakes: string[] = [];
  for (const file of new Set(files)) {
    try {
      vms.push(...(await vmsOf(file, batch)));
    } catch (error) {
      // Scripts know the status of a host's refusal for a file that is only wrong in that way.
      const isRefusal = error instanceof InvalidFile && error.problems.length === batch.refusals;
      if (isRefusal && files.length === 1) throw error;
      mistakes.push(...mistakesOf(error));
    }
  }
  if (mistakes.length > 0) throw new FileError(mistakes, '');
  if (options.name === undefined || vms.length === 1) return vms;
  throw new UsageError(
    `The name ${options.name} can stand for only one VM, and there are ${vms.length}.`,
    'Leave the name out.',
  );
}

async function vmsOf(file: string, batch: Batch): Promise<VmSource[]> {
  const yaml = new YamlFile(await readYamlText(file, vmFileKind), file);
  const vms: VmSource[] = [];
  for (const root of yaml.documents.filter((one) => isCollection(one) && one.has(groupsKey))) {
    if (batch.readGroups) batch.readGroups(root.child(groupsKey), file);
    else root.child(groupsKey).report('only `holdfast apply` takes firewall groups');
  }
  for (const place of yaml.documents.flatMap(vmPlaces)) vms.push(await readVm(place, file, batch));
  yaml.assertValid();
  for (const note of yaml.notes()) batch.note?.(note);
  return vms;
}

/** Whether the document has its lists under the keys `vms` and `firewallGroups`, of which one may be misspelt. */
function isCollection(root: Place): boolean {
  return (
    !root.has('name') &&
    root.keys().some((key) => collectionKeys.includes(key) || meantKey(key, [groupsKey]))
  );
}

function vmPlaces(root: Place): Place[] {
  if (isCollection(root)) {
    for (const key of root.keys().filter((one) => !collectionKeys.includes(one)))
      root.child(key).report(unknownKey(key, collectionKeys));
    if (!root.has('vms')) return [];
  }
  const list = isCollection(root) ? root.child('vms') : root;
  const items = list.items() ?? [list];
  if (items.length === 0) list.report('the list has no VM');
  return items;
}

/** The result is usable only if no problem was reported. */
async function readVm(place: Place, file: string, batch: Batch): Promise<VmSource> {
  const schema = batch.name === undefined ? VmFileSchema : RenamedVmFileSchema;
  const spec: VmFile = readBySchema(place, schema);
  const near = (path: string): string => resolvePath(dirname(file), path);
  const image = (at: Place, path: string): string => {
    if (isHostSource(path)) return path;
    if (batch.needsImages && !existsSync(near(path))) at.report(`there is no file ${near(path)}`);
    return near(path);
  };
  const { memory: _, disks, cdrom, cdrom2, cloudInit, policy, storageHosts, ...rest } = spec;
  const written: VmSource = {
    ...withApiSettings(place, rest),
    name: batch.name ?? spec.name,
    memoryBytes: memorySizeAt(place.child('memory')) ?? limits.minMemoryBytes,
    disks: disks.map((disk, index) => readDisk(place.at(['disks', index]), disk, image)),
    ...defined({
      hosts: storageHosts,
      policy: wholePolicy(place, policy),
      cdrom: cdrom && image(place.child('cdrom'), cdrom),
      cdrom2: cdrom2 && image(place.child('cdrom2'), cdrom2),
      efivars: spec.efivars && image(place.child('efivars'), spec.efivars),
      tpmState: spec.tpmState && image(place.child('tpmState'), spec.tpmState),
      cloudInit: cloudInit && (await withFiles(place.child('cloudInit'), cloudInit, near)),
    }),
  };
  const vm = await withSecrets(written, batch);
  for (const index of policy === undefined ? [] : disks.keys()) {
    const own = place.at(['disks', index, 'policy']);
    if (own.keys().length > 0 && !own.has('failuresToTolerate')) {
      own.report("expected `failuresToTolerate`: a disk's policy takes nothing from its VM's");
    }
  }
  const first = batch.names.get(foldName(vm.name));
  if (first === undefined) batch.names.set(foldName(vm.name), `${fileLabel(file)}:${place.line}`);
  else if (batch.name === undefined) {
    place.child('name').report(`duplicate VM name ${vm.name}; the first is at ${first}`);
  }
  const request = withoutImages(vm, limits.minDiskBytes);
  for (const { path, message } of await batch.check.problemsOf(request, batch.mayExist)) {
    // A value that was left out as invalid may cause a refusal of the values around it.
    const at = place.at(path);
    const around = place.at(path[0] === 'policy' ? ['disks'] : path.slice(0, 2));
    const follows = at.isFaulty || around.isFaulty;
    if (follows) continue;
    at.report(message);
    batch.refusals += 1;
  }
  return vm;
}

async function withSecrets(written: VmSource, { presentVm, note }: Batch): Promise<VmSource> {
  if (!hasHiddenSecrets(written)) return written;
  const { vm, missing } = withSecretsOf(written, (await presentVm?.(written.name))?.spec);
  const how = 'Write it into the file, or export the VM with --with-secrets';
  for (const what of missing)
    note?.(`VM ${vm.name} does not get ${what}, which its file hides. ${how}`);
  return vm;
}

/** Gives the settings the keys, words and units of the API. */
function withApiSettings<Keys extends object>(place: Place, given: Keys): Keys {
  const entries = Object.entries(given).flatMap(([name, written]) => {
    const key = settingsByFileKey.get(name);
    if (key === undefined) return [[name, written]];
    const value = apiValue(place.child(name), settingOf(key).type, written);
    return value === undefined ? [] : [[key, value]];
  });
  return Object.fromEntries(entries) as Keys;
}

function apiValue(place: Place, type: SettingType, written: unknown): unknown {
  if (type.kind === 'duration') return durationIn(place, type);
  if (type.kind === 'memory') return memorySizeAt(place);
  return type.kind === 'choice' ? choiceOf(type, written) : written;
}

function durationIn(place: Place, { min, max }: { min: number; max: number }): number | undefined {
  const ms = durationAt(place) ?? min;
  if (ms >= min && ms <= max) return Math.round(ms);
  return place.expected(`a duration from ${formatDuration(min)} to ${formatDuration(max)}`);
}

/** `owner` is the place of the VM or the disk. */
function wholePolicy(owner: Place, policy: VmFile['policy']): VmRequestBody['policy'] {
  if (typeof policy !== 'object') return policy;
  const { limits: given, ...layout } = policy;
  const rates = given && { limits: readLimits(owner.at(['policy', 'limits']), given) };
  return { ...defaultPolicy, ...layout, ...rates };
}

function readDisk(
  place: Place,
  disk: VmFile['disks'][number],
  image: (at: Place, path: string) => string,
): DiskSource {
  const sized = (at: Place) => ({ sizeBytes: diskSizeAt(at) ?? limits.minDiskBytes });
  if (typeof disk !== 'object') return sized(place);
  const { size, from, path, format, policy, required, storage } = disk;
  const isNew = place.has('size') || place.has('from');
  if (place.has('image')) {
    if (isNew && !place.isFaulty) {
      place.report('`image` adopts an existing RBD image, and excludes `size` and `from`');
      place.reject();
    }
  } else if (isNew === place.has('path') && !place.isFaulty) {
    place.report(
      'expected `size` (a new disk), `from` (an image to import) or `path` (a disk on shared storage)',
    );
    place.reject();
  }
  const common = {
    ...(size === undefined ? {} : sized(place.child('size'))),
    ...defined({ path: path && withHome(path), policy: wholePolicy(place, policy), required }),
    ...defined({
      storage,
      image: disk.image,
      scratch: disk.scratch,
      full: disk.full,
      backup: disk.backup,
    }),
    ...defined({ label: disk.label, bus: disk.bus, serial: disk.serial, unfenced: disk.unfenced }),
    ...(disk.limits && { limits: readLimits(place.child('limits'), disk.limits) }),
  };
  const { backingFormats } = disk;
  if (backingFormats !== undefined && backingFormats.length !== disk.backingFiles?.length)
    place.child('backingFormats').report('expected one format for each of `backingFiles`');
  const backingFiles = disk.backingFiles?.map((file, index) =>
    image(place.at(['backingFiles', index]), file),
  );
  if (from !== undefined) {
    return {
      ...common,
      from: {
        file: image(place.child('from'), from),
        ...defined({ format, backingFiles, backingFormats }),
      },
    };
  }
  if (backingFiles !== undefined) place.child('backingFiles').report('needs `from`');
  const stored = diskFormats.find((one) => one === format);
  if (stored !== format) {
    place.child('format').expected(diskFormats.join(' or '), 'import such an image with `from`');
  }
  return { ...common, ...defined({ format: stored }) };
}

function readLimits(place: Place, given: object): DiskLimits {
  const sizes = bandwidthKeys
    .filter((key) => key in given)
    .map((key) => [key, sizeAt(place.child(key), bandwidthRange) ?? bandwidthRange.minBytes]);
  return { ...given, ...Object.fromEntries(sizes) };
}

async function withFiles(
  place: Place,
  seed: NonNullable<VmFile['cloudInit']>,
  near: (path: string) => string,
): Promise<CloudInitBody> {
  const { sshKeyFiles = [], userDataFile: _data, unattendFile: _answers, ...plain } = seed;
  const reportAt = (at: Place) => (error: unknown) => {
    if (!(error instanceof UsageError)) throw error;
    return at.report(`${error.message} ${error.hint}`.trim());
  };
  const sshKeys = (plain.sshKeys ?? []).map((key) => key.trim());
  for (const [index, path] of sshKeyFiles.entries()) {
    const keys = await readSshKeys(near(path)).catch(reportAt(place.at(['sshKeyFiles', index])));
    sshKeys.push(...(keys ?? []));
  }
  async function fromFile(key: 'userData' | 'unattend', read: (file: string) => Promise<string>) {
    const [at, file] = [place.child(`${key}File`), seed[`${key}File`]];
    if (plain[key] !== undefined && file !== undefined) at.report(`excludes ${key}; give only one`);
    return file && (await read(near(file)).catch(reportAt(at)));
  }
  const texts = defined({
    userData: await fromFile('userData', readUserData),
    unattend: await fromFile('unattend', readUnattend),
  });
  return { ...plain, ...(sshKeys.length === 0 ? {} : { sshKeys }), ...texts };
}

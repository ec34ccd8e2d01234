// Finds the VM that an earlier run has made of a source, and says what has changed since. A UUID alone does not tell,
// because clones may share it. See docs/reference/move-file.md.

import { dirname } from 'node:path';
import type { Mapping } from '../../../import/mappings.ts';
import type { ImportTraits } from '../../../model/vm/import-mark.ts';
import { importTraitLimits } from '../../../schema/vm/import-mark.ts';
import type { VmReply } from '../../../schema/vm/vm.ts';
import { UsageError } from '../../shell/failure.ts';
import { defined } from '../../shell/settings.ts';
import { digestOf } from '../digest.ts';
import { ownUuidHint } from '../identity-clash.ts';
import type { ImportContext } from '../importer.ts';
import type { ForeignSource } from '../source.ts';
import { disksStampOf, type SourceId } from './source-id.ts';

/** Returns the VMs that were made of this source. Throws if one may be made of it, or of a clone. */
export async function earlierImports(
  source: SourceId,
  location: string,
  vms: readonly VmReply[],
  { options }: ImportContext,
): Promise<VmReply[]> {
  const own = vms.filter(({ spec }) => spec.imported?.id === source.id);
  const relatives = vms.filter(({ spec }) => spec.imported?.traits?.family === source.family);
  if (own.length > 0 || relatives.length === 0) return own;
  const disks = await disksStampOf(source, options);
  const verdicts = await Promise.all(relatives.map((vm) => isSame(vm, source, location, disks)));
  const same = relatives.filter((_, at) => verdicts[at] === true);
  const doubtful = relatives.find((_, at) => verdicts[at] === null);
  if (same.length > 0 || doubtful === undefined) return same;
  const { name, spec, importing } = doubtful;
  const ifSame =
    importing === undefined
      ? 'delete this entry'
      : 'run the command again when its import has ended';
  throw new UsageError(
    `${location} is either the old VM of ${name}, which was imported from ${spec.imported?.location}, or a copy of it. Its files do not tell which.`,
    `If it is the same VM, ${ifSame}. Otherwise, ${ownUuidHint.entry}.`,
  );
}

/** Null: it cannot be told. */
async function isSame(
  { spec: { imported }, importing }: VmReply,
  source: SourceId,
  location: string,
  disks: string | undefined,
): Promise<boolean | null> {
  const { instance, disks: copied } = imported?.traits ?? {};
  // A half-copied disk is continued only if it is unchanged, so a wrong guess costs only that copy.
  const fits = importing === 'interrupted' || (disks !== undefined && disks === copied);
  if (imported?.location === location) return fits || null;
  const areKnown = instance !== undefined && source.instance !== undefined;
  if (areKnown && instance !== source.instance) return false;
  const old = await lookAt(imported?.location ?? '', source, location);
  if (old === 'same file' || old === 'other file') return old === 'same file';
  // A copy of a VM's folder has vCenter's UUID too, until it is registered.
  return fits || (areKnown && old === 'gone') || null;
}

/** What is at the place of an earlier import. Only the host of the present source is asked. */
async function lookAt(
  earlier: string,
  { store, path }: SourceId,
  location: string,
): Promise<'same file' | 'other file' | 'gone' | 'unknown'> {
  const [host, choice] = location.split(path);
  if (host === undefined || choice === undefined) return 'unknown';
  if (!earlier.startsWith(`${host}/`) || !earlier.endsWith(choice)) return 'unknown';
  const oldPath = earlier.slice(host.length, earlier.length - choice.length);
  const [old, present] = await Promise.all([store.status(oldPath), store.status(path)]);
  if (old === null) {
    // A datastore that is not mounted looks empty.
    const others = await store.list?.(dirname(dirname(oldPath))).catch(() => []);
    return others?.length ? 'gone' : 'unknown';
  }
  const isAlias =
    (old.inode !== undefined &&
      old.inode === present?.inode &&
      old.modified === present.modified) ||
    (await store.realPath(oldPath)) === (await store.realPath(path));
  return isAlias ? 'same file' : 'other file';
}

/** What a new VM records, apart from the stamp of its disks, which is known only at the end. */
export function traitsOf(
  { family, instance }: SourceId,
  { networks, files, unusedMappings }: ForeignSource,
  context: ImportContext,
): ImportTraits {
  const { options } = context;
  const keys = Object.keys({ ...options.networks, ...options.disks, ...options.devices });
  const all = new Set([
    ...keys.filter((key) => !unusedMappings.includes(key)),
    ...networks.flatMap(({ label, network }) => [label, network]),
    ...files.map(({ label }) => label),
  ]);
  const names = [...all]
    .filter(({ length }) => length > 0 && length <= importTraitLimits.length)
    .slice(0, importTraitLimits.count);
  return { family, ...defined({ instance }), names, options: optionDigests(names, context) };
}

/** Only the mappings of `names` count, so that one for another VM is no change. */
function optionDigests(
  names: readonly string[],
  { options, settings, converts, staticIp }: ImportContext,
): Record<string, string> {
  const { name, storage, diskBus, nicModel } = options;
  const { policy, project, cpuModel, uuid } = settings;
  // Another machine has its own mounts, and the stamp of the disks tells whether a path leads to other files.
  const targets = (mapping: Mapping = {}) =>
    names.map((it) => (Object.hasOwn(mapping, it) ? mapping[it]?.replace(/^\/.*/s, '/') : null));
  const values = {
    ...{ name, uuid, policy, storage, project, cpuModel, diskBus, nicModel, convert: converts },
    staticIp,
    networks: targets(options.networks),
    mapDisk: targets(options.disks),
    mapDevice: targets(options.devices),
  };
  return Object.fromEntries(
    Object.entries(values).map(([key, value]) => [key, digestOf([value]).slice(0, 8)]),
  );
}

export interface Changes {
  /** `disks`, and the keys of the options. */
  readonly changed: readonly string[];
  readonly notes: readonly string[];
}

/** What has changed in a VM's source or entry since its import. `source` is null if the source cannot be read. */
export async function changesSince(
  { name, spec }: VmReply,
  source: SourceId | null,
  context: ImportContext,
): Promise<Changes> {
  const { disks: copied, names = [], options: earlier = {} } = spec.imported?.traits ?? {};
  const disks = copied && source ? await disksStampOf(source, context.options) : undefined;
  const present = optionDigests(names, context);
  // A conversion that is still to come gets the present addresses.
  const isOpen = (key: string) => key === 'staticIp' && spec.imported?.awaitsConversion === true;
  const options = Object.keys(earlier).filter(
    (key) => earlier[key] !== present[key] && !isOpen(key),
  );
  const hasNewData = disks !== undefined && disks !== copied;
  const again = `run \`holdfast vm remove ${name} --purge\`, which deletes its disks here, and then this command again`;
  const notes = [
    hasNewData &&
      `The old VM's disks have changed since the import, and ${name} lacks those changes. To get them, ${again}.`,
    copied !== undefined &&
      disks === undefined &&
      "The old VM's disks cannot be read, so it is unknown whether they have changed since the import.",
    options.length > 0 &&
      `These options have changed since the import, and were not applied: ${options.join(', ')}. Change the VM itself, or ${again}.`,
  ];
  return {
    changed: [...(hasNewData ? ['disks'] : []), ...options],
    notes: notes.filter((it) => it !== false),
  };
}

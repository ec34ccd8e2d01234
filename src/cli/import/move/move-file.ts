// Reads a move file: the VMs of an estate, each with its source, its options and its wave.

import { dirname, resolve } from 'node:path';
import { Type } from 'typebox';
import { isSpecialTarget, type Mapping, networkTargetPattern } from '../../../import/mappings.ts';
import { foldName } from '../../../model/names.ts';
import { vlanBounds } from '../../../model/network/vlan-ranges.ts';
import { addressProblem } from '../../../model/vm/cloud-init.ts';
import { diskBuses } from '../../../model/vm/disk-settings.ts';
import { nicModels, nicNames } from '../../../model/vm/nic.ts';
import { parseCheck } from '../../../model/vm/service-checks.ts';
import { bridgePlaceholder } from '../../../planning/move-file.ts';
import { closed, Flag, type Infer, Name, VmName } from '../../../schema/common.ts';
import { GuestConversionRequestSchema } from '../../../schema/vm/guest-conversion.ts';
import { VmRequestSchema } from '../../../schema/vm/vm-request.ts';
import { YamlFile } from '../../../yaml/documents.ts';
import type { Place } from '../../../yaml/place.ts';
import { InvalidFile } from '../../../yaml/problems.ts';
import { readBySchema } from '../../../yaml/schema.ts';
import { readYamlText } from '../../../yaml/text-file.ts';
import { FileError, UsageError } from '../../shell/failure.ts';
import { withHome } from '../../shell/settings.ts';
import { below, datastoreUrl, isUrl, locationOf } from '../datastores.ts';
import { kindOf } from '../inputs.ts';

/** `--wave` takes this word for every wave. */
export const allWaves = 'all';

const text = (description: string) => Type.String({ minLength: 1, maxLength: 1000, description });
const mapOf = (description: string) => Type.Record(Type.String(), text(description));
const Networks = Type.Record(
  Type.String(),
  Type.String({
    pattern: `^${networkTargetPattern}$`,
    description: 'a bridge such as br0, br0,vlan=20 or br0,firewall=GROUP, or user, or none',
  }),
);

/** Each is the option of `vm import` with the same name. */
const OptionsSchema = Type.Partial(
  closed({
    policy: VmRequestSchema.properties.policy,
    storage: Name,
    project: Name,
    cpuModel: VmRequestSchema.properties.cpuModel,
    diskBus: Type.Enum([...diskBuses], { description: diskBuses.join(', ') }),
    nicModel: Type.Enum([...nicModels], { description: nicModels.join(', ') }),
    convert: Flag,
    warm: Flag,
    mapDisk: mapOf('a path, ceph:STORAGE or none'),
    mapDevice: mapOf('POOL, POOL:optional or none'),
    allowBacking: Type.Array(text('the path of a folder')),
    check: Type.Array(text('tcp:[ADDRESS:]PORT or exec:COMMAND')),
  }),
  { additionalProperties: false },
);

const EntrySchema = closed({
  source: text('"[DATASTORE] FOLDER/VM.vmx" in quotes, a path or a URL'),
  wave: Type.String({ pattern: '^\\w[\\w.-]{0,31}$', description: 'a number or a word' }),
  name: Type.Optional(VmName),
  uuid: VmRequestSchema.properties.uuid,
  vm: Type.Optional(text('the name or position of a VM in the source')),
  networks: Type.Optional(Networks),
  staticIp: GuestConversionRequestSchema.properties.staticIp,
  ...OptionsSchema.properties,
});

const MoveFileSchema = closed({
  datastores: Type.Optional(mapOf('the path or URL of a folder')),
  networks: Type.Optional(Networks),
  defaults: Type.Optional(OptionsSchema),
  vms: Type.Array(EntrySchema, { minItems: 1, description: 'a list of VMs' }),
});

export type MoveOptions = Infer<typeof OptionsSchema> & { readonly networks?: Mapping };

export interface MoveEntry extends Infer<typeof EntrySchema> {
  readonly line: number;
}

/** Its paths are absolute, and each source is a path or a URL. */
export interface MoveFile {
  readonly defaults: MoveOptions;
  readonly vms: readonly MoveEntry[];
  /** The lines of the entries of all waves, keyed by `locationOfEntry`. */
  readonly locations: ReadonlyMap<string, number>;
  /** What the entries of all waves name in the cluster. */
  readonly references: readonly Reference[];
  /** Those that are for all VMs. */
  readonly mappings: readonly { line: number; from: string; isNetwork: boolean }[];
}

interface Reference extends Pick<Place, 'line' | 'key'> {
  readonly kind: 'policy' | 'project' | 'storage';
  readonly value: string;
}

/** As the new VM records it. */
export function locationOfEntry({ source, vm }: MoveEntry): string {
  return `${locationOf(source)}${vm === undefined ? '' : `#${vm}`}`.slice(-1024);
}

/** Throws `FileError` with every mistake that needs no look at a source. */
export async function readMoveFile(file: string): Promise<MoveFile> {
  try {
    const content = await readYamlText(file, { what: 'a move file', maxBytes: 8 * 2 ** 20 });
    const yaml = new YamlFile(content, file);
    const read = moveFileAt(yaml.onlyDocument(), dirname(file));
    yaml.assertValid();
    return { ...read, locations: new Map(read.vms.map((it) => [locationOfEntry(it), it.line])) };
  } catch (error) {
    if (error instanceof InvalidFile) throw new FileError(error.lines, 'Nothing was copied.');
    throw new UsageError((error as Error).message, '');
  }
}

function moveFileAt(root: Place, folder: string): Omit<MoveFile, 'locations'> {
  const { datastores = {}, networks = {}, defaults = {}, vms } = readBySchema(root, MoveFileSchema);
  const pathOf = (name: string): string => (isUrl(name) ? name : resolve(folder, withHome(name)));
  for (const [name, where] of Object.entries(datastores))
    if (isUrl(where)) checkUrl(root.at(['datastores', name]), where, 'folder');
  const sourceAt = (place: Place, source: string): string => {
    const [, store, path = ''] = /^\[(.+?)\] *(.+)$/.exec(source) ?? [];
    if (store === undefined) return pathOf(source);
    if (!root.child('datastores').has(store))
      place.report(`the datastore ${JSON.stringify(store)} is not among the datastores`);
    if (root.at(['datastores', store]).isFaulty || place.isFaulty) place.reject();
    return Object.hasOwn(datastores, store) ? below(pathOf(datastores[store] ?? ''), path) : '';
  };
  const withPaths = <Options extends MoveOptions>(options: Options): Options => {
    const { mapDisk = {}, allowBacking = [] } = options;
    const disks = Object.entries(mapDisk).map(
      ([from, to]) => [from, isSpecialTarget(to) ? to : pathOf(to)] as const,
    );
    return {
      ...options,
      mapDisk: Object.fromEntries(disks),
      allowBacking: allowBacking.map(pathOf),
    };
  };
  checkNetworks(root.child('networks'), networks);
  checkOptions(root.child('defaults'), defaults, {});
  const firstLines = new Map<string, number>();
  const once = (place: Place, value: string): void => {
    const line = firstLines.get(value);
    if (line === undefined) firstLines.set(value, place.line);
    else place.report(`is in line ${line} already`);
  };
  const entries = vms.map((entry, index) => {
    const place = root.at(['vms', index]);
    const source = sourceAt(place.child('source'), entry.source);
    if (!isUrl(source) || checkUrl(place.child('source'), source, 'vm'))
      once(place.child('source'), `source ${locationOf(source)} ${entry.vm}`);
    if (entry.name !== undefined) once(place.child('name'), `name ${foldName(entry.name)}`);
    if (entry.wave === allWaves)
      place.child('wave').report(`"${allWaves}" stands for every wave; choose another word`);
    if (entry.warm === true && kindOf(source) !== 'vmx' && !place.child('source').isFaulty)
      place.child('warm').report('works only with the .vmx files of VMware');
    checkNetworks(place.child('networks'), entry.networks ?? {});
    checkOptions(place, entry, defaults);
    checkStaticIp(place.child('staticIp'), entry.staticIp, entry.convert ?? defaults.convert);
    return { ...withPaths(entry), source, line: place.line };
  });
  const references = [
    ...referencesAt(root.child('defaults'), defaults),
    ...vms.flatMap((entry, index) => referencesAt(root.at(['vms', index]), entry)),
  ];
  const mappingsAt = (path: readonly string[], mapping: Mapping = {}) =>
    Object.keys(mapping).map((from) => ({
      line: root.at([...path, from]).line,
      from,
      isNetwork: mapping === networks,
    }));
  const mappings = [
    ...mappingsAt(['networks'], networks),
    ...mappingsAt(['defaults', 'mapDisk'], defaults.mapDisk),
    ...mappingsAt(['defaults', 'mapDevice'], defaults.mapDevice),
  ];
  return { defaults: withPaths({ ...defaults, networks }), vms: entries, references, mappings };
}

function referencesAt(place: Place, options: MoveOptions): Reference[] {
  return (['policy', 'project', 'storage'] as const).flatMap((kind) => {
    const value = options[kind];
    if (typeof value !== 'string') return [];
    const { line, key } = place.child(kind);
    return { kind, value, line, key };
  });
}

function checkUrl(place: Place, url: string, kind: 'vm' | 'folder'): boolean {
  try {
    datastoreUrl(url, kind);
    return true;
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    return place.report(error.message.replace(/\.$/, '')) ?? false;
  }
}

function checkNetworks(place: Place, networks: Mapping): void {
  for (const [network, to] of Object.entries(networks)) {
    const [, bridge, vlan = 'none', vlans = 'none'] =
      new RegExp(networkTargetPattern).exec(to) ?? [];
    if (bridge === bridgePlaceholder)
      place.child(network).report(`replace ${bridgePlaceholder} by the name of a bridge, or none`);
    if (vlan !== 'none' && (Number(vlan) < 1 || Number(vlan) > 4094))
      place.child(network).report(`expected a VLAN from 1 to 4094, found ${vlan}`);
    if (vlans !== 'none' && !vlans.split(',').every(vlanBounds))
      place
        .child(network)
        .report(`expected VLANs from 2 to 4094, such as 10,20-29, found ${vlans}`);
  }
}

function checkStaticIp(place: Place, staticIp: MoveEntry['staticIp'], converts = false): void {
  if (staticIp !== undefined && !converts) place.report('needs `convert: true`');
  for (const [card, address] of Object.entries(staticIp ?? {})) {
    const problem = nicNames.includes(card)
      ? addressProblem(address)
      : 'is no card of the new VM; expected nic0, nic1 and so on';
    if (problem !== null) place.child(card).report(problem);
  }
}

function checkOptions(place: Place, own: MoveOptions, defaults: MoveOptions): void {
  const all = { ...defaults, ...own };
  const devices = ['diskBus', 'nicModel'] as const;
  const clash = devices.find((key) => all.convert && all[key] && (own.convert ?? own[key]));
  if (clash !== undefined)
    place.child(own.convert ? 'convert' : clash).report(`convert and ${clash} exclude each other`);
  for (const [index, check] of (own.check ?? []).entries())
    if (!/^(tcp:(\S+:)?\d+$|exec:)/.test(check) || typeof parseCheck(check) === 'string')
      place.at(['check', index]).expected('tcp:[ADDRESS:]PORT or exec:COMMAND');
}

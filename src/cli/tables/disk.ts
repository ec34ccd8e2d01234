// The disks of VMs, for `disk list`: each VM's definition joined with the state of its objects and storages.

import { optionalObjects } from '../../model/snapshots/dependence.ts';
import type { ObjectDisk, VmSpec } from '../../model/vm/vm.ts';
import type { ListedStorage } from '../../schema/storage/ceph.ts';
import type { ObjectReply } from '../../schema/storage/storage.ts';
import type { VmReply } from '../../schema/vm/vm.ts';
import { sizeCell } from '../shell/cells.ts';
import type { Io } from '../shell/io.ts';
import { tableOf } from '../shell/tables.ts';
import { failures } from './policy.ts';
import { type Used, usedCells } from './used-space.ts';

/** What does not apply to a kind of disk is null. */
export interface DiskEntry {
  readonly vm: string;
  readonly disk: string;
  readonly kind: 'disk' | 'path' | 'rbd' | NonNullable<ObjectDisk['media']>;
  readonly sizeBytes: number | null;
  readonly policy: ObjectReply['policy'] | null;
  readonly required: boolean;
  /** The hosts with a replica. */
  readonly hosts: readonly string[];
  /** `unknown`: the answering host has no record of the disk. */
  readonly state: 'ok' | 'degraded' | 'damaged' | 'inaccessible' | 'unknown' | null;
  readonly problems: readonly string[];
  readonly path: string | null;
  readonly format: string | null;
  /** Only for a part of a snapshot: the snapshot's name. */
  readonly snapshot?: string;
  /** Only for a layer, or a snapshot's copy of the firmware's state: the disk that it belongs to. */
  readonly of?: string;
  /** Only for a disk that backups leave out. */
  readonly backup?: false;
  /** Only for an RBD image. */
  readonly storage?: string;
  readonly image?: string;
}

export function diskEntries(
  vms: readonly VmReply[],
  objects: readonly ObjectReply[],
  storages: readonly ListedStorage[],
): DiskEntry[] {
  const byDisk = new Map(objects.map((object) => [`${object.vm}/${object.label}`, object]));
  return vms.flatMap(({ id, name: vm, spec }) => {
    const optional = optionalObjects(spec as VmSpec);
    return spec.disks.map((disk): DiskEntry => {
      const object = byDisk.get(`${id}/${disk.name}`);
      const isPath = 'path' in disk;
      const isObject = 'policy' in disk;
      const owner = spec.snapshots?.find((one) => 'snapshot' in disk && one.id === disk.snapshot);
      return {
        vm,
        disk: disk.name,
        kind: isPath ? 'path' : ((isObject ? disk.media : undefined) ?? 'disk'),
        sizeBytes: isPath ? null : disk.sizeBytes,
        policy: isObject ? (object ?? disk).policy : null,
        required: !optional.includes(disk.name),
        hosts: [...new Set(object?.components.map(({ host }) => host))],
        state: isObject ? stateOf(object) : null,
        problems: object?.problems ?? [],
        path: isPath ? disk.path : null,
        format: isPath ? disk.format : null,
        ...(owner && { snapshot: owner.name }),
        ...(disk.backup === false && { backup: false }),
        ...('of' in disk && disk.of !== undefined && { of: disk.of }),
        ...('image' in disk ? imageFields(disk, storages) : {}),
        ...('media' in disk && disk.media === 'removed' && { kind: 'removed', required: false }),
      };
    });
  });
}

/** From the best. */
const states = [null, 'ok', 'unknown', 'degraded', 'damaged', 'inaccessible'] as const;

/** Each disk once, with the worst state and the problems of its layers. Another part of a snapshot stays only if it is amiss. */
export function withoutParts(entries: readonly DiskEntry[]): DiskEntry[] {
  const layers = Map.groupBy(
    entries.filter(({ kind }) => kind === 'layer'),
    ({ vm, of }) => `${vm}/${of}`,
  );
  return entries.flatMap((entry) => {
    if (entry.kind === 'layer' || (entry.snapshot !== undefined && entry.state === 'ok')) return [];
    const own = layers.get(`${entry.vm}/${entry.disk}`) ?? [];
    const rank = Math.max(...[entry, ...own].map(({ state }) => states.indexOf(state)));
    const ofLayers = own.flatMap(({ disk, problems }) =>
      problems.filter((it) => !entry.problems.includes(it)).map((it) => `layer ${disk}: ${it}`),
    );
    return {
      ...entry,
      hosts: [...new Set([entry, ...own].flatMap(({ hosts }) => hosts))],
      state: states[rank] ?? null,
      problems: [...entry.problems, ...ofLayers],
    };
  });
}

function imageFields(
  { storage, image }: { readonly storage: string; readonly image: string },
  storages: readonly ListedStorage[],
): Partial<DiskEntry> {
  const found = storages.find(({ name }) => name === storage);
  const ofStorage = { ok: 'ok', degraded: 'degraded', unavailable: 'inaccessible' } as const;
  if (found?.missingImages?.includes(image)) {
    const problems = ['the pool does not list the image'];
    return { kind: 'rbd', storage, image, state: 'inaccessible', problems };
  }
  return {
    kind: 'rbd',
    storage,
    image,
    state: found === undefined ? 'unknown' : ofStorage[found.state],
    problems: [...new Set(found?.hosts?.flatMap(({ problem }) => problem ?? []))],
  };
}

function stateOf(object: ObjectReply | undefined): DiskEntry['state'] {
  if (object === undefined) return 'unknown';
  if (!object.accessible.accessible) return 'inaccessible';
  if (object.unreadableBytes > 0) return 'damaged';
  return object.problems.length === 0 ? 'ok' : 'degraded';
}

export function diskTable(io: Io, disks: readonly (DiskEntry & Used)[]): string {
  if (disks.length === 0) return 'There are no disks.\n';
  const used = usedCells(disks);
  return tableOf(io, disks, (disk) => ({
    DISK: `${disk.vm}/${disk.disk}`,
    SIZE: sizeCell(disk.sizeBytes),
    ...used(disk),
    TOLERATES: disk.policy === null ? '-' : failures(disk.policy),
    HOSTS: disk.hosts.join(',') || '-',
    REQUIRED: disk.required ? 'yes' : 'no',
    STATE: stateText(io, disk),
    NOTE: noteText(disk),
  }));
}

function noteText(disk: DiskEntry): string {
  const { kind, path, format, storage, image, snapshot, problems } = disk;
  const exclusion = disk.backup === false ? ['not backed up'] : [];
  if (path !== null) return [`${path} (${format})`, ...exclusion].join('; ');
  const place = image === undefined ? [] : [`storage ${storage}, image ${image}`];
  const part = kind === 'layer' ? 'writes after snapshot' : 'part of snapshot';
  const origin = snapshot === undefined ? [] : [`${part} ${snapshot}`];
  const removal = kind === 'removed' ? ['removed, kept for snapshots'] : [];
  return [...removal, ...place, ...origin, ...exclusion, ...problems].join('; ');
}

function stateText(io: Io, { state }: DiskEntry): string {
  if (state === null || state === 'ok') return state ?? '-';
  return io.style(state === 'inaccessible' || state === 'damaged' ? 'red' : 'yellow', state);
}

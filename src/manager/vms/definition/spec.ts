// The beginning of a new VM's definition, as far as it needs no cluster: its settings and disks. Omitted values get their
// defaults; an invalid one is refused with `bad-request`, naming its key.

import { limitsProblem } from '../../../model/disk-limits.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { publicSource } from '../../../model/images/image.ts';
import { diskBytesFor, inBlocks, limits } from '../../../model/limits.ts';
import { vmNameRule } from '../../../model/names.ts';
import type { StoragePolicy } from '../../../model/policy.ts';
import { builtInStorage } from '../../../model/storage/storage.ts';
import { defaultBoot } from '../../../model/vm/default-boot.ts';
import { assertDistinctLabels } from '../../../model/vm/device-labels/labels.ts';
import { type DiskSettings, diskSettingsOf } from '../../../model/vm/disk-settings.ts';
import { formatOf, isPlainPath } from '../../../model/vm/path-disk.ts';
import type { RbdDisk } from '../../../model/vm/rbd-disk.ts';
import { completeSettings } from '../../../model/vm/settings/values.ts';
import {
  canBoot,
  cdromNames,
  type DiskSpec,
  isObjectDisk,
  isPathDisk,
  objectDisks,
  type VmSpec,
} from '../../../model/vm/vm.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import type { Policies } from '../../context/policy/policies.ts';
import { refused, within, withinSize } from '../../refused.ts';
import type { DiskRequest, IsoRequest, VmRequest } from '../../requests.ts';
import { assertApicIds } from './cpu.ts';
import { assertFirmware, firmwareObjects } from './firmware-objects.ts';
import { assertChecks, assertSettings } from './parts/settings.ts';
import { asScratchRequest } from './scratch.ts';

type PolicyResolver = Pick<Policies, 'resolve'>;

export async function toSpec(request: VmRequest, policies: PolicyResolver): Promise<VmSpec> {
  assertName(request.name);
  const settings = completeSettings(request);
  assertSettings(settings);
  assertApicIds(settings);
  assertChecks(request);
  within('number of disks', request.disks.length, 1, limits.maxDisks);
  assertDistinctLabels('disks', request.disks);
  const common = await policies.resolve('policy', request.policy);
  const disks = await Promise.all(
    request.disks.map((disk, index) => toDisk(disk, index, common, policies)),
  );
  for (const drive of cdromNames) {
    const iso = request[drive];
    if (iso !== undefined) disks.push(toCdrom(drive, iso, common));
  }
  disks.push(...firmwareObjects(request, disks, common));
  if (request.policy !== undefined && objectDisks(disks).length === 0) {
    throw refused(
      'policy',
      'the VM has only disks at paths or on Ceph, and a storage policy does not apply to those',
    );
  }
  const boot = request.boot ?? defaultBoot(request);
  if (!canBoot({ boot, disks })) {
    throw refused('disks[0].required', 'the VM boots from this disk, so it must be required');
  }

  assertFirmware(settings, boot);
  return { name: request.name, ...settings, boot, disks };
}

export function assertName(name: string): void {
  if (vmNameRule.allows(name)) return;
  throw refused('name', `expected ${vmNameRule.syntax}, found "${name}"`);
}

/** The guest does not wait for its CD-ROM: a VM must restart even if its installer is lost. */
export function toCdrom(
  name: string,
  { sizeBytes: imageBytes, from }: IsoRequest,
  policy: StoragePolicy,
): DiskSpec {
  if (imageBytes === undefined) throw refused(name, 'expected `sizeBytes` or `from`');
  withinSize(`${name}.sizeBytes`, imageBytes, 1, limits.maxDiskBytes);
  return {
    name,
    sizeBytes: diskBytesFor(imageBytes),
    policy,
    required: false,
    media: 'cdrom',
    ...(from && { source: publicSource(from) }),
  };
}

export async function toDisk(
  request: DiskRequest,
  index: number,
  common: StoragePolicy,
  policies: PolicyResolver,
): Promise<DiskSpec> {
  assertDiskSettings(`disks[${index}]`, request);
  const scratch = request.scratch === true ? ({ scratch: true } as const) : null;
  const stored = scratch === null ? request : asScratchRequest(`disks[${index}]`, request);
  const disk = await toStoredDisk(stored, index, common, policies);
  return { ...disk, ...scratch, ...diskSettingsOf(request) };
}

async function toStoredDisk(
  request: DiskRequest,
  index: number,
  common: StoragePolicy,
  policies: PolicyResolver,
): Promise<DiskSpec> {
  const { sizeBytes, policy, required, path, format, unfenced, storage, image } = request;
  const key = `disks[${index}]`;
  const name = `disk${index}`;
  if (path !== undefined) {
    for (const [other, value] of Object.entries({ sizeBytes, policy, required, storage, image })) {
      if (value !== undefined) {
        throw refused(
          `${key}.${other}`,
          'not allowed for a disk with a `path`, which Holdfast does not store',
        );
      }
    }
    if (!isPlainPath(path)) {
      throw refused(
        `${key}.path`,
        `expected an absolute path of at most ${limits.maxPathLength} characters without \`.\`, \`..\`, empty segments or control characters, found ${JSON.stringify(path)}`,
      );
    }
    return { name, path, format: format ?? formatOf(path), ...(unfenced && { unfenced }) };
  }
  if (unfenced) throw refused(`${key}.unfenced`, 'only a disk with a `path` can be unfenced');
  if (format !== undefined) throw refused(`${key}.format`, 'only a disk with a `path` has one');
  if (image !== undefined || (storage ?? builtInStorage) !== builtInStorage) {
    return toRbdDisk(request, key, name);
  }
  if (sizeBytes === undefined) {
    throw refused(key, 'expected sizeBytes for a new disk, or the path of an existing one');
  }
  withinSize(`${key}.sizeBytes`, sizeBytes, limits.minDiskBytes, limits.maxDiskBytes);
  return {
    name,
    sizeBytes: inBlocks(sizeBytes),
    policy: policy === undefined ? common : await policies.resolve(`${key}.policy`, policy),
    ...(required === false ? { required } : {}),
  };
}

/** Leaves the name of a new image empty, and the size of an adopted one 0: see `withImages`. Checks that need no cluster
 * do not know the default storage, so it may be empty too. */
function toRbdDisk(request: DiskRequest, key: string, name: string): RbdDisk {
  const { sizeBytes, policy, required, storage = '', image } = request;
  if (policy !== undefined) {
    throw refused(
      `${key}.policy`,
      'not allowed for a disk on Ceph, whose pool sets its redundancy',
    );
  }
  if (required === false) throw refused(`${key}.required`, 'a disk on Ceph is always required');
  if (image === undefined) {
    if (sizeBytes === undefined) {
      throw refused(key, 'expected sizeBytes for a new disk, or the name of an existing image');
    }
    withinSize(`${key}.sizeBytes`, sizeBytes, limits.minDiskBytes, limits.maxDiskBytes);
    return { name, storage, image: '', sizeBytes: inBlocks(sizeBytes) };
  }
  if (storage === builtInStorage) throw refused(`${key}.image`, 'only a Ceph storage has images');
  if (sizeBytes !== undefined) {
    throw refused(`${key}.sizeBytes`, 'not allowed for an existing image, which has its size');
  }
  if (!/^[^\p{Cc}/@]{1,200}$/u.test(image)) {
    const expected = 'the name of an RBD image without its pool or a snapshot';
    throw refused(`${key}.image`, `expected ${expected}, found ${JSON.stringify(image)}`);
  }
  return { name, storage, image, sizeBytes: 0, adopted: true };
}

/** Throws if the disk is not an object of the store: Holdfast can neither serve it nor set anything for it. */
export function assertObjectDisk({ name, spec }: VmView, disk: string): void {
  const found = spec.disks.find((one) => one.name === disk);
  if (found === undefined || isObjectDisk(found)) return;
  if (!isPathDisk(found)) {
    const text = `disk: ${disk} of VM ${name} is an image in storage ${found.storage}, not an object of the built-in store`;
    throw new HoldfastError('bad-request', text);
  }
  throw new HoldfastError(
    'bad-request',
    `disk: ${disk} of VM ${name} is ${found.path}, which Holdfast neither stores nor serves`,
  );
}

/** `key` names the disk in the error. */
export function assertDiskSettings(key: string, { limits }: DiskSettings): void {
  const problem = limitsProblem(limits);
  if (problem !== null) throw refused(`${key}.limits`, problem);
}

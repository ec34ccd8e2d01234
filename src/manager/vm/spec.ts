// Builds a VM's definition from a user's request. Omitted values get their defaults; an invalid one is refused with
// `bad-request`, naming its key.

import { HoldfastError } from '../../model/errors.ts';
import { limits } from '../../model/limits.ts';
import { vmNameRule } from '../../model/names.ts';
import type { StoragePolicy } from '../../model/policy.ts';
import { formatSize } from '../../model/quantities.ts';
import { formatOf, isPlainPath } from '../../model/vm/path-disk.ts';
import {
  canBoot,
  cdromName,
  type DiskSpec,
  isPathDisk,
  objectDisks,
  pathDisks,
  rulesOf,
  type VmSpec,
} from '../../model/vm/vm.ts';
import type { VmView } from '../../storage/api/storage.ts';
import type { DiskRequest, Policies, VmRequest } from '../api.ts';
import { refused } from './refused.ts';

type PolicyResolver = Pick<Policies, 'resolve'>;

export async function toSpec(request: VmRequest, policies: PolicyResolver): Promise<VmSpec> {
  assertName(request.name);
  withinSize('memoryBytes', request.memoryBytes, limits.minMemoryBytes, limits.maxMemoryBytes);
  within('cpus', request.cpus ?? 1, 1, limits.maxCpus);
  within('number of disks', request.disks.length, 1, limits.maxDisks);
  const common = await policies.resolve('policy', request.policy);
  const disks = await Promise.all(
    request.disks.map((disk, index) => toDisk(disk, index, common, policies)),
  );
  if (request.cdrom !== undefined) disks.push(toCdrom(request.cdrom.sizeBytes, common));
  if (request.policy !== undefined && objectDisks(disks).length === 0) {
    throw refused(
      'policy',
      'the VM has only disks at paths, and a storage policy does not apply to those',
    );
  }
  if (!canBoot({ boot: request.boot, disks })) {
    throw refused('disks[0].required', 'the VM boots from this disk, so it must be required');
  }
  return {
    name: request.name,
    cpus: request.cpus ?? 1,
    memoryBytes: request.memoryBytes,
    boot: request.boot ?? (request.cdrom === undefined ? 'counter' : 'disk'),
    disks,
    protected: request.protected ?? true,
    ...rulesOf({ ...request, priority: request.priority ?? 'medium' }),
  };
}

export function assertName(name: string): void {
  if (vmNameRule.allows(name)) return;
  throw refused('name', `expected ${vmNameRule.syntax}, found "${name}"`);
}

/** The guest does not wait for its CD-ROM: a VM must restart even if its installer is lost. */
function toCdrom(imageBytes: number, policy: StoragePolicy): DiskSpec {
  withinSize('cdrom.sizeBytes', imageBytes, 1, limits.maxDiskBytes);
  const blocks = Math.ceil(Math.max(imageBytes, limits.minDiskBytes) / limits.blockBytes);
  const sizeBytes = blocks * limits.blockBytes;
  return { name: cdromName, sizeBytes, policy, required: false, media: 'cdrom' };
}

export async function toDisk(
  { sizeBytes, policy, required, path, format }: DiskRequest,
  index: number,
  common: StoragePolicy,
  policies: PolicyResolver,
): Promise<DiskSpec> {
  const key = `disks[${index}]`;
  const name = `disk${index}`;
  if (path !== undefined) {
    for (const [other, value] of Object.entries({ sizeBytes, policy, required })) {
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
    return { name, path, format: format ?? formatOf(path) };
  }
  if (format !== undefined) throw refused(`${key}.format`, 'only a disk with a `path` has one');
  if (sizeBytes === undefined) {
    throw refused(key, 'expected sizeBytes for a new disk, or the path of an existing one');
  }
  withinSize(`${key}.sizeBytes`, sizeBytes, limits.minDiskBytes, limits.maxDiskBytes);
  return {
    name,
    sizeBytes: Math.ceil(sizeBytes / limits.blockBytes) * limits.blockBytes,
    policy: policy === undefined ? common : await policies.resolve(`${key}.policy`, policy),
    ...(required === false ? { required } : {}),
  };
}

/** Throws if two VMs, or two disks of one VM, would write to the same path: nothing would keep them apart. This
 * catches mistakes and guarantees nothing: the directory may lag, and one file may have two paths. */
export function assertPathsFree(spec: VmSpec, others: () => readonly VmView[]): void {
  const disks = pathDisks(spec.disks);
  if (disks.length === 0) return; // the usual case, and there may be thousands of other VMs
  const users = new Map(
    others().flatMap((vm) => pathDisks(vm.spec.disks).map(({ path }) => [path, `VM ${vm.name}`])),
  );
  for (const { name, path } of disks) {
    const user = users.get(path);
    if (user !== undefined) {
      throw new HoldfastError(
        'name-in-use',
        `${name} of VM ${spec.name}: ${path} is already used by ${user}`,
      );
    }
    users.set(path, `its ${name}`);
  }
}

/** Throws if the disk is not an object of the store: Holdfast can neither serve it nor set anything for it. */
export function assertObjectDisk({ name, spec }: VmView, disk: string): void {
  const found = spec.disks.find((one) => one.name === disk);
  if (found === undefined || !isPathDisk(found)) return;
  throw new HoldfastError(
    'bad-request',
    `disk: ${disk} of VM ${name} is ${found.path}, which Holdfast neither stores nor serves`,
  );
}

export function withinSize(key: string, bytes: number, min: number, max: number): void {
  if (Number.isInteger(bytes) && bytes >= min && bytes <= max) return;
  const range = `from ${formatSize(min)} to ${formatSize(max)}`;
  throw refused(key, `expected a size ${range}, found ${formatSize(bytes)}`);
}

export function within(key: string, value: number, min: number, max: number): void {
  if (Number.isInteger(value) && value >= min && value <= max) return;
  throw refused(key, `expected a whole number from ${min} to ${max}, found ${value}`);
}

// Parses the disks and storage policies of a scenario's VM, which are spelled as in a VM file, and checks them against
// the cluster.

import { deviceClasses } from '../model/device.ts';
import { limits } from '../model/limits.ts';
import {
  builtInPolicies,
  defaultPolicyName,
  hostsNeeded,
  replicaCount,
  replicasProblem,
  type StoragePolicy,
  strongestFirst,
} from '../model/policy.ts';
import { hint } from '../yaml/nearest.ts';
import type { Place } from '../yaml/place.ts';
import { diskSizeAt } from '../yaml/scalars.ts';
import type { ScenarioVm } from './cluster.ts';
import { mounts } from './cluster.ts';
import { defaultVm, gibibyte } from './defaults.ts';
import {
  boolean,
  distinctList,
  type Field,
  integer,
  line,
  list,
  oneOf,
  optional,
  orNull,
  type Read,
  record,
  table,
} from './fields.ts';
import type { HostNames } from './names.ts';

export const needsCeph = 'needs backend: ceph under cluster';

const policyKeys = record({
  failuresToTolerate: optional(
    integer(0, limits.maxFailuresToTolerate),
    defaultVm.policy.failuresToTolerate,
  ),
  replicas: orNull(integer(1, 2 * limits.maxFailuresToTolerate + 1)),
  stripes: optional(integer(1, limits.maxStripes), defaultVm.policy.stripes),
  deviceClass: orNull(oneOf(...deviceClasses)),
  thick: optional(boolean, false),
});

const namedPolicies = new Map(
  Object.entries({ ...builtInPolicies, [defaultPolicyName]: defaultVm.policy }),
);

/** The name of a built-in policy, or the keys of a policy. */
export const policy: Field<StoragePolicy> = (place) => {
  if (!place.isMap) {
    const names = [...namedPolicies.keys()].join(', ');
    return namedPolicies.get(place.text() ?? '') ?? place.expected(`${names} or a policy's keys`);
  }
  const read = policyKeys(place);
  if (read === undefined) return undefined;
  const { deviceClass, thick, replicas, ...counts } = read;
  const rest = replicas === null ? counts : { ...counts, replicas };
  const problem = replicasProblem(rest);
  if (problem !== null) return place.child('replicas').report(problem);
  return { ...rest, ...(deviceClass === null ? {} : { deviceClass }), ...(thick ? { thick } : {}) };
};

const diskShape = {
  // The size of an image or of a disk at a path is not known here.
  size: optional(diskSizeAt, gibibyte),
  from: orNull(line),
  path: orNull(line),
  format: orNull(line),
  policy: orNull(policy),
  required: optional(boolean, true),
  storage: orNull(oneOf('builtin', 'ceph')),
};
type Disk = Read<typeof diskShape>;

const sizedDisk = (size: number): Disk => ({
  size,
  from: null,
  path: null,
  format: null,
  policy: null,
  required: true,
  storage: null,
});

const disk: Field<Disk> = (place) => {
  if (!place.isMap) {
    const size = diskSizeAt(place);
    return size === undefined ? undefined : sizedDisk(size);
  }
  const read = record(diskShape)(place);
  if (read === undefined || ['size', 'from', 'path'].some((key) => place.has(key))) return read;
  return place.report('a disk needs one of the keys size, from or path');
};

export function storageShape(pinned: Field<readonly string[]>) {
  const pins = table(() => null, pinned);
  return {
    disks: optional(list(disk, 1, limits.maxDisks), defaultVm.disksBytes.map(sizedDisk)),
    policy: optional(policy, defaultVm.policy),
    storageHosts: orNull(pinned),
    objectHosts: optional(pins, {}),
    required: orNull(distinctList(line, 1)),
    storage: orNull(oneOf('object', 'shared', 'ceph')),
    mount: orNull(oneOf(...mounts)),
    unfenced: optional(boolean, false),
  };
}

type Storage = Read<ReturnType<typeof storageShape>>;

function isShared({ storage, disks = [] }: Partial<Storage>): boolean {
  return storage === 'shared' || disks.some(({ path }) => path !== null);
}

/** The names of the disks on Ceph. A disk's own key decides, then the VM's, then the cluster's backend. */
function cephDisksOf(read: Partial<Storage>, hasCeph: boolean): string[] {
  if (isShared(read)) return [];
  const isDefault = hasCeph && read.storage !== 'object';
  return (read.disks ?? []).flatMap(({ storage }, index) =>
    (storage === null ? isDefault : storage === 'ceph') ? [`disk${index}`] : [],
  );
}

export function storageOf(read: Storage, hasCeph: boolean) {
  const cephDisks = cephDisksOf(read, hasCeph);
  const named = read.disks.map((one, index) => ({ ...one, name: `disk${index}` }));
  const own = named.flatMap(({ name, policy }) => (policy === null ? [] : [[name, policy]]));
  const needed = named.filter(({ required }) => required).map(({ name }) => name);
  return {
    disksBytes: named.map(({ size }) => size),
    policy: read.policy,
    ...(own.length === 0 ? {} : { diskPolicies: Object.fromEntries(own) }),
    components: read.storageHosts,
    objects: read.objectHosts,
    required: needed.length === named.length ? read.required : ['namespace', ...needed],
    storage: isShared(read) ? 'shared' : 'object',
    ...(read.mount !== null && { mount: read.mount }),
    ...(read.unfenced && { unfenced: true }),
    ...(cephDisks.length === 0 ? {} : { cephDisks }),
  } satisfies Partial<ScenarioVm>;
}

/** `place` is the VM. */
export function checkStorage(
  place: Place,
  read: Partial<Storage>,
  names: HostNames,
  hasCeph: boolean,
): void {
  if (isShared(read)) {
    checkShared(place, read);
    return;
  }
  checkCeph(place, read, hasCeph);
  if (place.has('required') && read.disks?.some(({ required }) => !required)) {
    place.child('required').report('a disk has its own key required; use only one of the two');
  }
  // The names of the objects follow from the disks, so they are unknown if those could not be read.
  const objectNames = read.disks && ['namespace', ...read.disks.map((_, index) => `disk${index}`)];
  const checkName = (at: Place, name: string): void => {
    if (objectNames === undefined || objectNames.includes(name)) return;
    at.report(`the VM has no object ${JSON.stringify(name)}${hint(name, objectNames)}`);
  };
  for (const [index, name] of (read.required ?? []).entries()) {
    checkName(place.at(['required', index]), name);
  }
  for (const name of Object.keys(read.objectHosts ?? {})) {
    checkName(place.child('objectHosts').child(name), name);
  }
  checkHosts(place, read, names);
}

function checkCeph(place: Place, read: Partial<Storage>, hasCeph: boolean): void {
  if (!hasCeph && read.storage === 'ceph') place.child('storage').report(needsCeph);
  const onCeph = cephDisksOf(read, hasCeph);
  for (const [index, { policy }] of (read.disks ?? []).entries()) {
    const name = `disk${index}`;
    if (!onCeph.includes(name)) continue;
    const at = place.at(['disks', index]);
    if (!hasCeph) at.child('storage').report(needsCeph);
    if (policy !== null) at.child('policy').report('a disk on Ceph has no policy');
    if (read.objectHosts?.[name] !== undefined) {
      place.child('objectHosts').child(name).report('a disk on Ceph has no hosts');
    }
  }
}

function checkShared(
  place: Place,
  { disks = [], storage, objectHosts = {} }: Partial<Storage>,
): void {
  const none = 'a VM on shared storage has no disk objects';
  const pinsDisk = Object.keys(objectHosts).some((name) => name !== 'namespace');
  for (const key of ['policy', 'storageHosts', ...(pinsDisk ? ['objectHosts'] : []), 'required']) {
    if (place.has(key)) place.child(key).report(none);
  }
  for (const [index, { path }] of disks.entries()) {
    const at = place.at(['disks', index]);
    for (const key of ['policy', 'required', 'storage'])
      if (at.has(key)) at.child(key).report(none);
    if (storage === 'shared' || (storage === null && path !== null)) continue;
    at.report('in a scenario, either all disks of a VM are on shared storage or none is');
  }
}

/** Checks that the cluster, and the hosts that the file chooses, fit the policy of each object. */
function checkHosts(place: Place, read: Partial<Storage>, { hosts }: HostNames): void {
  const { policy: common, disks = [], storageHosts = null, objectHosts = {} } = read;
  if (common === undefined || hosts === null) return;
  const full = [...hosts.values()].filter((host) => host.kind === 'full').length;
  const fits = (at: Place, wanted: StoragePolicy): boolean => {
    const { failuresToTolerate } = wanted;
    if (hosts.size >= hostsNeeded(wanted) && full >= replicaCount(wanted)) return true;
    const want = `failuresToTolerate ${failuresToTolerate} needs ${hostsNeeded(wanted)} hosts, ${replicaCount(wanted)} of them full`;
    at.report(`${want}; the cluster has ${hosts.size}, ${full} of them full`);
    return false;
  };
  const checkPinned = (at: Place, names: readonly string[], wanted: StoragePolicy): void => {
    if (at.isFaulty) return;
    const { failuresToTolerate } = wanted;
    const copies = replicaCount(wanted);
    if (names.length !== hostsNeeded(wanted)) {
      const what = `${copies} with data, then ${hostsNeeded(wanted) - copies} that only vote`;
      at.report(
        `expected the ${hostsNeeded(wanted)} hosts of failuresToTolerate ${failuresToTolerate} (${what}), found ${names.length}`,
      );
    }
    const witness = names.slice(0, copies).find((name) => hosts.get(name)?.kind === 'witness');
    if (witness !== undefined) at.report(`${witness} is a witness, which cannot hold data`);
  };

  const usesCommon = disks.length === 0 || disks.some((one) => one.policy === null);
  const verdicts = [
    !usesCommon || fits(place.child('policy'), common),
    ...disks.map(
      (one, index) => one.policy === null || fits(place.at(['disks', index, 'policy']), one.policy),
    ),
  ];
  if (verdicts.includes(false)) return;
  const policies = new Map(disks.map((one, index) => [`disk${index}`, one.policy ?? common]));
  // The namespace object survives whatever any of the disks survives.
  const [strongest = common] = [...policies.values()].sort(strongestFirst);
  for (const [name, wanted] of new Map([['namespace', strongest], ...policies])) {
    const own = objectHosts[name];
    // The namespace object has no data, and may tolerate more than the disks.
    if (name === 'namespace' && own && own.length % 2 === 1 && own.length >= hostsNeeded(wanted))
      continue;
    if (own !== undefined) checkPinned(place.child('objectHosts').child(name), own, wanted);
    else if (storageHosts !== null) {
      checkPinned(place.child('storageHosts'), storageHosts, wanted);
    }
  }
}

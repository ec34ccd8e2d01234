// Parses the steps of planned operations.

import { timingProfiles } from '../../model/settings/timing-profile.ts';
import { memorySizeAt, sizeAt } from '../../yaml/scalars.ts';
import {
  boolean,
  distinctList,
  duration,
  type Field,
  type Form,
  form,
  oneOf,
  optional,
  orNull,
  percent,
  required,
  vmName,
} from '../fields.ts';
import { diskName, type HostNames, type VmNames } from '../names.ts';
import { addedDiskStorages, type OperationStep } from './step-kinds.ts';

type Read = { readonly atMs: number } & OperationStep;
type Forms<Kind> = Readonly<Record<Extract<OperationStep['kind'], Kind>, Form<Read>>>;

/** Bytes per second. */
const bandwidth: Field<number> = (place) => sizeAt(place, { minBytes: 2 ** 20 });
const diskSize: Field<number> = (place) => sizeAt(place, { minBytes: 2 ** 20 });
const growth: Field<number> = (place) => sizeAt(place, { minBytes: 4096 });

export function operationForms(
  time: Field<number>,
  { host, fullHost }: HostNames,
  { vm }: VmNames,
): Forms<string> {
  const at = required(time);
  const via = orNull(host);
  const flag = optional(boolean, false);
  const share = orNull(percent(0, 100));
  return {
    migrate: form(
      vm,
      { at, to: orNull(fullHost), bandwidth: orNull(bandwidth), via },
      (vm, { at: atMs, to, bandwidth, via }) => {
        const limit = bandwidth === null ? {} : { bandwidthBytesPerSecond: bandwidth };
        return { atMs, kind: 'migrate', vm, to, ...limit, via };
      },
    ),
    cancelMigration: form(vm, { at, via }, (vm, { at: atMs, via }) => ({
      atMs,
      kind: 'cancelMigration',
      vm,
      via,
    })),
    maintenance: form(
      host,
      { at, on: required(boolean), evacuateData: flag, force: flag, via },
      (host, { at: atMs, on, evacuateData, force, via }, place) => {
        if (!on && (evacuateData || force)) {
          return place.child(force ? 'force' : 'evacuateData').report('applies only with on: true');
        }
        const flags = { ...(evacuateData ? { evacuateData } : {}), ...(force ? { force } : {}) };
        return { atMs, kind: 'maintenance', host, on, ...flags, via };
      },
    ),
    ha: form(
      oneOf('disarm', 'arm'),
      { at, for: orNull(duration(1)), via },
      (action, { at: atMs, for: forMs, via }, place) => {
        const armed = action === 'arm';
        if (forMs === null) return { atMs, kind: 'ha', armed, via };
        if (armed) return place.child('for').report('applies only to ha: disarm');
        return { atMs, kind: 'ha', armed, forMs, via };
      },
    ),
    timing: form(oneOf(...timingProfiles), { at, via }, (profile, { at: atMs, via }) => ({
      atMs,
      kind: 'timing',
      profile,
      via,
    })),
    protect: form(vm, { at, on: optional(boolean, true), via }, (vm, { at: atMs, on, via }) => ({
      atMs,
      kind: 'protect',
      vm,
      on,
      via,
    })),
    ...diskForms(time, host, vm),
    ...copyForms(time, host, vm),
    setVm: form(
      vm,
      { at, memory: orNull(memorySizeAt), tag: orNull(vmName), via },
      (vm, { at: atMs, memory, tag, via }, place) =>
        memory === null && tag === null
          ? place.report('setVm needs memory or tag')
          : { atMs, kind: 'setVm', vm, memoryBytes: memory, tag, via },
    ),
    shutdown: form(host, { at }, (host, { at: atMs }) => ({ atMs, kind: 'shutdown', host })),
    shutdownCluster: form(host, { at }, (via, { at: atMs }) => ({
      atMs,
      kind: 'shutdownCluster',
      via,
    })),
    setLoad: form(vm, { at, cpu: share, memory: share }, (vm, { at: atMs, cpu, memory }, place) =>
      cpu === null && memory === null
        ? place.report('setLoad needs cpu or memory')
        : { atMs, kind: 'setLoad', vm, cpu, memory },
    ),
    failStart: form(
      vm,
      { at, on: orNull(distinctList(fullHost, 1)), for: orNull(duration(1)) },
      (vm, { at: atMs, on, for: forMs }) => ({ atMs, kind: 'failStart', vm, on, forMs }),
    ),
  };
}

function diskForms(
  time: Field<number>,
  host: HostNames['host'],
  vm: VmNames['vm'],
): Forms<`${string}Disk`> {
  const at = required(time);
  const via = orNull(host);
  return {
    addDisk: form(
      vm,
      {
        at,
        size: required(diskSize),
        storage: optional(oneOf(...addedDiskStorages), 'object'),
        via,
      },
      (vm, { at: atMs, size, storage, via }) => ({
        atMs,
        kind: 'addDisk',
        vm,
        sizeBytes: size,
        storage,
        via,
      }),
    ),
    removeDisk: form(vm, { at, disk: required(diskName), via }, (vm, { at: atMs, disk, via }) => ({
      atMs,
      kind: 'removeDisk',
      vm,
      disk,
      via,
    })),
    resizeDisk: form(
      vm,
      { at, disk: optional(diskName, 'disk0'), by: required(growth), via },
      (vm, { at: atMs, disk, by, via }) => ({
        atMs,
        kind: 'resizeDisk',
        vm,
        disk,
        addBytes: by,
        via,
      }),
    ),
    moveDisk: form(
      vm,
      { at, disk: optional(diskName, 'disk0'), to: required(oneOf('object', 'ceph')), via },
      (vm, { at: atMs, disk, to, via }) => ({ atMs, kind: 'moveDisk', vm, disk, to, via }),
    ),
  };
}

function copyForms(
  time: Field<number>,
  host: HostNames['host'],
  vm: VmNames['vm'],
): Forms<`${string}Snapshot` | 'backup' | 'clone' | 'suspend'> {
  const at = required(time);
  const via = orNull(host);
  const ofSnapshot = <Kind extends `${'create' | 'revert' | 'remove'}Snapshot`>(kind: Kind) =>
    form(vm, { at, snapshot: required(vmName), via }, (vm, { at: atMs, snapshot, via }) => ({
      atMs,
      kind,
      vm,
      snapshot,
      via,
    }));
  return {
    createSnapshot: ofSnapshot('createSnapshot'),
    revertSnapshot: ofSnapshot('revertSnapshot'),
    removeSnapshot: ofSnapshot('removeSnapshot'),
    backup: form(vm, { at, via }, (vm, { at: atMs, via }) => ({ atMs, kind: 'backup', vm, via })),
    clone: form(vm, { at, as: required(vmName), via }, (vm, { at: atMs, as, via }) => ({
      atMs,
      kind: 'clone',
      vm,
      as,
      via,
    })),
    suspend: form(vm, { at, via }, (vm, { at: atMs, via }) => ({ atMs, kind: 'suspend', vm, via })),
  };
}

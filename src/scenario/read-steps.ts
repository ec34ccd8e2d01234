// Parses the steps of a scenario. Each kind is one table row, with its keys and how they become a step.

import { limits } from '../model/limits.ts';
import type { Place } from '../yaml/place.ts';
import { cephForms } from './ceph/read.ts';
import {
  duration,
  each,
  type Field,
  form,
  integer,
  label,
  oneForm,
  oneOf,
  optional,
  orNull,
  percent,
  required,
} from './fields.ts';
import type { HostNames, VmNames } from './names.ts';
import { diskName } from './names.ts';
import { operationForms } from './operations/read.ts';
import { policy } from './read-storage.ts';
import type { Step } from './scenario.ts';

/** Returns the steps in the order of the file, undefined for bad ones; `time` reads the time of a step. */
export function readSteps(
  place: Place | null,
  time: Field<number>,
  hosts: HostNames,
  vms: VmNames,
  hasCeph: boolean,
): readonly (Step | undefined)[] {
  return place === null ? [] : (each(place, stepField(time, hosts, vms, hasCeph)) ?? []);
}

const network = oneOf('ha', 'storage', 'both');
const thread: Field<'control' | number> = (place) =>
  place.number() == null ? oneOf('control')(place) : integer(0, limits.maxWorkers - 1)(place);
const healed = oneOf('ha', 'storage', 'all');

type HostStepKind = 'crash' | 'boot' | 'stopDaemon' | 'startDaemon' | 'restartDaemon';
type DiskStepKind = 'failDisk' | 'repairDisk' | 'fillDisk' | 'freeDisk' | 'imageDisk';

function stepField(
  time: Field<number>,
  hostNames: HostNames,
  vmNames: VmNames,
  hasCeph: boolean,
): Field<Step> {
  const { hosts, host, groups } = hostNames;
  const { vm } = vmNames;
  const at = required(time);
  const to = required(host);

  const onHost = (kind: HostStepKind) =>
    form(host, { at }, (host, { at: atMs }): Step => ({ atMs, kind, host }));
  /** Name of a device; null: the main one. */
  const device = orNull(label);
  /** Makes a step that affects a device of a host, after checking that the host has it. */
  function onDevice<Kind extends object>(
    place: Place,
    host: string,
    name: string | null,
    what: Kind,
  ): (Kind & { readonly host: string; readonly device?: string }) | undefined {
    if (name === null) return { ...what, host };
    const known = hosts?.get(host)?.devices?.map((one) => one.name) ?? [];
    if (hosts === null || known.includes(name)) return { ...what, host, device: name };
    const names = known.length === 0 ? 'it has only the main one' : `it has ${known.join(', ')}`;
    return place.child('device').report(`${host} has no device ${name}; ${names}`);
  }
  const onDisk = (kind: DiskStepKind) =>
    form(host, { at, device }, (host, { at: atMs, device }, place): Step | undefined =>
      onDevice(place, host, device, { atMs, kind }),
    );
  const ofPart = (kind: 'pullDisk' | 'plugDisk') =>
    form(
      host,
      { at, device: required(label) },
      (host, { at: atMs, device }, place): Step | undefined => {
        const step = onDevice(place, host, device, { atMs, kind });
        return step === undefined ? undefined : { ...step, device };
      },
    );
  const onPort = (kind: 'isolate' | 'dropLargeFrames') =>
    form(
      host,
      { at, network: required(network) },
      (host, { at: atMs, network }): Step => ({ atMs, kind, host, network }),
    );
  const lasting = { at, for: required(duration(1)) };
  const onGuest = (kind: 'killGuest' | 'hangGuest') =>
    form(vm, { at }, (vm, { at: atMs }): Step => ({ atMs, kind, vm }));
  const ofUser = (kind: 'powerOff' | 'powerOn' | 'removeVm' | 'createVm') =>
    form(vm, { at, via: orNull(host) }, (vm, { at: atMs, via }): Step => ({ atMs, kind, vm, via }));

  /** Adds a group of the hosts that are in no other group. */
  function whole(given: readonly string[][]): readonly string[][] {
    const named = new Set(given.flat());
    const rest = [...(hosts?.keys() ?? [])].filter((name) => !named.has(name));
    return rest.length === 0 ? given : [...given, rest];
  }

  return oneForm<Step>('a step', {
    partition: form(network, { at, groups: required(groups) }, (network, read, place) => {
      const groups = whole(read.groups);
      if (hosts === null || groups.length > 1) {
        return { atMs: read.at, kind: 'partition', network, groups };
      }
      return place.child('groups').report('all hosts are in one group, so nothing is partitioned');
    }),
    block: form(network, { at, from: required(host), to }, (network, read, place) => {
      const { at: atMs, from, to } = read;
      if (from !== to) return { atMs, kind: 'block', network, from, to };
      return place.child('to').report('a host always reaches itself');
    }),
    isolate: onPort('isolate'),
    dropLargeFrames: onPort('dropLargeFrames'),
    heal: form(healed, { at }, (healed, { at: atMs }) => ({
      atMs,
      kind: 'heal',
      network: healed === 'all' ? 'both' : healed,
    })),
    crash: onHost('crash'),
    boot: onHost('boot'),
    stopDaemon: onHost('stopDaemon'),
    startDaemon: onHost('startDaemon'),
    restartDaemon: onHost('restartDaemon'),
    prepareRestart: form(
      host,
      { at, for: optional(duration(limits.minRestartMs), limits.defaultRestartMs) },
      (host, { at: atMs, for: forMs }) => ({ atMs, kind: 'prepareRestart', host, forMs }),
    ),
    removeHost: form(host, { at, via: orNull(host) }, (host, { at: atMs, via }) => ({
      atMs,
      kind: 'removeHost',
      host,
      via,
    })),
    freeze: form(
      host,
      { ...lasting, thread: orNull(thread) },
      (host, { at: atMs, for: forMs, thread }): Step => ({
        atMs,
        kind: 'freeze',
        host,
        forMs,
        ...(thread === null ? {} : { thread }),
      }),
    ),
    freezeHost: form(
      host,
      lasting,
      (host, { at: atMs, for: forMs }): Step => ({ atMs, kind: 'freezeHost', host, forMs }),
    ),
    killGuest: onGuest('killGuest'),
    hangGuest: onGuest('hangGuest'),
    powerOff: ofUser('powerOff'),
    powerOn: ofUser('powerOn'),
    removeVm: ofUser('removeVm'),
    createVm: ofUser('createVm'),
    setPolicy: form(
      vm,
      { at, disk: optional(diskName, 'disk0'), policy: required(policy), via: orNull(host) },
      (vm, { at: atMs, disk, policy, via }) => ({
        atMs,
        kind: 'setPolicy',
        vm,
        disk,
        policy,
        via,
      }),
    ),
    serveDisk: form(
      vm,
      {
        at,
        disk: optional(diskName, 'disk0'),
        for: required(duration(1)),
        via: orNull(host),
      },
      (vm, { at: atMs, disk, for: forMs, via }) => ({
        atMs,
        kind: 'serveDisk',
        vm,
        disk,
        forMs,
        via,
      }),
    ),
    failDisk: onDisk('failDisk'),
    repairDisk: onDisk('repairDisk'),
    slowDisk: form(
      host,
      { at, by: required(duration()), device },
      (host, { at: atMs, by: byMs, device }, place) =>
        onDevice(place, host, device, { atMs, kind: 'slowDisk' as const, byMs }),
    ),
    flakyDisk: form(
      host,
      { at, errors: required(percent(0, 100)), device },
      (host, { at: atMs, errors: errorShare, device }, place) =>
        onDevice(place, host, device, { atMs, kind: 'flakyDisk' as const, errorShare }),
    ),
    corruptDisk: form(
      host,
      { at, blocks: optional(integer(1, 1000), 1), device },
      (host, { at: atMs, blocks, device }, place) =>
        onDevice(place, host, device, { atMs, kind: 'corruptDisk' as const, blocks }),
    ),
    fillDisk: onDisk('fillDisk'),
    freeDisk: onDisk('freeDisk'),
    imageDisk: onDisk('imageDisk'),
    restoreDisk: form(
      host,
      { at, of: orNull(host), device },
      (host, { at: atMs, of, device }, place) =>
        onDevice(place, host, device, { atMs, kind: 'restoreDisk' as const, of: of ?? host }),
    ),
    pullDisk: ofPart('pullDisk'),
    plugDisk: ofPart('plugDisk'),
    ...operationForms(time, hostNames, vmNames),
    ...cephForms(time, hostNames, hasCeph),
  });
}

// Steps that break, repair, encrypt, drain and remove the storage devices of a host.

import { mainDeviceName } from '../../model/device.ts';
import { boolean, integer, label } from '../fields.ts';
import { at, itsHost, type Problem, simulatorStep, step } from './definition.ts';
import {
  duration,
  flag,
  host,
  key,
  type Names,
  named,
  optional,
  otherHost,
  share,
  via,
  withDefault,
  word,
} from './keys.ts';
import { type OnDevice, replicaFiles, voteDamages, voteFiles } from './stage.ts';

const device = optional(key(label));
const onlyWhole = (): string => 'lab devices fail only as a whole; use failDisk or pullDisk';

function unknownDevice({ host, device }: OnDevice, { hosts }: Names): Problem | null {
  const known = hosts?.get(host)?.devices?.map((one) => one.name) ?? [];
  if (device === undefined || hosts === null || known.includes(device)) return null;
  const names = known.length === 0 ? 'only the main one' : known.join(', ');
  return { key: 'device', text: `${host} has no device ${device}; it has ${names}` };
}

function disk({ host, device }: OnDevice): string {
  return device === undefined ? `the disk of ${host}` : `device ${device} of ${host}`;
}

export const deviceSteps = {
  failDisk: step({
    keys: { host, device },
    problem: unknownDevice,
    text: (on) => `${disk(on)} fails`,
    affects: itsHost,
    apply: (on, stage) => stage.device(on).fail(),
  }),
  repairDisk: step({
    keys: { host, device },
    problem: unknownDevice,
    text: (on) =>
      on.device === undefined
        ? `${on.host} gets an empty disk`
        : `an empty disk replaces ${disk(on)}`,
    apply: (on, stage) => stage.replaceDevice(on),
  }),
  slowDisk: step({
    keys: { host, byMs: named('by', duration()), device },
    problem: unknownDevice,
    text: (on) => `${disk(on)} is ${on.byMs === 0 ? 'fast again' : `slower by ${on.byMs} ms`}`,
    affects: itsHost,
    apply: (on, stage) => stage.device(on).slow(on.byMs),
  }),
  flakyDisk: simulatorStep({
    keys: { host, errorShare: named('errors', share), device },
    problem: unknownDevice,
    text: (on) =>
      on.errorShare === 0
        ? `${disk(on)} stops returning errors`
        : `${disk(on)} fails ${on.errorShare * 100}% of its requests`,
    affects: itsHost,
    apply: (on, stage) => stage.device(on).failRequests(on.errorShare),
    notInLab: onlyWhole,
  }),
  corruptDisk: simulatorStep({
    keys: { host, blocks: optional(key(integer(1, 1000)), 1), device },
    problem: unknownDevice,
    text: (on) => `${disk(on)} gets corrupt blocks`,
    affects: itsHost,
    apply: (on, stage) => stage.device(on).corrupt(on.blocks),
    notInLab: onlyWhole,
  }),
  fillDisk: step({
    keys: { host, device },
    problem: unknownDevice,
    text: (on) => `${disk(on)} is full`,
    affects: itsHost,
    apply: (on, stage) => stage.device(on).fill(),
  }),
  freeDisk: step({
    keys: { host, device },
    problem: unknownDevice,
    text: (on) => `${disk(on)} has free space again`,
    apply: (on, stage) => stage.device(on).free(),
  }),
  imageDisk: simulatorStep({
    keys: { host, device },
    problem: unknownDevice,
    text: (on) => `an image of ${disk(on)} is taken`,
    apply: (on, stage) => stage.device(on).takeImage(),
  }),
  restoreDisk: simulatorStep({
    keys: { host, of: otherHost, device },
    problem: unknownDevice,
    text: (on) => `${disk(on)} is restored from the image of ${disk({ ...on, host: on.of })}`,
    affects: itsHost,
    apply: (on, stage) => stage.device(on).restoreImageOf(on.of),
  }),
  damageVotes: simulatorStep({
    keys: { host, file: word(...voteFiles), how: word(...voteDamages), of: otherHost },
    text: ({ host, file, how }) => `the daemon of ${host} dies, and its file ${file} is ${how}`,
    affects: itsHost,
    apply: (on, stage) => stage.device(on).damageVotes(on, on.of),
  }),
  damageReplica: simulatorStep({
    keys: { host, file: word(...replicaFiles), how: word(...voteDamages), device },
    problem: unknownDevice,
    text: ({ host, file, how }) =>
      `the daemon of ${host} dies, and a replica is damaged: ${file}, ${how}`,
    affects: itsHost,
    apply: (on, stage) => stage.device(on).damageReplica(on),
  }),
  pullDisk: step({
    keys: { host, device: key(label) },
    problem: unknownDevice,
    text: (on) => `${disk(on)} is unplugged`,
    affects: itsHost,
    apply: (on, stage) => stage.device(on).pull(),
  }),
  drainDevice: simulatorStep({
    keys: { host, device, cancel: flag, force: flag, via },
    problem: unknownDevice,
    text: (on) =>
      `an administrator ${on.cancel ? 'cancels the drain of' : 'drains'} ${disk(on)}${at(on.via)}`,
    async request({ host, device = mainDeviceName, cancel, force = false }, { deviceDrains }) {
      const { state } = await (cancel
        ? deviceDrains.cancel(host, device)
        : deviceDrains.start(host, device, { force }));
      return state === 'none' ? 'it takes replicas again' : `it is ${state}`;
    },
  }),
  encryptDisk: simulatorStep({
    keys: { host, device, on: withDefault(key(boolean), true) },
    problem: unknownDevice,
    text: (on) => `${disk(on)} is ${on.on ? 'now' : 'no longer'} encrypted`,
    affects: itsHost,
    apply: (on, stage) => stage.device(on).setEncrypted(on.on),
  }),
  requireEncryption: simulatorStep({
    keys: { on: key(boolean, (on) => (on ? 'on' : 'off')), force: flag, via },
    text: ({ on, via }) =>
      `an administrator makes encrypted devices ${on ? 'required' : 'optional'}${at(via)}`,
    request: async ({ on, force = false }, { encryption }) =>
      `they are ${(await encryption.set({ required: on, force })).required ? 'required' : 'optional'}`,
  }),
  removeDevice: simulatorStep({
    keys: { host, device: key(label), via },
    problem: unknownDevice,
    text: (on) => `an administrator removes ${disk(on)}${at(on.via)}`,
    request: ({ host, device }, { deviceDrains }) =>
      deviceDrains.remove(host, device).then(() => 'it is removed'),
  }),
  plugDisk: step({
    keys: { host, device: key(label) },
    problem: unknownDevice,
    text: (on) => `${disk(on)} is plugged back in`,
    apply: (on, stage) => stage.device(on).plug(),
  }),
};

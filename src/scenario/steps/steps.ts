// The table of all kinds of steps, and what follows from it: the type of a step, and how it is read and written.

import { type Entry, type Field, type Form, oneForm, orNull, record, required } from '../fields.ts';
import { needsCeph } from '../read-storage.ts';
import { type Plain, type PlainOrNot, present, timeText } from '../values.ts';
import { administrationSteps } from './administration.ts';
import { capacitySteps } from './capacity.ts';
import { cephSteps } from './ceph.ts';
import { copySteps } from './copies.ts';
import type { CommonStep, FieldsOf, Keys, SimulatorStep } from './definition.ts';
import { deviceSteps } from './devices.ts';
import { diskChangeSteps, diskUseSteps } from './disks.ts';
import { firewallSteps } from './firewall.ts';
import { guestBehaviourSteps, guestFaultSteps } from './guests.ts';
import { haSteps } from './ha.ts';
import { hostSteps, shutdownSteps } from './hosts.ts';
import type { Names } from './keys.ts';
import { networkSteps } from './network.ts';
import { poolSteps } from './pools.ts';
import { uplinkSteps } from './uplinks.ts';
import { lifeCycleSteps, vmChangeSteps } from './vms.ts';

/** In the order in which an error lists them. */
const definitions = {
  ...networkSteps,
  ...hostSteps,
  ...guestFaultSteps,
  ...lifeCycleSteps,
  ...diskUseSteps,
  ...deviceSteps,
  ...haSteps,
  ...diskChangeSteps,
  ...copySteps,
  ...vmChangeSteps,
  ...shutdownSteps,
  ...guestBehaviourSteps,
  ...cephSteps,
  ...capacitySteps,
  ...uplinkSteps,
  ...administrationSteps,
  ...firewallSteps,
  ...poolSteps,
};

type Kind = keyof typeof definitions;
export const stepKinds = Object.keys(definitions) as Kind[];

export type StepKind = {
  [K in Kind]: { readonly kind: K } & FieldsOf<(typeof definitions)[K]['keys']>;
}[Kind];

/** `atMs` counts from time 0, when all VMs that are powered on run and are protected. */
export type Step = { readonly atMs: number } & StepKind;

/** The definition's functions must be called only with steps of this kind. */
export function definitionOf(kind: Kind): CommonStep<Keys> | SimulatorStep<Keys> {
  return definitions[kind] as unknown as CommonStep<Keys> | SimulatorStep<Keys>;
}

export function stepText(step: StepKind): string {
  return definitionOf(step.kind).text(step);
}

export function needsCephBackend(kind: Kind): boolean {
  return Object.hasOwn(cephSteps, kind);
}

/** Whether every daemon goes on answering all others after the step, and no device loses a write. */
export function keepsHostsInTouch(step: StepKind): boolean {
  if (
    'vm' in step ||
    Object.hasOwn(
      { ...haSteps, ...capacitySteps, ...uplinkSteps, ...firewallSteps, ...poolSteps },
      step.kind,
    )
  )
    return true;
  return ['fillDisk', 'freeDisk', 'heal', 'restoreLink', 'createProject', 'backupJob'].includes(
    step.kind,
  );
}

/** Who sends the step's request, and to which host; null: to the first that responds. */
export function senderOf(step: StepKind): { who: string; via: string | null } {
  const who = 'vm' in step ? `the user of ${step.vm}` : 'the administrator';
  if ('via' in step) return { who, via: step.via };
  return { who, via: 'host' in step ? step.host : null };
}

/** `time` reads the time of a step. */
export function stepField(time: Field<number>, names: Names, hasCeph: boolean): Field<Step> {
  const refuse: Form<Step> = (place, key) => place.child(key).report(needsCeph);
  const forms = stepKinds.map((kind) => [
    kind,
    needsCephBackend(kind) && !hasCeph ? refuse : formOf(kind, time, names),
  ]);
  return oneForm('a step', Object.fromEntries(forms));
}

function formOf(kind: Kind, time: Field<number>, names: Names): Form<Step> {
  const keys = keysOf(kind);
  // An error lists the keys in this order: the step's own, its time, and the others.
  const shape: Record<string, Entry<unknown>> = {};
  for (const { name, key } of keys) {
    shape[name] = (key.absent === undefined ? required : orNull)(key.field(names));
    if (name === kind) shape['at'] = required(time);
  }
  return (place) => {
    const read = record(shape)(place);
    if (read === undefined) return undefined;
    const step: Record<string, unknown> = { atMs: read['at'], kind };
    for (const { field, name, key } of keys) {
      const value = read[name] ?? key.absent?.(read[kind]);
      if (value !== undefined) step[field] = value;
    }
    const problem = definitionOf(kind).problem?.(step, names) ?? null;
    if (problem === null) return step as Step;
    return (problem.key === undefined ? place : place.child(problem.key)).report(problem.text);
  };
}

export function writeStep(step: Step): Plain {
  const { atMs, kind } = step;
  const values: Readonly<Record<string, unknown>> = step;
  const written: Record<string, PlainOrNot> = {};
  for (const { field, name, key } of keysOf(kind)) {
    written[name] = key.write(values[field], written[kind]);
  }
  // A device stands next to its host.
  return present({ at: timeText(atMs), [kind]: written[kind], device: undefined, ...written });
}

/** Each key, with its field in a step and its name in a file. */
function keysOf(kind: Kind) {
  return Object.entries(definitionOf(kind).keys).map(([field, key], index) => ({
    field,
    key,
    name: index === 0 ? kind : (key.name ?? field),
  }));
}

/** The steps that ask Holdfast for something, and that it can therefore refuse. */
export const requestKinds = stepKinds.filter((kind) => definitionOf(kind).request !== undefined);

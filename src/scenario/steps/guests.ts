// Steps that make the guests of a VM fail, or behave in a certain way.

import type { ScenarioCluster } from '../cluster.ts';
import { distinctList } from '../fields.ts';
import { percentText, timeText } from '../values.ts';
import { during, simulatorStep, step } from './definition.ts';
import { duration, flag, forMs, named, optional, reference, share, vm } from './keys.ts';

const hosts = reference<readonly string[]>(({ fullHost }) => distinctList(fullHost, 1));

function needsProcessGuest(_: unknown, { guest }: ScenarioCluster): string | null {
  return guest === 'qemu' ? 'needs guest: process' : null;
}

export const guestFaultSteps = {
  killGuest: step({
    keys: { vm },
    text: ({ vm }) => `the guest of ${vm} is killed`,
    affects: ({ vm }, stage) => stage.guests(vm).hosts(),
    apply: ({ vm }, stage) => stage.guests(vm).kill(),
  }),
  hangGuest: step({
    keys: { vm },
    text: ({ vm }) => `the guest of ${vm} hangs`,
    affects: ({ vm }, stage) => stage.guests(vm).hosts(),
    apply: ({ vm }, stage) => stage.guests(vm).hang(),
    notInLab: needsProcessGuest,
  }),
  /** The guest fails every service check, until its next boot. */
  breakService: simulatorStep({
    keys: { vm },
    text: ({ vm }) => `the service of ${vm} stops answering`,
    affects: ({ vm }, stage) => stage.guests(vm).hosts(),
    apply: ({ vm }, stage) => stage.guests(vm).breakService(),
  }),
  /** Null: it does not reboot by itself. */
  panicGuest: simulatorStep({
    keys: { vm, rebootAfterMs: named('rebootAfter', optional(duration(1), null)) },
    text: ({ vm, rebootAfterMs }) =>
      `the guest of ${vm} panics${rebootAfterMs === null ? '' : `, and reboots after ${timeText(rebootAfterMs)}`}`,
    affects: ({ vm }, stage) => stage.guests(vm).hosts(),
    apply: ({ vm, rebootAfterMs }, stage) => stage.guests(vm).panic(rebootAfterMs),
  }),
};

export const guestBehaviourSteps = {
  /** Null: as before. */
  setLoad: step({
    keys: { vm, cpu: optional(share, null), memory: optional(share, null) },
    problem: ({ cpu, memory }) =>
      cpu === null && memory === null ? { text: 'setLoad needs cpu or memory' } : null,
    text({ vm, cpu, memory }) {
      const ofCpus = cpu === null ? [] : [`${percentText(cpu)} of its CPUs`];
      const ofMemory = memory === null ? [] : [`${percentText(memory)} of its memory`];
      return `${vm} uses ${[...ofCpus, ...ofMemory].join(' and ')}`;
    },
    apply: ({ vm, cpu, memory }, stage) => stage.guests(vm).setLoad({ cpu, memory }),
    notInLab: needsProcessGuest,
  }),
  /** No process of the VM can start on these hosts (null: on any) for this time (null: until the end). */
  failStart: step({
    keys: { vm, on: optional(hosts, null), forMs: optional(forMs, null) },
    text: ({ vm, on, forMs }) =>
      `starts of ${vm} fail on ${on?.join(', ') ?? 'all hosts'}${during(forMs)}`,
    apply: ({ vm, on, forMs }, stage) => stage.guests(vm).failStarts(on, forMs),
    notInLab: needsProcessGuest,
  }),
  /** The present guest neither shuts down nor can be killed, for this time (null: until the end). */
  failStop: simulatorStep({
    keys: { vm, forMs: optional(forMs, null) },
    text: ({ vm, forMs }) => `stops of ${vm} fail${during(forMs)}`,
    apply: ({ vm, forMs }, stage) => stage.guests(vm).failStops(forMs),
  }),
  /** The present guest gets an agent. It is silent while its freeze hook runs. */
  startAgent: simulatorStep({
    keys: { vm, hookMs: named('hook', optional(duration(), 0)), diesAtThaw: flag },
    text: ({ vm, hookMs, diesAtThaw }) =>
      `${vm} gets an agent that freezes in ${timeText(hookMs)}${diesAtThaw ? ', and then dies' : ''}`,
    apply: ({ vm, hookMs, diesAtThaw }, stage) =>
      stage.guests(vm).startAgent({ hookMs, diesAtThaw: diesAtThaw === true }),
  }),
  /** The present guest releases a disk only after this time (null: never). */
  ignoreUnplug: simulatorStep({
    keys: { vm, forMs: optional(forMs, null) },
    text: ({ vm, forMs }) => `the guest of ${vm} releases no disk${during(forMs)}`,
    apply: ({ vm, forMs }, stage) => stage.guests(vm).ignoreUnplugs(forMs),
  }),
};

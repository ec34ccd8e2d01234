// Steps in which a user starts, stops, removes, creates or changes a VM.

import { formatSize } from '../../model/quantities.ts';
import { memorySizeAt } from '../../yaml/scalars.ts';
import { vmName } from '../fields.ts';
import { at, simulatorStep, step } from './definition.ts';
import { key, named, optional, via, vm } from './keys.ts';

const memory = named('memory', key(memorySizeAt, formatSize));

export const lifeCycleSteps = {
  powerOff: step({
    keys: { vm, via },
    text: ({ vm, via }) => `a user powers ${vm} off${at(via)}`,
    request: async ({ vm }, manager) => (await manager.stopVm(vm, { force: false })).power,
  }),
  powerOn: step({
    keys: { vm, via },
    text: ({ vm, via }) => `a user powers ${vm} on${at(via)}`,
    request: async ({ vm }, manager) => (await manager.startVm(vm, {})).power,
  }),
  removeVm: simulatorStep({
    keys: { vm, via },
    text: ({ vm, via }) => `a user removes ${vm}${at(via)}`,
    request: ({ vm }, manager) => manager.removeVm(vm).then(() => 'it is removed'),
  }),
  /** Makes the VM as it was made at the beginning, with empty disks. */
  createVm: simulatorStep({
    keys: { vm, via },
    text: ({ vm, via }) => `a user recreates ${vm}${at(via)}`,
    request: async ({ vm }, manager, stage) => (await manager.createVm(stage.requestOf(vm))).power,
  }),
};

export const vmChangeSteps = {
  /** Null: as before. The tag is added. */
  setVm: simulatorStep({
    keys: { vm, memoryBytes: optional(memory, null), tag: optional(key(vmName), null), via },
    problem: ({ memoryBytes, tag }) =>
      memoryBytes === null && tag === null ? { text: 'setVm needs memory or tag' } : null,
    text: ({ vm, via }) => `a user changes the definition of ${vm}${at(via)}`,
    async request({ vm, memoryBytes, tag }, manager) {
      await manager.changeVm(vm, {
        ...(memoryBytes !== null && { memoryBytes }),
        ...(tag !== null && { addTags: [tag] }),
      });
      return 'it is changed';
    },
  }),
};

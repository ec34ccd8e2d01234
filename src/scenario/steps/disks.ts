// Steps in which a user works on the disks of a VM.

import { defaultPolicy, policyText } from '../../model/policy.ts';
import { formatSize } from '../../model/quantities.ts';
import { builtInStorage } from '../../model/storage/storage.ts';
import { scenarioCeph } from '../cluster.ts';
import { policy as policyField } from '../read-storage.ts';
import { changes } from '../values.ts';
import { at, during, forGood, simulatorStep, step } from './definition.ts';
import {
  disk,
  flag,
  forMs,
  key,
  named,
  optional,
  size,
  via,
  vm,
  withDefault,
  word,
} from './keys.ts';

const policy = key(policyField, (value) => changes(value, defaultPolicy));
const storage = withDefault(word('object', 'scratch', 'ceph'), 'object');
const storageNames = { object: builtInStorage, ceph: scenarioCeph.storage };
const diskTexts = { object: 'a disk', scratch: 'a scratch disk', ceph: 'a Ceph disk' };

export const diskUseSteps = {
  setPolicy: step({
    keys: { vm, disk: optional(disk, 'disk0'), policy, via },
    text: ({ vm, disk, policy }) => `a user gives ${vm}/${disk} the policy ${policyText(policy)}`,
    async request({ vm, disk, policy }, manager) {
      const { problems } = await manager.setDiskPolicy(vm, disk, policy);
      return problems.length === 0 ? 'it complies' : problems.join('; ');
    },
  }),
  unpinDisks: step({
    keys: { vm, via },
    text: ({ vm, via }) => `a user unpins the disks of ${vm}${at(via)}`,
    request: ({ vm }, manager) => manager.unpinDisks(vm).then(() => 'they may move'),
  }),
  /** Serves a disk of a VM that is off, and uses it as a guest would. */
  serveDisk: simulatorStep({
    keys: { vm, disk: optional(disk, 'disk0'), forMs, via },
    text: ({ vm, disk, forMs, via }) => `a user serves ${vm}/${disk}${during(forMs)}${at(via)}`,
    request: ({ vm, disk, forMs, via }, _, stage) =>
      stage.useDisk(via, vm, disk, forMs).then(() => `${disk} is served`),
  }),
};

export const diskChangeSteps = {
  addDisk: step({
    keys: { vm, sizeBytes: named('size', size(2 ** 20)), storage, via },
    text: ({ vm, sizeBytes, storage, via }) =>
      `a user adds ${diskTexts[storage]} of ${formatSize(sizeBytes)} to ${vm}${at(via)}`,
    async request({ vm, sizeBytes, storage }, manager) {
      const where = storage === 'scratch' ? { scratch: true } : { storage: storageNames[storage] };
      await manager.addDisk(vm, { sizeBytes, ...where }, null);
      return 'the addition has begun';
    },
  }),
  removeDisk: step({
    keys: { vm, disk, purge: flag, via },
    text: ({ vm, disk, purge, via }) => `a user removes ${vm}/${disk}${forGood(purge)}${at(via)}`,
    request: ({ vm, disk, purge }, manager) =>
      manager.removeDisk(vm, disk, null, purge).then(() => 'the removal has begun'),
  }),
  resizeDisk: step({
    keys: { vm, disk: withDefault(disk, 'disk0'), addBytes: named('by', size(4096)), via },
    text: ({ vm, disk, addBytes, via }) =>
      `a user grows ${vm}/${disk} by ${formatSize(addBytes)}${at(via)}`,
    request: ({ vm, disk, addBytes }, manager) =>
      manager.resizeDisk(vm, disk, { addBytes }, null).then(() => 'the resize has begun'),
  }),
  moveDisk: simulatorStep({
    keys: { vm, disk: withDefault(disk, 'disk0'), to: word('object', 'ceph'), via },
    text: ({ vm, disk, to, via }) =>
      `a user moves ${vm}/${disk} to ${to === 'ceph' ? 'Ceph' : 'the built-in store'}${at(via)}`,
    request: ({ vm, disk, to }, manager) =>
      manager.moveDisk(vm, disk, { to: storageNames[to] }, null).then(() => 'the move has begun'),
  }),
};

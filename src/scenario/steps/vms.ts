// Steps in which a user starts, stops, removes, creates or changes a VM.

import { type Manager } from '../../manager/api.ts';
import { hostId } from '../../model/ids.ts';
import { limits } from '../../model/limits.ts';
import { maxDevicesPerBus } from '../../model/passthrough/requests.ts';
import { formatSize } from '../../model/quantities.ts';
import { checkLimits } from '../../model/vm/service-checks.ts';
import { restartPriorities } from '../../model/vm/vm.ts';
import { memorySizeAt } from '../../yaml/scalars.ts';
import {
  boolean,
  distinctList,
  integer,
  label,
  line,
  list,
  oneOf,
  oneOrList,
  vmName,
} from '../fields.ts';
import { affinityOf, deviceRequest, labels } from '../read-vms.ts';
import { at, simulatorStep, step } from './definition.ts';
import { duration, flag, key, named, optional, reference, via, vm, word } from './keys.ts';

const memory = named('memory', key(memorySizeAt, formatSize));

/** Of several items with this name, the one that was removed last. */
function lastItem(bin: Manager['bin'], name: string): string {
  return bin.list().findLast((item) => item.name === name)?.id ?? name;
}

function diskItem(bin: Manager['bin'], step: { vm: string; oldest?: boolean | undefined }): string {
  const items = bin
    .list()
    .filter(({ kind, name }) => kind !== 'vm' && name.split('/')[0] === step.vm);
  return items.at(step.oldest ? 0 : -1)?.id ?? `${step.vm}/none`;
}

export const lifeCycleSteps = {
  powerOff: step({
    keys: { vm, via },
    text: ({ vm, via }) => `a user powers ${vm} off${at(via)}`,
    request: async ({ vm }, manager) => (await manager.stopVm(vm, { force: false })).power,
  }),
  powerOn: step({
    keys: { vm, on: optional(reference(({ fullHost }) => fullHost)), via },
    text: ({ vm, on, via }) =>
      `a user ${on === undefined ? `powers ${vm} on` : `starts ${vm} on ${on}`}${at(via)}`,
    request: async ({ vm, on }, manager) =>
      (await manager.startVm(vm, on === undefined ? {} : { on: hostId(on) })).power,
  }),
  removeVm: simulatorStep({
    keys: { vm, toBin: optional(key(boolean)), via },
    text: ({ vm, toBin, via }) =>
      `a user removes ${vm}${toBin ? ' to the recycle bin' : ''}${at(via)}`,
    request: ({ vm, toBin }, manager) =>
      (toBin ? manager.discardVm(vm) : manager.removeVm(vm)).then(() => 'it is removed'),
  }),
  restoreRemoved: simulatorStep({
    keys: { vm, via },
    text: ({ vm, via }) => `a user restores ${vm} from the recycle bin${at(via)}`,
    request: ({ vm }, { bin }) => bin.restore(lastItem(bin, vm)).then(() => 'it is back'),
  }),
  purgeRemoved: simulatorStep({
    keys: { vm, via },
    text: ({ vm, via }) => `a user purges ${vm} from the recycle bin${at(via)}`,
    request: ({ vm }, { bin }) => bin.purge(lastItem(bin, vm)).then(() => 'it is purged'),
  }),
  /** Into a new VM. */
  copyRemoved: simulatorStep({
    keys: { vm, to: key(vmName), via },
    text: ({ vm, to, via }) =>
      `a user copies ${vm}/disk0 out of the recycle bin into ${to}${at(via)}`,
    async request({ vm, to }, manager, stage) {
      const { id } = await manager.bin.show(lastItem(manager.bin, vm), ({ kind }) => kind === 'vm');
      stage.expectCopyOfRemoved({ id, name: vm }, to);
      await manager.createVm({ name: to, memoryBytes: 2 ** 27, disks: [{ sizeBytes: 2 ** 20 }] });
      await manager.copyDisk(to, {}, { binItem: id, disk: 'disk0' }, null);
      return 'the copy has begun';
    },
  }),
  /** Takes the VM's newest item of disks, or with `oldest` its oldest. So does the next step. */
  restoreDisks: simulatorStep({
    keys: { vm, oldest: optional(key(boolean)), via },
    text: ({ vm, via }) => `a user restores disks of ${vm} from the recycle bin${at(via)}`,
    request: (step, { bin }) => bin.restore(diskItem(bin, step)).then(() => 'they are back'),
  }),
  purgeDisks: simulatorStep({
    keys: { vm, oldest: optional(key(boolean)), via },
    text: ({ vm, via }) => `a user purges disks of ${vm} from the recycle bin${at(via)}`,
    request: (step, { bin }) => bin.purge(diskItem(bin, step)).then(() => 'they are purged'),
  }),
  /** Makes the VM as it was made at the beginning, with empty disks. */
  createVm: simulatorStep({
    keys: { vm, via },
    text: ({ vm, via }) => `a user recreates ${vm}${at(via)}`,
    request: async ({ vm }, manager, stage) => (await manager.createVm(stage.requestOf(vm))).power,
  }),
};

/** Their fields are those of a request to change a VM. */
const settings = {
  cpus: optional(key(integer(1, limits.maxCpus))),
  priority: optional(word(...restartPriorities)),
  after: optional(reference<readonly string[]>((names) => distinctList(names.vm, 1))),
  separate: optional(named('antiAffinity', key(labels))),
  separateRequired: optional(key(boolean)),
  separateBy: optional(word('host', 'site')),
  together: optional(key(line)),
  affinity: optional(reference(({ host }) => affinityOf(distinctList(host, 1)))),
  maxRestarts: optional(key(integer(0))),
  pci: optional(key<readonly string[]>(list(deviceRequest, 0, maxDevicesPerBus))),
  project: optional(key(label)),
  checks: optional(key<readonly string[]>(oneOrList(line))),
  checkIntervalMs: optional(named('checkInterval', duration(checkLimits.intervalMs.min))),
  checkGraceMs: optional(named('checkGrace', duration(checkLimits.graceMs.min))),
  whenFailing: optional(word('report', 'restart')),
};

const removable = oneOf('after', 'antiAffinity', 'together', 'affinity', 'maxRestarts');
const fieldOf = (name: string): string => (name === 'antiAffinity' ? 'separate' : name);

export const vmChangeSteps = {
  /** Null or absent: as before. The tag is added. */
  setVm: simulatorStep({
    keys: {
      vm,
      memoryBytes: optional(memory, null),
      tag: optional(key(vmName), null),
      ...settings,
      unset: optional(key<readonly string[]>(oneOrList(removable))),
      skipRuleCheck: flag,
      via,
    },
    problem(step) {
      const both = step.unset?.find((name) => fieldOf(name) in step);
      if (both !== undefined) return { key: 'unset', text: `this step also sets ${both}` };
      const isEmpty =
        (step.memoryBytes ?? step.tag ?? step.unset) === undefined &&
        !Object.keys(settings).some((field) => field in step);
      return isEmpty ? { text: 'setVm needs a size, a rule, tag or unset' } : null;
    },
    text: ({ vm, via }) => `a user changes the definition of ${vm}${at(via)}`,
    async request({ vm, memoryBytes, tag, unset = [], skipRuleCheck, ...rest }, manager) {
      await manager.changeVm(vm, {
        ...Object.fromEntries(Object.entries(rest).filter(([field]) => field in settings)),
        ...Object.fromEntries(unset.map((name) => [fieldOf(name), null])),
        ...(unset.includes('antiAffinity') && { separateRequired: null }),
        ...(memoryBytes !== null && { memoryBytes }),
        ...(tag !== null && { addTags: [tag] }),
        ...(skipRuleCheck && { skipRuleCheck }),
      });
      return 'it is changed';
    },
  }),
};

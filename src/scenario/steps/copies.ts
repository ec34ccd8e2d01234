// Steps in which a user saves the state of a VM: snapshots, backups and their restores, clones, imports and suspension.

import { expiryLimits } from '../../model/vm/snapshot.ts';
import { scenarioCeph } from '../cluster.ts';
import { vmName } from '../fields.ts';
import { timeText } from '../values.ts';
import { at, during, forGood, simulatorStep, step } from './definition.ts';
import { duration, flag, forMs, host, key, optional, via, vm } from './keys.ts';

const snapshot = key(vmName);
const expires = optional(duration(expiryLimits.minMs));

export const copySteps = {
  createSnapshot: step({
    keys: { vm, snapshot, expires, via },
    text: ({ vm, snapshot, expires, via }) =>
      `a user takes snapshot ${snapshot} of ${vm}${expires ? ` for ${timeText(expires)}` : ''}${at(via)}`,
    request: ({ vm, snapshot, expires }, { snapshots }) =>
      snapshots
        .create(vm, { name: snapshot, ...(expires && { expiresInMs: expires }) }, null)
        .then(() => 'the snapshot has begun'),
  }),
  /** Without `expires`, it stays. */
  setSnapshot: step({
    keys: { vm, snapshot, expires, via },
    text: ({ vm, snapshot, expires, via }) =>
      `a user keeps snapshot ${snapshot} of ${vm} for ${expires ? timeText(expires) : 'good'}${at(via)}`,
    request: ({ vm, snapshot, expires }, { snapshots }) =>
      snapshots.setExpiry(vm, snapshot, expires ?? null).then(() => 'the expiry is changed'),
  }),
  /** The later snapshots are removed. */
  revertSnapshot: simulatorStep({
    keys: { vm, snapshot, purge: flag, via },
    text: ({ vm, snapshot, purge, via }) =>
      `a user reverts ${vm} to snapshot ${snapshot}${forGood(purge)}${at(via)}`,
    request: ({ vm, snapshot, purge }, { snapshots }) =>
      snapshots.revert(vm, snapshot, true, null, purge).then(() => 'the revert has begun'),
    notInLab: () => 'only the simulator can tell a revert from lost writes',
  }),
  removeSnapshot: step({
    keys: { vm, snapshot, purge: flag, via },
    text: ({ vm, snapshot, purge, via }) =>
      `a user removes snapshot ${snapshot} of ${vm}${forGood(purge)}${at(via)}`,
    request: ({ vm, snapshot, purge }, { snapshots }) =>
      snapshots.remove(vm, snapshot, null, purge).then(() => 'the removal has begun'),
  }),
  backup: simulatorStep({
    keys: { vm, keep: flag, via },
    text: ({ vm, via }) => `a user backs up ${vm}${at(via)}`,
    async request({ vm, keep }, manager, stage) {
      const repository = keep ? stage.kept.path : stage.expectBackup(manager, vm);
      await manager.createBackup(manager.vm(vm).id, { repository }, null);
      return 'the backup has begun';
    },
  }),
  /** From its newest kept backup. The VM must have been removed. */
  restoreLive: simulatorStep({
    keys: { vm, via },
    text: ({ vm, via }) => `a user restores ${vm} live${at(via)}`,
    async request({ vm }, { restores }, { kept }) {
      const checks = { vmProblem: () => null, isSchedule: () => true };
      await restores.asNewVm(
        kept.newestOf(vm),
        { repository: kept.path, live: true },
        checks,
        null,
      );
      return 'the restore has begun';
    },
  }),
  /** From the newest kept backup of this very VM, which must be off. Its snapshots go with its former disks. */
  replaceLive: simulatorStep({
    keys: { vm, via },
    text: ({ vm, via }) => `a user restores ${vm} live over its disks${at(via)}`,
    async request({ vm }, manager, { kept }) {
      const backup = kept.newestOf(manager.vm(vm).id);
      const request = { repository: kept.path, backup, live: true, removeSnapshots: true };
      await manager.restores.inPlace(vm, request, () => null, null);
      return 'the restore has begun';
    },
  }),
  cancelRestore: simulatorStep({
    keys: { vm, via },
    text: ({ vm, via }) => `a user cancels the live restore of ${vm}${at(via)}`,
    request: ({ vm }, { restores }) =>
      restores.live.cancel(vm, true).then(() => 'the restore is cancelled'),
  }),
  cutRepository: simulatorStep({
    keys: { host, forMs },
    text: ({ host, forMs }) => `${host} cannot read the kept backups for ${timeText(forMs)}`,
    apply: ({ host, forMs }, { kept }) => kept.cut(host, forMs),
  }),
  clone: simulatorStep({
    keys: { vm, as: key(vmName), via },
    text: ({ vm, as, via }) => `a user clones ${vm} as ${as}${at(via)}`,
    async request({ vm, as }, manager, stage) {
      stage.expectClone(manager, vm, as);
      await manager.cloneVm(manager.vm(vm).id, { name: as }, null);
      return 'the clone has begun';
    },
  }),
  copyDisk: simulatorStep({
    keys: { vm, to: key(vmName), create: flag, via },
    text: ({ vm, to, via }) => `a user adds a copy of ${vm}/disk0 to ${to}${at(via)}`,
    async request({ vm, to, create }, manager, stage) {
      const { id } = manager.vm(vm);
      if (create) {
        stage.expectClone(manager, vm, to);
        await manager.createVm({ name: to, memoryBytes: 2 ** 27, disks: [{ sizeBytes: 2 ** 20 }] });
      } else stage.expectCopiedDisk(manager, to);
      await manager.copyDisk(to, {}, { vm: id, disk: 'disk0' }, null);
      return 'the copy has begun';
    },
  }),
  flattenClone: simulatorStep({
    keys: { as: key(vmName), via },
    text: ({ as, via }) => `a user flattens ${as}/disk0${at(via)}`,
    request: ({ as }, manager) =>
      manager.flattenDisk(as, 'disk0', null).then(() => 'the flattening has begun'),
  }),
  convert: simulatorStep({
    keys: { vm, via },
    text: ({ vm, via }) => `a user converts the guest of ${vm}${at(via)}`,
    request: ({ vm }, { guestConversions }) =>
      guestConversions.start(vm, null).then(() => 'the conversion has begun'),
  }),
  /** One attempt of a resumable import. With `forMs`, its client dies after that time. */
  importVm: simulatorStep({
    keys: { as: key(vmName), onCeph: flag, forMs: optional(forMs), via },
    text: ({ as, forMs, via }) => `a user imports ${as}${at(via)}${during(forMs)}`,
    request: ({ as, onCeph, forMs, via }, _manager, { imports }) =>
      imports.run(via, as, onCeph ? scenarioCeph.storage : null, forMs),
  }),
  changeSource: simulatorStep({
    keys: { as: key(vmName) },
    text: ({ as }) => `the old VM of ${as} writes to its disk`,
    apply: ({ as }, { imports }) => imports.changeSource(as),
  }),
  startImported: simulatorStep({
    keys: { as: key(vmName), via },
    text: ({ as, via }) => `a user starts the imported ${as}${at(via)}`,
    request: async ({ as }, manager) => (await manager.startVm(as, {})).power,
  }),
  /** `powerOn` resumes it. */
  suspend: simulatorStep({
    keys: { vm, via },
    text: ({ vm, via }) => `a user suspends ${vm}${at(via)}`,
    request: ({ vm }, manager) => manager.suspendVm(vm, null).then(() => 'the suspend has begun'),
  }),
};

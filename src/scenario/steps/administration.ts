// Steps in which an administrator creates a project, runs a backup job, a drill or a qualification, updates the cluster, or
// changes the hosts' networks.

import type { Manager } from '../../manager/api.ts';
import type { DrillKind } from '../../model/ha/drill.ts';
import { vlanLimits } from '../../model/network/vlan-ranges.ts';
import { hasTaskEnded } from '../../model/operations/task.ts';
import {
  qualificationKind,
  qualificationLimits,
  stepNames,
  steps,
} from '../../model/qualification/steps.ts';
import { integer, label } from '../fields.ts';
import { at, itsHost, simulatorStep } from './definition.ts';
import { flag, host, key, named, optional, size, via, vm, word } from './keys.ts';

/** How long a drill waits for its VMs. The default is longer than most runs. */
const drillTimeoutMs = 30_000;

async function drill({ drills }: Manager, kind: DrillKind, name: string): Promise<string> {
  const guests = (await drills.plan({ kind, name })).guests.map(({ vm }) => vm);
  await drills.start({ kind, name, guests, timeoutMs: drillTimeoutMs }, null);
  return 'the drill has begun';
}

/** A simulated repository keeps no backup that could be restored. */
const harmless = stepNames.filter((it) => steps[it].level === 'harmless' && it !== 'backup');
const qualifications = {
  harmless: { only: harmless },
  disruptive: {
    disruptive: true,
    only: ['load', 'drills'],
    loadMs: qualificationLimits.loadMs.min,
  },
  power: {},
} as const;

async function cancelQualification({ tasks }: Manager): Promise<string> {
  const running = (await tasks.list()).tasks.filter(
    (it) => it.kind === qualificationKind && !hasTaskEnded(it),
  );
  for (const { id } of running) await tasks.cancel(id);
  return running.length > 0 ? 'it is cancelled' : 'none is running';
}

/** The ports of a simulated machine, of which eno3 leads nowhere. */
const bondPorts = { bond: ['eno1', 'eno2'], wrongBond: ['eno3'] } as const;
const networkTexts = {
  addVlan: "adds a VLAN to the hosts' networks",
  bond: 'gives the hosts a bond',
  wrongBond: 'gives the hosts a bond that leads nowhere',
  cancel: "cancels the change of the hosts' networks",
};

/** The hosts' present file, with a bond of these ports below the bridge. */
async function bonded({ hostNetworks }: Manager, ports: readonly string[]) {
  const { interfaces = {}, hosts } = await hostNetworks.file();
  const bond0 = { type: 'bond', ports } as const;
  const changed = Object.entries(hosts).map(
    ([name, own]) => [name, { ...own, bond0, br0: { ...own['br0'], uplink: 'bond0' } }] as const,
  );
  return { interfaces, hosts: Object.fromEntries(changed) };
}

export const administrationSteps = {
  /** The other keys are its quota. Null: no limit. */
  createProject: simulatorStep({
    keys: {
      project: key(label),
      cpus: optional(key(integer(0)), null),
      memoryBytes: optional(named('memory', size(0)), null),
      diskBytes: optional(named('disks', size(0)), null),
      via,
    },
    text: ({ project, via }) => `an administrator creates the project ${project}${at(via)}`,
    request: ({ project, cpus, memoryBytes, diskBytes }, { projects }) =>
      projects.create(project, { quota: { cpus, memoryBytes, diskBytes } }).then(() => 'it exists'),
  }),
  /** Creates a job for all VMs, which is next due in half a year, and runs it once. */
  backupJob: simulatorStep({
    keys: { job: key(label), parallel: optional(key(integer(1, 64)), 1), via },
    text: ({ job, via }) => `an administrator runs the backup job ${job}${at(via)}`,
    async request({ job, parallel }, manager, stage) {
      const repository = stage.expectJob(manager);
      const settings = { calendar: '*-07-01 00:00', repository, parallel, retries: 0 };
      await manager.backupJobs.set(job, settings);
      await manager.backupJobs.run(job);
      return 'the job has begun';
    },
  }),
  drillVm: simulatorStep({
    keys: { vm, via },
    text: ({ vm, via }) => `a user drills ${vm}${at(via)}`,
    affects: ({ vm }, stage) => stage.guests(vm).hosts(),
    request: ({ vm }, manager) => drill(manager, 'vm', vm),
  }),
  drillHost: simulatorStep({
    keys: { host, via },
    text: ({ host, via }) => `an administrator drills ${host}${at(via)}`,
    affects: itsHost,
    request: ({ host }, manager) => drill(manager, 'host', host),
  }),
  qualify: simulatorStep({
    keys: { action: word('harmless', 'disruptive', 'power', 'cancel'), of: optional(host), via },
    problem: ({ action, of }) =>
      (action === 'power') === (of === undefined)
        ? { text: 'power needs the key of, and no other qualification takes it' }
        : null,
    text({ action, of, via }) {
      const what = of === undefined ? `a ${action} qualification` : `the power test of ${of}`;
      return `an administrator ${action === 'cancel' ? 'cancels the qualification' : `begins ${what}`}${at(via)}`;
    },
    async request({ action, of }, manager) {
      if (action === 'cancel') return cancelQualification(manager);
      await manager.qualifications.start(
        { ...qualifications[action], ...(of && { pullPower: of }) },
        null,
      );
      return 'the qualification has begun';
    },
  }),
  update: simulatorStep({
    keys: { action: word('begin', 'pause', 'resume', 'cancel'), allowDowntime: flag, via },
    text: ({ action, via }) => `an administrator ${action}s the cluster update${at(via)}`,
    request: async ({ action, allowDowntime }, { update }) =>
      `it is ${(await update[action](allowDowntime ? { allowDowntime } : {})).state}`,
  }),
  changeNetwork: simulatorStep({
    keys: {
      action: word('addVlan', 'bond', 'wrongBond', 'cancel'),
      vlan: optional(key(integer(vlanLimits.first, vlanLimits.last))),
      allowDowntime: flag,
      via,
    },
    problem: ({ action, vlan }) =>
      (action === 'addVlan') === (vlan === undefined)
        ? { text: 'addVlan needs the key vlan, and no other change takes it' }
        : null,
    text: ({ action, via }) => `an administrator ${networkTexts[action]}${at(via)}`,
    async request({ action, vlan, allowDowntime = false }, manager) {
      const { hostNetworks } = manager;
      if (action === 'cancel') return `it is ${(await hostNetworks.cancel()).state}`;
      const wanted =
        action === 'addVlan'
          ? { vlans: { bridge: 'br0', add: [vlan as number] } }
          : { file: await bonded(manager, bondPorts[action]) };
      return `it is ${(await hostNetworks.begin({ ...wanted, allowDowntime })).state}`;
    },
  }),
};

// Narrows replies to the caller's projects, before they are paged. A list of VMs, or of what belongs to VMs, has the caller's
// own. Any other hidden field is left out: a zero, a null or an empty list in its place would be a false fact.

import { backupWarnings, jobWarnings } from '../../../manager/diagnosis/warnings/backups.ts';
import { importWarnings } from '../../../manager/diagnosis/warnings/imports.ts';
import { liveRestoreWarnings } from '../../../manager/diagnosis/warnings/live-restores.ts';
import { unreadableWarnings } from '../../../manager/diagnosis/warnings/unreadable.ts';
import { vmWarnings } from '../../../manager/diagnosis/warnings/vms.ts';
import type { Items } from '../../../manager/services/containment.ts';
import type { VmInfo } from '../../../manager/services/vm/info.ts';
import { totalOf } from '../../../model/monitoring/availability.ts';
import type { NetworkFault } from '../../../model/network/guest-networks.ts';
import { isPrivateBridge } from '../../../model/network/private-networks.ts';
import { allowsVlan } from '../../../model/settings/projects.ts';
import { filterOf, inSlices } from '../../../ports/slices.ts';
import type { BackupJobReply } from '../../../schema/backup/jobs.ts';
import type { ClusterReply, HostReply } from '../../../schema/cluster/cluster.ts';
import type { DevicePoolReply } from '../../../schema/cluster/device-pools.ts';
import type { VmExplanationReply } from '../../../schema/monitoring/why.ts';
import type { FirewallGroupReply } from '../../../schema/network/firewall.ts';
import type { PrivateNetworkReply } from '../../../schema/network/private-networks.ts';
import type { ReplyOf } from '../../routes/call.ts';
import type { RouteKey, Routes } from '../../routes/table.ts';
import type { AnyHandler } from '../handlers.ts';
import { collected, turns } from '../turns.ts';
import { askAdmin, type Scope, scopes, withheld } from './scope.ts';

type Filter<Reply> = (reply: Reply, scope: Scope) => Reply | Promise<Reply>;
type FilteredKey = {
  [Key in RouteKey]: Routes[Key] extends { members: 'filtered' } ? Key : never;
}[RouteKey];

const ofOwnVms = <Item extends { readonly vm: string }>(
  items: readonly Item[],
  scope: Scope,
): Item[] => items.filter(({ vm }) => scope.hasVm(vm));

const ofOwnVmsInSlices = <Item extends { readonly vm: string }>(
  items: readonly Item[],
  scope: Scope,
): Promise<Item[]> =>
  inSlices(
    turns,
    filterOf(items, ({ vm }) => scope.hasVm(vm)),
  );

/** Null: the handler asks the scope itself, because it pages or streams. */
export const replyFilters: { [Key in FilteredKey]: Filter<ReplyOf<Key>> | null } = {
  'GET /metrics': null,
  'GET /v1/events': null,
  'GET /v1/history': null,
  'GET /v1/history/stream': null,
  'GET /v1/tasks': null,
  'GET /v1/cluster': ownStatus,
  'GET /v1/cluster/load': ({ vms }, scope) => ({ vms: ofOwnVms(vms, scope) }),
  'GET /v1/used-space': async ({ growthSince, vms, projects }, scope) => ({
    growthSince,
    vms: await ofOwnVmsInSlices(vms, scope),
    projects: projects.filter(({ name }) => scope.has(name)),
  }),
  'GET /v1/cluster/upgrade': ({ conversion: _, ...status }) => status,
  'GET /v1/hosts': async (all, scope) => plainHosts(all, scope, await ownVms(scope)),
  'GET /v1/projects': (all, scope) => all.filter(({ name }) => scope.has(name)),
  'GET /v1/vms': (all, scope) => all.filter(({ spec }) => scope.has(spec.project)),
  'GET /v1/shares': (all, scope) => all.filter(({ project }) => scope.has(project)),
  'GET /v1/recycle-bin': (all, scope) => all.filter(({ project }) => scope.has(project)),
  'GET /v1/vms/:vm/why': ownExplanation,
  'GET /v1/snapshots': ofOwnVmsInSlices,
  'GET /v1/objects': ofOwnVmsInSlices,
  'GET /v1/migrations': (all, scope) =>
    ofOwnVms(all, scope).map((one) => (one.error ? scope.readable(one, { error: withheld }) : one)),
  'GET /v1/backup-schedules': ofOwnVms,
  'GET /v1/backup-jobs': ownJobs,
  'POST /v1/vms/:vm/backup-jobs/:job/run': ownPartOf,
  'GET /v1/availability': async (report, scope) => {
    const vms = await ofOwnVmsInSlices(report.vms, scope);
    return { ...report, vms, total: totalOf(vms) };
  },
  'GET /v1/firewall-groups': (all, scope) =>
    all
      .filter(({ project }) => project === null || scope.has(project))
      .map((group) => withOwnVms(group, scope)),
  'GET /v1/firewall-groups/:group': withOwnVms,
  'GET /v1/firewall-orphans': ofOwnVms,
  'POST /v1/vms/:vm/firewall-orphans/:orphan/adopt': withOwnVms,
  'GET /v1/private-networks': (all, scope) =>
    all
      .filter(({ bridge }) => scope.seesPrivateBridge(bridge))
      .map((one) => ownNetwork(one, scope)),
  'GET /v1/private-networks/:network': (network, scope) => ({
    ...ownNetwork(network, scope),
    // A host's reason may name other networks, and the hosts' addresses.
    hosts: network.hosts.map((one) => ({ ...one, problem: one.problem && askAdmin })),
  }),
  'GET /v1/device-pools': (all, scope) =>
    all.filter(({ name }) => scope.allows('pools', name)).map((pool) => plainPool(pool, scope)),
  'GET /v1/device-pools/:pool': plainPool,
  'GET /v1/images': (all, scope) => all.filter(({ name }) => scope.allows('images', name)),
  'GET /v1/policies': (all, scope) =>
    all.filter(({ name, isDefault }) => scope.allows('policies', name, isDefault)),
  'GET /v1/storages': (all, scope) =>
    all
      .filter(({ name, isDefault }) => scope.allows('storages', name, isDefault))
      .map(({ name, type, isDefault, state }) => ({ name, type, isDefault, state })),
  'GET /v1/backup-repositories': (all, scope) =>
    all
      .filter(({ name }) => scope.allows('repositories', name))
      .map(({ schedules: _, jobs: _jobs, ...one }) => one),
  'GET /v1/backups': ({ repository, backups }, scope) => ({
    repository,
    backups: backups.flatMap((one) => {
      const project = scope.manager.projects.ofBackup(one);
      return scope.has(project) ? { ...one, project } : [];
    }),
  }),
};

export function filtered(key: RouteKey, handler: AnyHandler): AnyHandler {
  if (!(key in replyFilters)) return handler;
  return (request, reply) => {
    const filter = replyFilters[key as FilteredKey] as Filter<unknown> | null;
    const scope = scopes.get(request);
    const whole = handler(request, reply);
    return scope && filter ? Promise.resolve(whole).then((value) => filter(value, scope)) : whole;
  };
}

function withOwnVms<Group extends FirewallGroupReply>(group: Group, scope: Scope): Group {
  return { ...group, vms: ofOwnVms(group.vms, scope) };
}

function ownNetwork<Network extends PrivateNetworkReply>(network: Network, scope: Scope): Network {
  const project = scope.sees(network.project) ? network.project : null;
  return { ...network, project, vms: ofOwnVms(network.vms, scope) };
}

/** Without other VMs, and without what tells of the hosts' own use of a device. */
function plainPool(pool: DevicePoolReply, scope: Scope): DevicePoolReply {
  const devices = pool.devices.map(({ serial, problem, usedBy, ...device }) => ({
    ...device,
    ...(usedBy && scope.hasVm(usedBy.vm) && { usedBy }),
  }));
  return { ...pool, devices, vms: ofOwnVms(pool.vms, scope) };
}

/** Without what tells of other VMs. */
function ownPartOf({ lastRun: _, ...job }: BackupJobReply, scope: Scope): BackupJobReply {
  const isOwn = (_: unknown, at: number) => scope.hasVm(job.exclude[at] ?? '');
  const [exclude, excludedNames] = [job.exclude.filter(isOwn), job.excludedNames.filter(isOwn)];
  return { ...job, vms: ofOwnVms(job.vms, scope), exclude, excludedNames };
}

function ownJobs(jobs: readonly BackupJobReply[], scope: Scope): BackupJobReply[] {
  return jobs.map((job) => ownPartOf(job, scope)).filter(({ vms }) => vms.length > 0);
}

async function ownVms(scope: Scope): Promise<VmInfo[]> {
  const all = await collected(scope.manager.eachVm());
  return all.filter(({ spec }) => scope.has(spec.project));
}

/** What a host offers to the caller's VMs, without what others use of it. */
function plainHosts(
  hosts: readonly HostReply[],
  scope: Scope,
  vms: readonly VmInfo[],
): HostReply[] {
  const networks = scope.allowed('networks').map((one) => one.split(':')[0]);
  const own = (bridges: readonly string[]) =>
    bridges.filter((one) =>
      isPrivateBridge(one)
        ? scope.seesPrivateBridge(one)
        : networks.includes(one) || networks.includes('*'),
    );
  const isOwnFault = ({ bridge, vlan }: NetworkFault): boolean =>
    vlan ? allowsVlan(scope.allowed('networks'), bridge, vlan) : own([bridge]).length > 0;
  const offered = ({
    storages: _,
    unreachableRepositories,
    ...all
  }: NonNullable<HostReply['capabilities']>) => ({
    ...all,
    bridges: own(all.bridges),
    vlanBridges: own(all.vlanBridges),
    ...(all.poolDevices && {
      poolDevices: Object.fromEntries(
        Object.entries(all.poolDevices).filter(([name]) => scope.allows('pools', name)),
      ),
    }),
    ...(all.networkFaults && {
      networkFaults: all.networkFaults.filter(isOwnFault),
    }),
    ...(all.bridgeMtus && {
      bridgeMtus: Object.fromEntries(
        Object.entries(all.bridgeMtus).filter(([name]) => own([name]).length > 0),
      ),
    }),
  });
  return hosts.map(
    ({
      problem,
      outage,
      load,
      diskTotalBytes,
      diskFreeBytes,
      devices,
      addresses,
      system,
      ...host
    }) => ({
      ...host,
      vms: vms.filter((vm) => vm.host === host.name).length,
      capabilities: host.capabilities && offered(host.capabilities),
    }),
  );
}

/** They hold for every VM, and tell nothing that a member cannot see in the hosts' states or in `vm why`. */
const sharedWarnings = [
  'host-removed',
  'ha-disarmed',
  'no-master',
  'cluster-shutdown',
  'site-link-lost',
  'host-down',
];

async function ownStatus(whole: ClusterReply, scope: Scope): Promise<ClusterReply> {
  const { cluster, answeredBy, master, accelerator, clusterAddress, timingProfile } = whole;
  const isRemoved = whole.warnings.some(({ code }) => code === 'host-removed');
  const vms = isRemoved ? [] : await ownVms(scope);
  const status = scope.manager.summary(vms);
  const waiting = ofOwnVms(status.waiting, scope).map((one) =>
    scope.readable(one, { text: withheld }),
  );
  const schedules = ofOwnVms(await scope.manager.backupSchedules.list(), scope);
  const jobs = ownJobs(await scope.manager.backupJobs.list(), scope);
  const ofVms = scope.manager.monitoring.containment.over(
    'the VM warnings',
    { vms, hosts: whole.hosts },
    (items) => warningsOf(items, waiting, scope),
  );
  const own = {
    cluster,
    answeredBy,
    master,
    accelerator,
    ...(clusterAddress && { clusterAddress }),
    ...(timingProfile && { timingProfile }),
    hosts: plainHosts(whole.hosts, scope, vms),
    vms: status.vms,
    waiting,
    migrations: ofOwnVms(whole.migrations, scope),
    warnings: [
      ...whole.warnings.filter(({ code }) => sharedWarnings.includes(code)),
      ...((await inSlices(turns, ofVms)) ?? []),
      ...backupWarnings(schedules),
      ...jobWarnings(jobs, true),
      ...scope.manager.snapshotWarnings(vms),
    ],
  };
  const hosts = own.hosts.map((host) => {
    const outage = whole.hosts.find(({ name }) => name === host.name)?.outage ?? null;
    return { ...host, outage: outage && { ...outage, vms: ofOwnVms(outage.vms, scope) } };
  });
  const { health } = scope.manager;
  const readiness = await health.readinessOf(vms, { hidesDevices: true });
  const problems = await health.problemsOf({ ...own, hosts }, vms);
  return { ...own, ...(readiness && { readiness }), problems };
}

function* warningsOf(
  { vms, hosts }: Items<VmInfo, HostReply>,
  waiting: Parameters<typeof vmWarnings>[1],
  { manager }: Scope,
) {
  const inService = hosts.filter(
    ({ drain, storage }) => drain == null && storage !== 'unreachable' && storage !== 'failed',
  );
  const damaged = vms.flatMap(({ id, name, unreadable = [] }) =>
    unreadable.map(({ disk, bytes }) => ({ vm: id, disk: `${name}/${disk}`, bytes })),
  );
  return [
    ...unreadableWarnings(damaged),
    ...(yield* vmWarnings(
      vms,
      waiting,
      manager.causesOf,
      asFullHosts(hosts),
      asFullHosts(inService),
    )),
    ...liveRestoreWarnings(vms),
    ...importWarnings(vms),
  ];
}

const asFullHosts = ({ length }: readonly unknown[]) => ({ all: length, full: length });

function ownExplanation(whole: VmExplanationReply, scope: Scope): VmExplanationReply {
  const findings = whole.findings.map((finding) => {
    const actions = finding.actions.filter(
      ({ subjects = [], action }) =>
        scope.mayRead(subjects) && (!action || scope.mayFollow(action)),
    );
    const named = [finding, ...actions].flatMap(({ subjects = [] }) => subjects);
    const vms = finding.vms.filter((vm) => named.some(({ name }) => name === vm));
    const text = `VM ${whole.name} has the finding \`${finding.reason}\`. ${withheld}.`;
    return scope.readable(
      { ...finding, vms, actions },
      { text, obstacle: withheld, details: [], vms: [], actions: [] },
    );
  });
  const [main] = findings;
  const isHidden = main !== undefined && !scope.mayRead(main.subjects);
  return { ...whole, ...(isHidden && { summary: main.text }), findings };
}

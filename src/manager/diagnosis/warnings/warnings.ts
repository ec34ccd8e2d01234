// Collects the warnings for the cluster status and for `why`. Each source is a pure function of what the answering host
// knows, so a warning ends when its cause does, and nothing is stored.

import type { RuleViolation } from '../../../ha/migration-api.ts';
import { action, advise } from '../../../model/facts/action.ts';
import { byHand, run } from '../../../model/facts/advice.ts';
import type { Subject } from '../../../model/facts/subject.ts';
import { anyVm, hostSubject, vmSubject } from '../../../model/facts/subject.ts';
import type { VmId } from '../../../model/ids.ts';
import { hasWrongClock, offsetText, synchroniseText } from '../../../model/monitoring/clocks.ts';
import { endangersStore, faultTexts } from '../../../model/monitoring/host-faults.ts';
import type { ClusterSettings } from '../../../model/settings/settings.ts';
import { sizeWarnings } from '../../../model/size-warnings.ts';
import { countHosts } from '../../../model/storage/shrinking.ts';
import { counted } from '../../../model/text/counted.ts';
import { namesText } from '../../../model/text/names-text.ts';
import { type Warning, warning } from '../../../model/warnings.ts';
import { flatMapOf, type Work } from '../../../ports/slices.ts';
import type { DamagedDisk, StorageHostView, VmView } from '../../../storage/api/storage.ts';
import { networkChangeWarnings } from '../../cluster/host-network/status.ts';
import { hostsInService } from '../../cluster/maintenance/stop-check.ts';
import { poolWarnings } from '../../cluster/pools/warnings.ts';
import { updateWarnings } from '../../cluster/update/status.ts';
import { violationsOf } from '../../context/quotas/card-rules.ts';
import { conversionWarnings } from '../../data/disk/conversion.ts';
import { repairWarnings } from '../../data/disk/repairs.ts';
import { followedTags } from '../../recovery/standby/follow/gaps.ts';
import type { ClusterStatus, HostInfo } from '../../replies.ts';
import { addressWarnings } from '../../services/address/status.ts';
import type { Items } from '../../services/containment.ts';
import { ownedBy } from '../../services/identity/identity.ts';
import { jobInfos } from '../../services/records/backup-jobs.ts';
import { scheduleInfos } from '../../services/records/backup-schedules.ts';
import { standbyInfo, standbyViews } from '../../services/records/standbys.ts';
import { temporaryMarks } from '../../services/records/temporary.ts';
import type { VmInfo } from '../../services/vm/info.ts';
import type { ManagerContext } from '../../shared-context.ts';
import { backupWarnings, jobWarnings } from './backups.ts';
import { caKeyWarnings, caRotationWarnings } from './ca-key.ts';
import { emptyFirst } from './devices.ts';
import { duplicateWarnings } from './duplicates.ts';
import { emptySiteWarnings } from './empty-sites.ts';
import { encryptionWarnings } from './encryption.ts';
import { fenceAgentWarnings } from './fence-agents.ts';
import { hostWarnings, removedWarning } from './hosts.ts';
import { importWarnings } from './imports.ts';
import { ldapWarnings } from './ldap.ts';
import { liveRestoreWarnings } from './live-restores.ts';
import { lostVoteWarnings } from './lost-votes.ts';
import { lostWriteWarnings } from './lost-writes.ts';
import { downtimeWarnings } from './maintenance.ts';
import { networkWarnings, staysOf } from './networks.ts';
import { placementWarnings } from './placement.ts';
import { processorWarnings } from './processors.ts';
import { qemuWarnings } from './qemu.ts';
import { settingWarnings } from './settings.ts';
import { sharedDiskWarnings } from './shared-disks.ts';
import { snapshotWarnings } from './snapshots.ts';
import { standbyWarnings, supersededWarnings } from './standbys.ts';
import { storageWarnings } from './storages.ts';
import { unreadableWarnings } from './unreadable.ts';
import { firstFew, maxVmsPerCode, vmWarnings } from './vms.ts';

type Status = Pick<
  ClusterStatus,
  'master' | 'answeredBy' | 'hosts' | 'lostLinks' | 'waiting' | 'repair'
>;

type Source = (items: Items<VmInfo, HostInfo>) => readonly Warning[] | Work<readonly Warning[]>;

/** With `only`, `vms` has just that VM, and its warnings are worded as if no other VM had them. Warnings about anything
 * else are then incomplete. */
export function* clusterWarnings(
  context: ManagerContext,
  status: Status,
  vms: readonly VmInfo[],
  causesOf: (vm: VmId) => Subject[],
  only?: VmId,
): Work<Warning[]> {
  const { self, containment } = context;
  if (context.runner.hasLeft) return [removedWarning(self)];
  const all: (readonly Warning[])[] = [];
  for (const [name, source] of Object.entries(sourcesOf(context, status, causesOf, only))) {
    const found = yield* containment.over(
      `the ${name} warnings`,
      { vms, hosts: status.hosts },
      function* (items) {
        yield;
        const result = source(items);
        return 'next' in result ? yield* result : result;
      },
    );
    all.push(found ?? []);
  }
  return [...all.flat(), ...firstFew('report-failed', containment.warnings())];
}

/** Causes come before their effects. */
function sourcesOf(
  context: ManagerContext,
  status: Status,
  causesOf: (vm: VmId) => Subject[],
  only: VmId | undefined,
): Record<string, Source> {
  const { self, settings, storage, ha, clock } = context;
  const isWanted = ({ vm }: { readonly vm: string }) => only === undefined || vm === only;
  let damagedDisks: DamagedDisk[] | undefined;
  const damaged = () => (damagedDisks ??= storage.damagedDisks().filter(isWanted));
  const isReady = (vm: VmId) => storage.vm(vm)?.lifecycle === 'ready';
  return {
    setting: () => settingWarnings(settings, self, clock.wallTime()),
    ownership: () => supersededWarnings(context, only && [only]),
    downtime: ({ hosts }) => downtimeWarnings(hosts, settings.get('shutdown') !== null),
    daemon: ({ hosts }) =>
      hostFaultWarnings(storage.hosts().filter((it) => hosts.some(({ name }) => name === it.host))),
    host: ({ hosts, vms }) =>
      hostWarnings({ ...status, hosts }, settings, damaged(), (host) =>
        staysOf(
          vms.filter((vm) => vm.host === host),
          ha.migrations,
        ),
      ),
    'lost write': () => lostWriteWarnings(context),
    encryption: () => encryptionWarnings(storage.hosts()),
    network: ({ hosts, vms }) => networkWarnings(hosts, vms, ha.migrations),
    clock: ({ hosts }) => clockWarnings(hosts),
    'unreadable data': () =>
      unreadableWarnings(damaged().map((one) => ({ ...one, mayAccept: mayAccept(context, one) }))),
    'live restore': ({ vms }) => liveRestoreWarnings(vms),
    import: ({ vms }) => importWarnings(vms),
    *placement() {
      return placementWarnings(yield* storage.misplacedDisks(only), storage.hosts());
    },
    'found replica': () => foundWarnings(storage.hosts()),
    repair: ({ vms }) => repairWarnings(status.repair, only && vms[0] && vmSubject(vms[0])),
    conversion: () => (only ? [] : conversionWarnings(context)),
    processor: ({ hosts, vms }) => processorWarnings(hosts, vms),
    QEMU: ({ hosts, vms }) => qemuWarnings(hosts, vms),
    storage: ({ hosts, vms }) => storageWarnings(hosts, vms, isReady),
    'device pool': ({ vms }) => poolWarnings(context, vms),
    'lost vote': ({ vms }) => lostVoteWarnings(storage, vms),
    VM: ({ vms }) =>
      vmWarnings(
        vms,
        status.waiting,
        causesOf,
        countHosts(context.members(), context.isWitness),
        hostsInService(context),
      ),
    'shared disk': ({ vms }) => sharedDiskWarnings(context, vms),
    identity: ({ vms }) =>
      duplicateWarnings(storage, only ? [...vms, ...clashingWith(context, only)] : vms),
    project: ({ vms }) => projectWarnings(settings, vms),
    rule: () => ruleWarnings(ha.migrations.violations().filter(isWanted)),
    site: () => (only ? [] : emptySiteWarnings(context)),
    firewall: () => firewallWarnings(context.groupCopies.lagging().filter(isWanted)),
    backup: () => backupWarnings(scheduleInfos(context, isWanted)),
    LDAP: ({ hosts }) => ldapWarnings(settings, hosts),
    'fence agent': ({ hosts }) => fenceAgentWarnings(context, hosts),
    'CA key': () => caKeyWarnings(context, status.hosts.length),
    'CA rotation': () => caRotationWarnings(context),
    *'backup job'() {
      return jobWarnings(yield* jobInfos(context, only && [only]));
    },
    update: () => updateWarnings(context),
    'network change': () => networkChangeWarnings(context),
    address: () => addressWarnings(context),
    standby: () =>
      standbyWarnings(
        standbyViews(context)
          .filter(isWanted)
          .map((view) => standbyInfo(context, view)),
        only ? [] : followedTags(context),
      ),
    snapshot: ({ vms }) => snapshotWarnings(context, vms),
    size: ({ vms }) =>
      sizeWarnings(context.members().filter((host) => !context.isWitness(host)).length, vms),
  };
}

/** The other VMs that may have a UUID or an address of this one. */
function clashingWith({ storage, identities, views }: ManagerContext, vm: VmId): VmInfo[] {
  const view = storage.vm(vm);
  const values = view === null ? [] : [...ownedBy(view).keys()];
  return identities.owners
    .vmsWith(values, maxVmsPerCode)
    .flatMap((other) => (other !== vm && storage.vm(other)) || [])
    .map((other) => views.info(other));
}

function mayAccept(
  { storage }: ManagerContext,
  { vm, canBeOpened, isSpare }: DamagedDisk,
): boolean {
  const view = storage.vm(vm);
  if (view === null || !canBeOpened || isSpare) return false;
  return view.spec.standby === undefined && !temporaryMarks(storage, [vm]).has(vm);
}

/** The warning about VMs whose firewall rules have been out of date for a while. */
function firewallWarnings(lagging: readonly VmView[]): Warning[] {
  if (lagging.length === 0) return [];
  const names = namesText(lagging.map(({ name }) => name));
  const text = `The newest firewall rules have not reached ${counted(lagging.length, 'VM')}: ${names}`;
  const fix =
    'A VM gets them as soon as its definition can be written. `holdfast vm why` says what a VM lacks.';
  return [warning('firewall-behind', text, fix, ...lagging.map(vmSubject))];
}

/** Warnings about found replicas, which take space until a user discards them. */
function foundWarnings(hosts: readonly StorageHostView[]): Warning[] {
  return hosts.flatMap(({ host, reachable, foundReplicas }) => {
    if (!reachable || foundReplicas === undefined) return [];
    const text = `${host} has ${counted(foundReplicas, 'found replica')} that no disk uses`;
    const fix = advise`See what can be recovered or discarded with ${action('GET /v1/found-replicas')}.`;
    return warning('found-replicas', text, fix, hostSubject(host));
  });
}

/** Warnings about the daemons' crashes and stalls, and about what they lack of their machines. */
function hostFaultWarnings(hosts: readonly StorageHostView[]): Warning[] {
  return hosts
    .filter(({ reachable }) => reachable)
    .flatMap(({ host, faults }) =>
      faultTexts(host, faults).map(({ code, text, effect, fix }) => {
        const isAtRisk = code === 'directory-unwritable' && endangersStore(faults.directory);
        const advice = [...(isAtRisk ? [emptyFirst(host)] : []), byHand(fix)];
        const vms = code === 'background-job-failing' ? [anyVm] : [];
        return warning(code, text, { effect, advice }, hostSubject(host), ...vms);
      }),
    );
}

/** Warnings about running VMs that break a hard placement rule, and that HA cannot migrate. */
function ruleWarnings(violations: readonly RuleViolation[]): Warning[] {
  const code = 'vm-breaks-rule';
  const all = violations.map(({ vm, name, host, rule, obstacle, subjects = [anyVm] }) => {
    const text = `VM ${name} breaks a rule on ${host}: ${rule}. It is not migrated: ${obstacle}`;
    const effect = 'It keeps running there until HA can migrate it.';
    const advice = [
      run('Remove the obstacle, and move it', 'POST /v1/vms/:vm/migrate', { vm: name }),
      byHand(`Or change the rule with \`holdfast vm set ${name}\``),
    ];
    return warning(
      code,
      text,
      { effect, advice },
      vmSubject({ vm, name }),
      hostSubject(host),
      ...subjects,
    );
  });
  return firstFew(code, all);
}

/** Reports VMs whose cards were there before their project came to demand a filter, or other addresses. */
function* projectWarnings(
  settings: Pick<ClusterSettings, 'get'>,
  vms: readonly VmInfo[],
): Work<Warning[]> {
  const code = 'vm-breaks-project';
  const warnings = yield* flatMapOf(vms, (vm) => {
    const project = settings.get('project', vm.spec.project ?? '');
    return (project ? violationsOf(project, [vm]) : [])
      .slice(0, 1)
      .map(({ nic, problem }) =>
        warning(
          code,
          `VM ${vm.name} does not meet the demands of project ${vm.spec.project}: ${nic} ${problem}`,
          `Correct it with \`holdfast vm set ${vm.name} --set-nic ${nic},filter=${project?.filter ?? 'ip'}\`, adding \`,ip=ADDRESS\` if it needs one.`,
          vmSubject(vm),
        ),
      );
  });
  return firstFew(code, warnings);
}

const maxNamed = 5;

/** Without a majority nobody knows which clocks are wrong, so the others are named too. */
function clockWarnings(hosts: readonly HostInfo[]): Warning[] {
  const odd = hosts.filter(hasWrongClock);
  if (odd.length === 0) return [];
  const others = hosts.filter((host) => host.clockOffsetMs !== null && !hasWrongClock(host));
  const isClear = others.length > odd.length || others.length === 0;
  const clauses = odd
    .slice(0, maxNamed)
    .map(({ name, clockOffsetMs }) => `of ${name} is ${offsetText(clockOffsetMs ?? 0)}`);
  const more = odd.length > maxNamed ? `, and ${odd.length - maxNamed} more are wrong` : '';
  const found = `The clock ${clauses.join(', that ')}${more}`;
  const followed = others.map(({ name }) => name).slice(0, maxNamed);
  const text = isClear
    ? `${found}; the cluster uses the time of the other hosts`
    : `${found}, compared with ${followed.join(', ')}, whose time the cluster uses; either may be wrong`;
  const subjects = [...odd, ...(isClear ? [] : others)].map(({ name }) => hostSubject(name));
  const effect = "The daemons use the cluster's time instead. Guests and logs do not.";
  return [warning('clock-skew', text, { effect, advice: [byHand(synchroniseText)] }, ...subjects)];
}

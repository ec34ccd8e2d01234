// Collects the warnings for the cluster status and for `why`. Each source is a pure function of what the answering host
// knows, so a warning ends when its cause does, and nothing is stored.

import { type Subject, vmSubject } from '../../../model/facts/subject.ts';
import type { VmId } from '../../../model/ids.ts';
import { sizeWarnings } from '../../../model/size-warnings.ts';
import { countHosts } from '../../../model/storage/shrinking.ts';
import type { Warning } from '../../../model/warnings.ts';
import { type Work } from '../../../ports/slices.ts';
import type { DamagedDisk } from '../../../storage/api/storage.ts';
import { networkChangeWarnings } from '../../cluster/host-network/status.ts';
import { hostsInService } from '../../cluster/maintenance/stop-check.ts';
import { poolWarnings } from '../../cluster/pools/warnings.ts';
import { updateWarnings } from '../../cluster/update/status.ts';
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
import { clockWarnings } from './clocks.ts';
import { duplicateWarnings } from './duplicates.ts';
import { emptySiteWarnings } from './empty-sites.ts';
import { encryptionWarnings } from './encryption.ts';
import { fenceAgentWarnings } from './fence-agents.ts';
import { firewallWarnings } from './firewall.ts';
import { foundWarnings } from './found-replicas.ts';
import { hostFaultWarnings } from './host-faults.ts';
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
import { projectWarnings } from './projects.ts';
import { qemuWarnings } from './qemu.ts';
import { ruleWarnings } from './rules.ts';
import { settingWarnings } from './settings.ts';
import { sharedDiskWarnings } from './shared-disks.ts';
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

// The definition that a backup gives a standby VM: that of a restore, which takes no path from the repository, with the
// mappings applied.

import { type BackupDetail, type BackupDisk } from '../../../../model/backup/backup.ts';
import { excludedClause } from '../../../../model/backup/missing-disks.ts';
import { asHoldfastError, withHint } from '../../../../model/errors.ts';
import { advise, option } from '../../../../model/facts/action.ts';
import type { VmId } from '../../../../model/ids.ts';
import type { JsonValue } from '../../../../model/json.ts';
import { definedOf } from '../../../../model/json.ts';
import { meetsFilter } from '../../../../model/network/card-security.ts';
import { hasVlan, vlanRanges } from '../../../../model/network/vlan-ranges.ts';
import { asksForDevices } from '../../../../model/passthrough/counts.ts';
import { deviceBuses } from '../../../../model/passthrough/host-device.ts';
import type { DeviceSettings } from '../../../../model/passthrough/requests.ts';
import { policyText } from '../../../../model/policy.ts';
import { builtInStorage } from '../../../../model/storage/storage.ts';
import { isBridged } from '../../../../model/vm/nic.ts';
import type { StandbySettings } from '../../../../model/vm/standby-mark.ts';
import { isPathDisk, type VmSpec } from '../../../../model/vm/vm.ts';
import type { RequestCheck } from '../../../../schema/vm/vm-request-check.ts';
import type { NicRequest } from '../../../network/cards/nics.ts';
import { onBridge } from '../../../network/cards/private-cards.ts';
import type { VmRequest } from '../../../requests.ts';
import type { ManagerContext } from '../../../shared-context.ts';
import type { VmCopy } from '../../../vms/definition/copy.ts';
import { checkDraft } from '../../../vms/definition/create.ts';
import { withSettings } from '../../../vms/definition/parts/settings.ts';
import { planRestore } from '../../backup/restore/restore-plan.ts';

const maxSchedulesLength = 8192;

export type StandbyContext = ManagerContext & { readonly checkVmRequest: RequestCheck };

export async function planStandby(
  context: StandbyContext,
  detail: BackupDetail,
  settings: StandbySettings,
  name: string,
  ownNics: readonly NicRequest[] = [],
  ownDevices: DeviceSettings = {},
): Promise<VmCopy> {
  const { policies, checkVmRequest } = context;
  const { repository, storage, pools } = settings;
  // Without a mapping, a VM that has run here keeps its devices, which the other site may have had to do without.
  const keepsDevices = asksForDevices(ownDevices) && Object.keys(pools ?? {}).length === 0;
  const definition = keepsDevices
    ? withSettings(detail.definition, ownDevices, deviceBuses)
    : detail.definition;
  const wanted = { repository, name, ...(storage && { storage }), ...(pools && { pools }) };
  // The notes hold for all recovery points, and each point has its own `lacks`.
  const { lacks: _, ...saved } = detail.backup;
  const excluded = excludedDisksOf(detail);
  const backup = { ...saved, disks: [...saved.disks, ...excluded] };
  const { request, ...copy } = planRestore(
    context,
    { backup, definition },
    wanted,
    checkVmRequest,
    'standby',
  );
  // A disk has the values of its policy, and not the name.
  const byValues = new Map<string, string>();
  for (const [from, to] of Object.entries(settings.policies ?? {})) {
    byValues.set(policyText(await policies.resolve('policies', from)), to);
  }
  function mapped<Owner extends Pick<VmRequest, 'policy'>>(owner: Owner, isInStore = false): Owner {
    const own = typeof owner.policy === 'object' ? policyText(owner.policy) : null;
    const policy = byValues.get(own ?? '') ?? settings.policy;
    return policy !== undefined && (own !== null || isInStore) ? { ...owner, policy } : owner;
  }
  const disks = request.disks.map((disk) =>
    mapped(disk, !disk.scratch && (disk.storage ?? builtInStorage) === builtInStorage),
  );
  const nics =
    request.nics?.map((nic) => placedLike(ownNics, nic) ?? mappedNic(nic, settings)) ?? [];
  const notes = [
    ...excluded.map((disk) => `Its ${disk.name}, ${excludedClause}, is empty or out of date`),
    ...copy.notes,
  ];
  return { ...copy, notes, request: { ...mapped(request), disks, nics } };
}

/** A standby VM has the disks with `backup=no` too. Otherwise, after a promotion, its backups would take them from the
 * original that follows it. The size of a disk at a path is not known. */
function excludedDisksOf({ backup, definition }: BackupDetail): BackupDisk[] {
  return (backup.excludedDisks ?? []).flatMap((name) => {
    const disk = (definition as unknown as VmSpec).disks.find((one) => one?.name === name);
    return disk && !isPathDisk(disk) ? { name, sizeBytes: disk.sizeBytes } : [];
  });
}

type NicMapping = Pick<StandbySettings, 'bridges' | 'vlans'>;

/** Puts a card where the own one with its MAC address is. */
function placedLike(ownNics: readonly NicRequest[], nic: NicRequest): NicRequest | undefined {
  const { bridge, vlan, vlans } = ownNics.find(({ mac }) => mac === nic.mac) ?? {};
  if (bridge === undefined || nic.bridge === undefined) return undefined;
  const { vlan: _, vlans: _tagged, ...rest } = nic;
  return { ...onBridge(rest, bridge), ...definedOf({ vlan, vlans }) };
}

/** A VLAN that is untagged here leaves the trunk. */
function mappedTrunk(
  ranges: readonly string[],
  vlans: NonNullable<NicMapping['vlans']>,
): readonly string[] {
  const moved = Object.entries(vlans).filter(([from]) => hasVlan(ranges, Number(from)));
  if (moved.length === 0) return ranges;
  const kept = vlanRanges(
    ranges,
    moved.map(([from]) => from),
  );
  return vlanRanges([...kept, ...moved.map(([, to]) => String(to))]);
}

function mappedNic(nic: NicRequest, { bridges = {}, vlans = {} }: NicMapping): NicRequest {
  const { vlan: own = null, vlans: trunk = [], ...rest } = nic;
  const { bridge } = nic;
  if (bridge === undefined) return nic;
  // A trunk without `vlan` is not on the untagged network.
  const { [own ?? (trunk.length > 0 ? '' : 'none')]: vlan = own } = vlans;
  const tagged = mappedTrunk(trunk.map(String), vlans);
  return {
    ...onBridge(rest, new Map(Object.entries(bridges)).get(bridge) ?? bridge),
    ...(vlan !== null && { vlan }),
    ...(tagged.length > 0 && { vlans: tagged }),
  };
}

/** Rejects if this cluster could not run it. `id`: the standby VM exists. */
export function definitionOf(context: ManagerContext, copy: VmCopy, id?: VmId): Promise<VmSpec> {
  const request = { ...copy.request, ...(id && filteringProject(context, id)) };
  return checkDraft(context, { ...copy, request, ...(id && { id }) }).catch((cause: unknown) => {
    const hint = advise`Create the bridge on the hosts, or map it with ${option('bridge', '--bridge')} FROM=TO.`;
    throw withHint(cause, asHoldfastError(cause).details?.kind === 'missing-bridge' ? hint : '');
  });
}

/** A standby VM that has the filter which its project requires here keeps it, whatever its original has. */
function filteringProject({ storage, settings }: ManagerContext, vm: VmId) {
  const { project = '', nics = [] } = storage.vm(vm)?.spec ?? {};
  const required = settings.get('project', project)?.filter;
  const isMet = nics.filter(isBridged).every(({ filter }) => meetsFilter(filter, required));
  return required && isMet ? { project } : {};
}

export function schedulesIn({ definition }: BackupDetail): JsonValue {
  const { backupSchedules = null } = definition as { readonly backupSchedules?: JsonValue };
  return JSON.stringify(backupSchedules).length > maxSchedulesLength ? null : backupSchedules;
}

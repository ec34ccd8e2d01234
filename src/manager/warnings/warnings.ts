// Collects the warnings of the cluster status. Each source is a pure function of what the answering host knows, so a
// warning ends when its cause does, and nothing is stored.

import type { RuleViolation } from '../../ha/migration/api.ts';
import { type Subject } from '../../model/facts/subject.ts';
import { type HostId, type VmId } from '../../model/ids.ts';
import type { Warning } from '../../model/warnings.ts';
import type { DamagedDisk } from '../../storage/api/storage.ts';
import type { ScheduleInfo } from '../backup/schedules/api.ts';
import { duplicateWarnings } from '../identity/duplicates.ts';
import type { ClusterStatus } from '../replies.ts';
import type { VmInfo } from '../vm/info.ts';
import { backupWarnings } from './backups.ts';
import { caKeyWarnings } from './ca-key.ts';
import { hostWarnings } from './hosts.ts';
import { downtimeWarnings } from './maintenance.ts';
import { processorWarnings } from './processors.ts';
import { ruleWarnings } from './rules.ts';
import { storageWarnings } from './storages.ts';
import { unreadableWarnings } from './unreadable.ts';
import { vmWarnings } from './vms.ts';

export interface ClusterFacts {
  readonly status: Omit<ClusterStatus, 'warnings'>;
  readonly vms: readonly VmInfo[];
  readonly causesOf: (vm: VmId) => Subject[];
  readonly damaged: readonly DamagedDisk[];
  readonly violations: readonly RuleViolation[];
  readonly schedules: readonly ScheduleInfo[];
  /** A `cluster shutdown` is in force. */
  readonly isShutDown: boolean;
  /** Null: the cluster has no CA. */
  readonly caKeyHolders: readonly HostId[] | null;
}

/** Causes come before their effects. */
const sources: readonly ((facts: ClusterFacts) => Warning[])[] = [
  ({ status, isShutDown }) => downtimeWarnings(status.hosts, isShutDown),
  ({ status, damaged }) => hostWarnings(status, damaged),
  ({ damaged }) => unreadableWarnings(damaged),
  ({ status, vms }) => processorWarnings(status.hosts, vms),
  ({ status }) => storageWarnings(status.hosts),
  ({ status, vms, causesOf }) => vmWarnings(vms, status.waiting, causesOf),
  ({ vms }) => duplicateWarnings(vms),
  ({ violations }) => ruleWarnings(violations),
  ({ schedules }) => backupWarnings(schedules),
  ({ status, caKeyHolders }) => caKeyWarnings(caKeyHolders, status.hosts.length),
];

export function clusterWarnings(facts: ClusterFacts): Warning[] {
  return sources.flatMap((source) => source(facts));
}

// What differs when the rehearsed cluster is only planned.

import type { RehearsedCase } from '../model/ha/rehearsal.ts';
import type { ClusterModel } from '../schema/cluster/model.ts';

/** Of hosts times VMs: each simulated host knows each VM. */
const maxQuickSize = 4000;

export const worstCase = ({ master }: ClusterModel): string => `host:${master}`;

/** A larger cluster is rehearsed only on request. */
export const isQuick = ({ hosts, vms }: ClusterModel): boolean =>
  hosts.length * vms.length <= maxQuickSize;

/** A cure's command or button would act on a real cluster, which may have a VM of the same name. */
export function withoutCures(result: RehearsedCase): RehearsedCase {
  const vms = result.vms.map((vm) => ({
    ...vm,
    weakness: vm.weakness && { ...vm.weakness, cures: [] },
  }));
  return { ...result, vms };
}

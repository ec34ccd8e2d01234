// Warns of a host that cannot take over protected VMs because of its processor. It may have joined after they were
// created, or an update of its microcode or kernel may have removed a feature.

import { type GuestCpu, guestCpuOf, unmetCpu } from '../../../model/cpu/cpu.ts';
import { action, advise } from '../../../model/facts/action.ts';
import { hostSubject, vmSubject } from '../../../model/facts/subject.ts';
import { excludesHost } from '../../../model/ha/affinity.ts';
import { type Warning, warning } from '../../../model/warnings.ts';
import type { HostInfo } from '../../replies.ts';
import type { VmInfo } from '../../services/vm/info.ts';
import { maxVmsPerCode } from './vms.ts';

interface Group {
  readonly cpu: GuestCpu;
  readonly vms: VmInfo[];
}

/** Thousands of VMs share a few processors. */
function groupsOf(vms: readonly VmInfo[]): Group[] {
  const groups = new Map<string, Group>();
  for (const vm of vms) {
    if (!vm.spec.protected || vm.spec.hardware === undefined) continue;
    const cpu = guestCpuOf(vm.spec.hardware);
    const key = JSON.stringify(cpu);
    groups.getOrInsert(key, { cpu, vms: [] }).vms.push(vm);
  }
  return [...groups.values()];
}

function ofHost({ name: host, site, capabilities }: HostInfo, groups: readonly Group[]): Warning[] {
  if (capabilities?.cpu === undefined) return [];
  const mayUseHost = ({ spec: { affinity } }: VmInfo): boolean =>
    !excludesHost(affinity, host, site);
  return groups.flatMap(({ cpu, vms }): Warning[] => {
    const unmet = unmetCpu(cpu, capabilities);
    const all = unmet === null ? [] : vms.filter(mayUseHost);
    if (all.length === 0) return [];
    const named = all.slice(0, maxVmsPerCode).map(vmSubject);
    const more = all.length > maxVmsPerCode ? ` and ${all.length - maxVmsPerCode} more` : '';
    const text = `${host} cannot run ${named.map(({ name }) => name).join(', ')}${more}: it has no ${unmet}`;
    const body = { cpuModel: 'auto', ...(cpu.cpuFlags && { cpuFlags: [] as [] }) };
    const fix = advise`Use ${action('PATCH /v1/vms/:vm', { vm: all[0]?.name, body })}, or keep the VM off ${host} with a required affinity.`;
    return [warning('host-lacks-cpu', text, fix, hostSubject(host), ...named)];
  });
}

export function processorWarnings(hosts: readonly HostInfo[], vms: readonly VmInfo[]): Warning[] {
  const groups = groupsOf(vms);
  return hosts.flatMap((host) => ofHost(host, groups));
}

// Warns of a host that cannot take over protected VMs because of its processor. It may have joined after they were
// created, or an update of its microcode or kernel may have removed a feature.

import { type GuestCpu, guestCpuOf, unmetCpu } from '../../model/cpu/cpu.ts';
import type { Warning } from '../../model/warnings.ts';
import type { HostInfo } from '../replies.ts';
import type { VmInfo } from '../vm/info.ts';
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
    const group = groups.get(key) ?? { cpu, vms: [] };
    groups.set(key, group);
    group.vms.push(vm);
  }
  return [...groups.values()];
}

function ofHost({ name: host, capabilities }: HostInfo, groups: readonly Group[]): Warning[] {
  if (capabilities?.cpu === undefined) return [];
  const mayUseHost = ({ spec: { affinity } }: VmInfo): boolean =>
    affinity?.required !== true || affinity.hosts.includes(host);
  return groups.flatMap(({ cpu, vms }): Warning[] => {
    const unmet = unmetCpu(cpu, capabilities);
    const names = unmet === null ? [] : vms.filter(mayUseHost).map(({ name }) => name);
    if (names.length === 0) return [];
    const more = names.length > maxVmsPerCode ? ` and ${names.length - maxVmsPerCode} more` : '';
    const text = `${host} cannot run ${names.slice(0, maxVmsPerCode).join(', ')}${more}: it has no ${unmet}`;
    const change = cpu.cpuFlags === undefined ? '' : ' --unset cpu-flags';
    const fix = `Use \`holdfast vm set ${names[0]} --cpu-model auto${change}\`, or keep the VM off ${host} with a required affinity.`;
    return [{ code: 'host-lacks-cpu', text, fix }];
  });
}

export function processorWarnings(hosts: readonly HostInfo[], vms: readonly VmInfo[]): Warning[] {
  const groups = groupsOf(vms);
  return hosts.flatMap((host) => ofHost(host, groups));
}

// The CPU model and flags of a converted VM. It keeps those that every host can run, so that it can fail over.

import {
  basicCpuModels,
  type CpuOffer,
  cpuModelPattern,
  type GuestCpu,
  unmetCpu,
} from '../model/cpu/cpu.ts';
import { canonicalFlags, cpuFlagPattern } from '../model/cpu/flags.ts';
import type { ForeignVm, Omissions } from './foreign-vm.ts';
import type { KnownPool } from './passed-devices.ts';

export interface Destination {
  readonly hosts: readonly { readonly capabilities: CpuOffer | null }[];
  /** The device pools that the user may name. */
  readonly pools?: readonly KnownPool[];
}

/** Defaults, modes and private models of the other products. The default here is at least as good. */
const replacedModels = /^(kvm64|kvm32|qemu32|max|maximum|host-model|custom-.*)$/;
const enlightenments = /^.hv-/;

/** Without a destination, all that a cluster might offer is kept. */
export function cpuOf(
  { cpuModel, cpuFlags = [] }: ForeignVm,
  destination: Destination | undefined,
  omissions: Omissions,
): Partial<GuestCpu> {
  const { hosts = [] } = destination ?? {};
  const isOffered = (cpu: Partial<GuestCpu>): boolean =>
    hosts.every(({ capabilities }) => !capabilities || unmetCpu(cpu, capabilities) === null);
  const isKept = (model: string): boolean =>
    basicCpuModels.includes(model) ||
    (new RegExp(cpuModelPattern).test(model) &&
      !replacedModels.test(model) &&
      isOffered({ cpuModel: model }));
  const model = cpuModel !== undefined && isKept(cpuModel) ? cpuModel : undefined;
  if (model !== cpuModel)
    omissions.add(`CPU model ${cpuModel}`, 'replaced by one that every host can run');
  const flags: string[] = [];
  for (const flag of canonicalFlags(cpuFlags)) {
    const item = `CPU flag ${flag}`;
    if (enlightenments.test(flag))
      omissions.add(item, 'Hyper-V flags follow from the operating system');
    else if (!new RegExp(cpuFlagPattern).test(flag)) omissions.add(item, 'not a valid flag here');
    else if (isOffered({ cpuFlags: [flag] })) flags.push(flag);
    else omissions.add(item, 'not every host offers it');
  }
  return { ...(model && { cpuModel: model }), ...(flags.length > 0 && { cpuFlags: flags }) };
}

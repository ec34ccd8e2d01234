// Says what has become of a change of a VM.

import { inWords } from '../../../../src/model/text/state-words.ts';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import { toastDone } from '../../components/outcome.tsx';

const fieldNames: Readonly<Record<string, string>> = {
  cpus: 'vCPUs',
  memoryBytes: 'memory',
  maxCpus: 'maximum vCPUs',
  maxMemoryBytes: 'maximum memory',
  swapBytes: 'swap',
  cloudInitRevision: 'cloud-init',
  nics: 'network cards',
  bootOrder: 'boot order',
  disks: 'disk settings',
  pci: 'PCI devices',
  os: 'operating system',
  timeZone: 'time zone',
  uuid: 'UUID',
  numaNodes: 'NUMA nodes',
};

export const settingName = (key: string): string => fieldNames[key] ?? inWords(key);

/** The settings that the running guest does not have yet; empty if there are none. */
export const pendingText = ({ pending }: VmReply): string =>
  pending.map(({ field }) => settingName(field)).join(', ');

export function reportChange(text: string, vm: VmReply): void {
  const pending = pendingText(vm);
  toastDone(text, vm, pending && `Changes to ${pending} wait for its next start.`);
}

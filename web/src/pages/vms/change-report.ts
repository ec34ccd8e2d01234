// Says what has become of a change of a VM.

import { inWords } from '../../../../src/model/text/state-words.ts';
import type { TaskReply } from '../../../../src/schema/tasks.ts';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import { resultOf } from '../../api/task.ts';
import { toast, toastError } from '../../components/toast.tsx';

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

/** The settings that the running guest does not have yet; empty if there are none. */
export const pendingText = ({ pending }: VmReply): string =>
  pending.map(({ field }) => fieldNames[field] ?? inWords(field)).join(', ');

export function reportChange(text: string, vm: VmReply): void {
  if (vm.warning !== undefined) return toast(text, 'warning', vm.warning);
  const pending = pendingText(vm);
  toast(text, 'good', pending && `Changes to ${pending} wait for its next start.`);
}

export const toastWarning = (text: string): void => toast('Warning', 'warning', text);

/** Returns at once. The result or the error is shown when the task ends, on whichever page is open then. */
export function reportTask<Result>(
  task: TaskReply<Result>,
  textOf: (result: Result) => string,
): void {
  resultOf(task, toastWarning).then((result) => toast(textOf(result)), toastError);
}

// The master keeps a VM that runs in another HA partition on its wait list, in case that VM fails. It is not down.

import type { ClusterReply, WarningReply } from '../../../../src/schema/cluster/cluster.ts';
import { fewNames } from '../../picture/scene-text.ts';

/** The host that the master sees renewing the VM's lock from another partition, going by its reason to wait. */
export function hostInOtherPartition(reason: string | null): string | undefined {
  return /^it is running on (\S+), in another partition$/.exec(reason ?? '')?.[1];
}

/** Moves such VMs from the waiting ones to `elsewhere`, and replaces their warnings by one for each host. */
export function withOtherPartitions(status: Pick<ClusterReply, 'waiting' | 'warnings'>) {
  const hostOf = ({ text }: { text: string }) => hostInOtherPartition(text);
  const waiting = status.waiting.filter((wait) => hostOf(wait) === undefined);
  const elsewhere = status.waiting.filter((wait) => hostOf(wait) !== undefined);
  if (elsewhere.length === 0) return { waiting, elsewhere, warnings: status.warnings };
  // The API names only the first few waiting VMs, so their warnings are rebuilt.
  const warnings: WarningReply[] = [
    ...status.warnings.filter(({ code }) => code !== 'vm-waiting'),
    ...byText(waiting).map(([reason, vms]) => ({
      code: 'vm-waiting' as const,
      text: `HA cannot restart ${namesOf(vms)} yet: ${reason}`,
      fix: `\`holdfast vm why ${vms[0]?.name}\` says what you can do.`,
    })),
    ...byText(elsewhere).map(([reason, vms]) => ({
      code: 'host-partitioned' as const,
      text: `${namesOf(vms)} ${vms.length === 1 ? 'runs' : 'run'} on ${hostInOtherPartition(reason)}, in another HA partition`,
      fix: 'No restart is needed while that host renews the lock on storage.',
    })),
  ];
  return { waiting, elsewhere, warnings };
}

function byText(waits: ClusterReply['waiting']) {
  const texts = [...new Set(waits.map(({ text }) => text))];
  return texts.map((text) => [text, waits.filter((wait) => wait.text === text)] as const);
}

function namesOf(vms: readonly { name: string }[]): string {
  return `${vms.length === 1 ? 'VM' : 'VMs'} ${fewNames(vms.map(({ name }) => name))}`;
}

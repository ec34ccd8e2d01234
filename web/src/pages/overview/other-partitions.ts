// The master keeps a VM that runs in another HA partition on its wait list, in case that VM fails. It is not down.

import { action, advise } from '../../../../src/model/facts/action.ts';
import { namesText } from '../../../../src/model/text/names-text.ts';
import { warning } from '../../../../src/model/warnings.ts';
import type { ClusterReply, WarningReply } from '../../../../src/schema/cluster/cluster.ts';

/** Moves such VMs from the waiting ones to `elsewhere`, and replaces their warnings by one for each host. */
export function withOtherPartitions(status: Pick<ClusterReply, 'waiting' | 'warnings'>) {
  const waiting = status.waiting.filter(({ runsOn }) => runsOn === undefined);
  const elsewhere = status.waiting.filter(({ runsOn }) => runsOn !== undefined);
  if (elsewhere.length === 0) return { waiting, elsewhere, warnings: status.warnings };
  // The API names only the first few waiting VMs, so their warnings are rebuilt.
  const warnings: WarningReply[] = [
    ...status.warnings.filter(({ code }) => code !== 'vm-waiting'),
    ...byText(waiting).map(([reason, vms]) =>
      warning(
        'vm-waiting',
        `HA cannot restart ${namesOf(vms)} yet: ${reason}`,
        advise`${action('GET /v1/vms/:vm/why', { vm: vms[0]?.name })} says what you can do.`,
      ),
    ),
    ...byText(elsewhere).map(([, vms]) => ({
      code: 'host-partitioned' as const,
      text: `${namesOf(vms)} ${vms.length === 1 ? 'runs' : 'run'} on ${vms[0]?.runsOn}, in another HA partition`,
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
  return `${vms.length === 1 ? 'VM' : 'VMs'} ${namesText(vms.map(({ name }) => name))}`;
}

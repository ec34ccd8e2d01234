// The clients of a share that is restored from a backup. The backup may list a client that was removed since.

import type { VmSpec } from '../../../model/vm/vm.ts';
import type { VmCopy } from '../definition/copy.ts';

/** `present`: the backup's VM, if this cluster still has it. Without it, an admin must see the clients before the share starts. */
export function withRestoredClients(
  copy: VmCopy,
  present: VmSpec | undefined,
  isLive: boolean,
): VmCopy {
  const { shareClients: former = [], ...request } = copy.request;
  if (former.length === 0) return copy;
  const allowed = present === undefined ? (isLive ? [] : former) : (present.shareClients ?? []);
  const kept = former.filter((client) => allowed.includes(client));
  const dropped = former.filter((client) => !kept.includes(client));
  const why = present === undefined ? 'it starts at once' : `share ${present.name} no longer does`;
  return {
    ...copy,
    request: { ...request, ...(kept.length > 0 && { shareClients: kept }) },
    notes: [
      ...copy.notes,
      ...(kept.length > 0 ? [`Once it is started, the share admits ${kept.join(' ')}`] : []),
      ...(dropped.length > 0
        ? [
            `It does not admit ${dropped.join(' ')}, because ${why}. \`holdfast share set ${request.name} --add-client\` admits a client`,
          ]
        : []),
    ],
  };
}

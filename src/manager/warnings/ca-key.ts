// Warns when the loss of one more host would leave no copy of the CA key, without which no host can join.

import { action, advise } from '../../model/facts/action.ts';
import type { HostId } from '../../model/ids.ts';
import { type Warning, warning } from '../../model/warnings.ts';

/** `holders` is null for a cluster without a CA. A single host has nobody to share the key with. */
export function caKeyWarnings(holders: readonly HostId[] | null, hostCount: number): Warning[] {
  if (holders === null || holders.length >= Math.min(2, hostCount)) return [];
  const [only] = holders;
  if (only === undefined) {
    const fix = advise`Restore \`ca.key\` into a host's dataDir, restart its daemon, and run ${action('POST /v1/cluster/ca-key/share')}.`;
    return [warning('ca-key', 'No host has the CA key, so no host can join', fix)];
  }
  const text = `Only ${only} has the CA key; if it is lost, no host can join`;
  return [
    warning(
      'ca-key',
      text,
      advise`Copy it to more hosts: ${action('POST /v1/cluster/ca-key/share')}.`,
    ),
  ];
}

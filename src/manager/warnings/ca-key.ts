// Warns when the loss of one more host would leave no copy of the CA key, without which no host can join.

import type { HostId } from '../../model/ids.ts';
import type { Warning } from '../../model/warnings.ts';

/** `holders` is null for a cluster without a CA. A single host has nobody to share the key with. */
export function caKeyWarnings(holders: readonly HostId[] | null, hostCount: number): Warning[] {
  if (holders === null || holders.length >= Math.min(2, hostCount)) return [];
  const [only] = holders;
  if (only === undefined) {
    const fix =
      "Restore `ca.key` into a host's dataDir, restart its daemon, and run `holdfast host share-ca-key`.";
    return [{ code: 'ca-key', text: 'No host has the CA key, so no host can join', fix }];
  }
  const text = `Only ${only} has the CA key; if it is lost, no host can join`;
  return [{ code: 'ca-key', text, fix: 'Copy it to more hosts: `holdfast host share-ca-key`.' }];
}

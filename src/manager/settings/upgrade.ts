// The cluster's feature level, and the rolling upgrade that raises it.

import { supportedLevel } from '../../model/feature-level.ts';
import type { HostId } from '../../model/ids.ts';

export interface Upgrade {
  /** The cluster's feature level, as far as this host knows. It never falls. */
  readonly level: number;
  /** Throws `upgrade-required` if the cluster is below `level`. `feature` begins the message: "A network card". */
  require(level: number, feature: string): void;
  /** The version of a host's build; null if the host has not been heard. */
  versionOf(host: HostId): string | null;
}

export function createUpgrade(): Upgrade {
  return { level: supportedLevel, require() {}, versionOf: () => null };
}

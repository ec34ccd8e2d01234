// How long a guest may take to shut down before it is killed.

import type { Timings } from '../limits.ts';
import type { VmSpec } from './vm.ts';

/** Windows installs updates as it shuts down, and a kill may leave it unable to boot. */
const windowsGraceMs = 10 * 60_000;

export function shutdownGraceOf(
  spec: Pick<VmSpec, 'shutdownGraceMs' | 'os'> | undefined,
  { powerOffGraceMs }: Timings,
): number {
  const leastMs = spec?.os === 'windows' ? windowsGraceMs : 0;
  return spec?.shutdownGraceMs ?? Math.max(powerOffGraceMs, leastMs);
}

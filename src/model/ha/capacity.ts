// Why failures would cost a VM, and the reserve for them.

import { counted } from '../text/counted.ts';

/** `rules` also covers what a VM needs of its host, such as a bridge, or a pool of which the other hosts have too few
 * devices. `devices`: they have enough, but other VMs have or get them. `fence`: it would wait for an admin's
 * statement that its host is off. */
export const lossCauses = [
  'storage',
  'memory',
  'cpus',
  'rules',
  'unprotected',
  'devices',
  'fence',
] as const;
export type LossCause = (typeof lossCauses)[number];

/** The failures for which the cluster keeps capacity. */
export interface ReserveSize {
  readonly hostFailures: number;
  readonly siteFailure?: boolean | undefined;
}

export function reserveText({ hostFailures, siteFailure }: ReserveSize): string {
  return `${counted(hostFailures, 'host failure')}${siteFailure ? ' or the loss of a site' : ''}`;
}

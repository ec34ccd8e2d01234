// Makes a resync last, so that a test can act in the middle of it.

import type { LabHost } from '../../../src/lab/host.ts';
import type { Lab } from './database.ts';

/** Limits what the switch sends to a host on the storage network, and returns the function that lifts the limit. */
export async function slowLink(
  lab: Lab,
  host: LabHost,
  rate: string,
): Promise<() => Promise<unknown>> {
  const port = ['dev', `storage${lab.cluster.hosts.indexOf(host) + 1}`, 'root'];
  await lab.onClient(
    'tc',
    'qdisc',
    'add',
    ...port,
    'tbf',
    'rate',
    rate,
    'burst',
    '128k',
    'latency',
    '50ms',
  );
  return () => lab.onClient('tc', 'qdisc', 'del', ...port);
}

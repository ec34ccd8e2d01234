// `host workers`: asks a host for its I/O workers, their load and their disks.

import type { IoWorkerReply } from '../../schema/monitoring/io-workers.ts';
import { findHost } from '../cluster/maintenance/stop-check.ts';
import type { HostContext } from '../context/host.ts';

export async function ioWorkersOf(context: HostContext, name: string): Promise<IoWorkerReply[]> {
  const host = findHost(context, name);
  return context.storage.ioWorkers(host);
}

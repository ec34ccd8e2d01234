// Wires the writer side: the disks that this host exports to its guests.

import type { HostId } from '../../model/ids.ts';
import { repairPriorityOf } from '../../model/settings/repair-priority.ts';
import { typedPeer } from '../../peer/typed-peer.ts';
import { deviceWith, nameOf } from '../devices/report.ts';
import { FailingReplicas } from '../disk/failing-replicas.ts';
import { inThisThread } from '../export/data-plane.ts';
import { hostPresence } from '../export/host-presence.ts';
import { ServedDisks } from '../export/served-disks.ts';
import { EvictionDelays } from '../link/eviction-delays.ts';
import { LinkMonitor } from '../link/link-monitor.ts';
import { DeviceBackoff } from '../placement/device-backoff.ts';
import { createWorkers } from '../workers/control/workers.ts';
import type { WorkerMessages } from '../workers/messages.ts';
import type { WithConsensus } from './consensus.ts';

export type WithDisks = ReturnType<typeof addDisks>;

export function addDisks(parts: WithConsensus) {
  const { options, peer, clock, log, timings, directory, holder, heartbeats } = parts;
  const deviceBackoff = new DeviceBackoff(clock);
  const failingReplicas = new FailingReplicas(clock);
  const link = new LinkMonitor(parts);
  directory.onChange((record) => failingReplicas.onRecord(record));
  const presence = hostPresence(heartbeats, parts.topology, clock, timings);
  const { workers: threads, streams } = options;
  const repairPriority = () => repairPriorityOf(options.settings);
  const workers =
    threads &&
    createWorkers({
      ...parts,
      threads,
      failingReplicas,
      presence,
      repairPriority,
      ownLink: link.paths,
    });
  parts.onRollback.push(() => workers?.disconnect());
  const evictionDelays = new EvictionDelays(link.paths);
  const disks = new ServedDisks({
    ...parts,
    evictionDelays,
    deviceBackoff,
    deviceName({ host, store }) {
      const report = heartbeats.lastFrom(host)?.store;
      const device = report === undefined ? null : deviceWith(report, store);
      return device && nameOf(device);
    },
    failingReplicas,
    ownLink: link.paths,
    presence,
    dataPlane:
      workers?.disks ?? inThisThread(holder, { clock, log, streams }, repairPriority, parts.space),
  });
  const typed = typedPeer<WorkerMessages>(peer);
  typed.serve('storage.workers', async () => workers?.view() ?? []);
  const ioWorkers = (host: HostId) =>
    typed.ask(host, 'storage.workers', null, timings.componentTimeoutMs);
  return {
    ...parts,
    deviceBackoff,
    ioWorkers,
    failingReplicas,
    link,
    evictionDelays,
    workers,
    disks,
  };
}

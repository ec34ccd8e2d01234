// Puts a host's data plane on worker threads (docs/internals/protocols/workers.md), and connects them to the parts that
// stay on the control thread: leases, registers, device health and link probes.

import type { ComponentId, HostId } from '../../../model/ids.ts';
import type { RepairPriority } from '../../../model/settings/repair-priority.ts';
import type { IoWorker } from '../../api/devices.ts';
import type { ComponentOwner } from '../../component/open-components.ts';
import type { DevicePool } from '../../devices/pool.ts';
import type { DataPlane } from '../../export/data-plane.ts';
import type { DiskOpenerOptions } from '../../export/disk-opener.ts';
import type { LockParts } from '../../lock/parts.ts';
import { type RepairDemand, sumOfDemands } from '../../mirror/copy/repair-demand.ts';
import { WorkerBalancer } from './balancer.ts';
import { ComponentsInWorkers } from './components-in-workers.ts';
import { DeviceGrants } from './device-grants.ts';
import { HostsViews } from './hosts-views.ts';
import { startRelay } from './relay.ts';
import { RemoteDisks } from './remote-disks.ts';
import { type Worker, WorkerPool, type WorkerPoolOptions } from './worker-pool.ts';

export interface WorkersOptions
  extends WorkerPoolOptions,
    Pick<LockParts, 'peer' | 'directory' | 'holder' | 'members'>,
    Pick<DiskOpenerOptions, 'failingReplicas' | 'ownLink' | 'space' | 'presence'> {
  readonly devices: DevicePool;
  readonly floor: () => number;
  readonly repairPriority: () => RepairPriority;
  readonly isRemoved: (host: HostId) => boolean;
}

export interface Workers {
  readonly disks: DataPlane;
  readonly components: ComponentOwner;
  view(): IoWorker[];
  /** From now on the workers send and answer no request. */
  disconnect(): void;
  /** Call this after the disks were closed and the devices shut down. */
  stop(): void;
}

export function createWorkers(options: WorkersOptions): Workers {
  const { self, peer, threads, timings, devices, directory, holder, failingReplicas } = options;
  let isDisconnected = false;
  const admits = (host: HostId) =>
    !isDisconnected && (host === self || (peer.isConnected(host) && !options.isRemoved(host)));
  const connected = () => peer.connected().filter(admits);

  /** The workers share the host's budget for repair by what each has last asked of it. */
  const demands = new Map<Worker, RepairDemand>();
  const demandBeside = (worker: Worker) =>
    sumOfDemands([...demands].flatMap(([one, demand]) => (one === worker ? [] : [demand])));
  const views = new HostsViews(options, connected);
  const pool: WorkerPool = new WorkerPool(options, {
    procedures: (worker) => ({
      ...disks.procedures(),
      ...relay,
      replicaFailure(component, kind) {
        failingReplicas.apply(component, kind);
        if (kind === null) forgetFailure(component, worker);
      },
      grantSpace: (request) => options.space.grant(request),
      claim: (component, writer) => components.claim(worker, component, writer),
      locate: (component, writer) => components.locate(worker, component, writer),
      deviceError: (grant, kind, message) => grants.failed(grant, kind, message),
    }),
    started: (worker) => grants.started(worker),
    pollArguments: (worker) => [
      views.forPoll(worker),
      grants.takeCredits(worker),
      {
        others: demandBeside(worker),
        priority: options.repairPriority(),
        contention: grants.contentionBeside(worker),
      },
    ],
    reported(worker, report) {
      disks.reported(report);
      demands.set(worker, report.repair);
      grants.reported(worker, report.devices);
      balancer.reported(worker, report.use);
    },
    stuck(worker) {
      // Long enough for another host to take the lock, even if the worker recovers now.
      for (const vm of disks.vmsIn(worker)) holder.withhold(vm, 2 * timings.leaseDurationMs);
    },
  });
  const grants = new DeviceGrants(devices, pool);
  const disks = new RemoteDisks({ pool, threads, holder, directory, hosts: () => views.current() });
  const components = new ComponentsInWorkers({ self, pool, devices, grants, admits });
  const balancer = new WorkerBalancer(options, pool, disks);
  const relay = startRelay({
    ...options,
    pool,
    count: threads.count,
    timeoutMs: timings.componentTimeoutMs,
    isStopping: () => components.isStopped,
    ownerOf: (component) => components.workerOf(component),
  });

  peer.onSession((host) => {
    views.invalidate();
    for (const { calls } of pool.started) calls.notify('sessionChanged', host, connected());
  });
  /** The disk may have been in any worker. */
  function forgetFailure(component: ComponentId, except?: Worker): void {
    for (const one of pool.started)
      if (one !== except) one.calls.notify('forgetFailure', component);
  }
  failingReplicas.onChange = (component) => forgetFailure(component);

  return {
    disks,
    components,
    view: () => balancer.view(),
    disconnect() {
      isDisconnected = true;
      for (const { calls } of pool.started) calls.notify('disconnect');
    },
    stop: () => pool.stop(components.idle()),
  };
}

// The maintenance and shutdown of a fake manager, whose one host runs nothing.

import type {
  ClusterShutdownStatus,
  HostShutdownStatus,
  Maintenance,
  MaintenanceStatus,
  Shutdown,
} from '../../../src/manager/maintenance/api.ts';
import { hostId } from '../../../src/model/ids.ts';

export function emptyHost(host: string, on: boolean): MaintenanceStatus {
  const setting = { on, since: on ? 1 : null, evacuateData: false, confirmed: true };
  return {
    host: hostId(host),
    ...setting,
    vms: [],
    away: [],
    replicas: 0,
    votes: 0,
    dataProblem: null,
  };
}

export function fakeMaintenance(): Maintenance {
  return {
    set: async (host, { on }) => emptyHost(host, on),
    status: async (host) => emptyHost(host, false),
    okToStop: async (hosts) => ({ hosts: hosts.map(hostId), ok: true, blockers: [], vms: [] }),
  };
}

export function fakeShutdown(): Shutdown {
  const nothing = { vms: [], migrated: [], stopped: [] };
  const host: HostShutdownStatus = { host: hostId('host-1'), phase: 'none', ...nothing };
  const cluster: ClusterShutdownStatus = { phase: 'none', since: null, vms: [], unconfirmed: [] };
  return {
    host: async () => ({ ...host, phase: 'done' }),
    hostStatus: () => host,
    cancelHost: () => host,
    cluster: async () => ({ ...cluster, phase: 'stopped', since: 1 }),
    clusterStatus: () => cluster,
    cancelCluster: async () => cluster,
  };
}

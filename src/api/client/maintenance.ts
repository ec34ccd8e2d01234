// The client calls for maintenance, and for the shutdown of a host or of the cluster.

import type {
  ClusterShutdownReply,
  HostShutdownReply,
  MaintenanceReply,
  MaintenanceRequestBody,
  StopVerdictReply,
} from '../../schema/cluster/maintenance.ts';
import type { ApiClient } from './client.ts';

const maintenancePath = (host: string): string =>
  `/v1/hosts/${encodeURIComponent(host)}/maintenance`;

export function maintenanceStatus(client: ApiClient, host: string): Promise<MaintenanceReply> {
  return client.ask(maintenancePath(host));
}

export function setMaintenance(
  client: ApiClient,
  host: string,
  body: MaintenanceRequestBody,
): Promise<MaintenanceReply> {
  return client.command('PUT', maintenancePath(host), body);
}

export function okToStop(client: ApiClient, hosts: readonly string[]): Promise<StopVerdictReply> {
  return client.ask(`/v1/cluster/ok-to-stop?hosts=${encodeURIComponent(hosts.join(','))}`);
}

interface ShutdownCalls<Reply> {
  /** Resolves when the shutdown is complete. */
  run(timeoutMs?: number): Promise<Reply>;
  status(): Promise<Reply>;
  cancel(): Promise<Reply>;
}

/** Of the host that answers. */
export function hostShutdown(client: ApiClient): ShutdownCalls<HostShutdownReply> {
  return shutdownCalls(client, '/v1/host/shutdown');
}

export function clusterShutdown(client: ApiClient): ShutdownCalls<ClusterShutdownReply> {
  return shutdownCalls(client, '/v1/cluster/shutdown');
}

function shutdownCalls<Reply>(client: ApiClient, path: string): ShutdownCalls<Reply> {
  return {
    run: (timeoutMs) => client.command('POST', path, { timeoutMs }),
    status: () => client.ask(path),
    cancel: () => client.command('DELETE', path, null),
  };
}

// Sends the requests of a scenario's steps to the API of a lab host.

import type { ApiClient } from '../api/client/client.ts';
import type { StoragePolicy } from '../model/policy.ts';
import type { Requests } from '../scenario/steps/stage.ts';

export function requestsTo(client: ApiClient): Requests {
  return {
    startVm: (vm, body) => client.call('POST /v1/vms/:vm/start', { vm, body }),
    stopVm: (vm) => client.call('POST /v1/vms/:vm/stop', { vm }),
    changeVm: (vm, body) => client.call('PATCH /v1/vms/:vm', { vm, body }),
    unpinDisks: (vm) => client.call('POST /v1/vms/:vm/unpin', { vm }),
    async setDiskPolicy(vm, disk, policy) {
      const name = nameOf(policy);
      const known = await client.call('GET /v1/policies');
      if (!known.some((one) => one.name === name)) {
        await client.call('POST /v1/policies', { body: { name, ...policy } });
      }
      const body = { policy: name };
      return client.call('POST /v1/vms/:vm/disks/:disk/policy', { vm, disk, body });
    },
    addDisk: (vm, body) => client.call('POST /v1/vms/:vm/disks', { vm, body }),
    removeDisk: (vm, disk, _user, purge) =>
      client.call('DELETE /v1/vms/:vm/disks/:disk', { vm, disk, query: { purge } }),
    resizeDisk: (vm, disk, body) =>
      client.call('POST /v1/vms/:vm/disks/:disk/resize', { vm, disk, body }),
    prepareRestart: (forMs) => client.call('POST /v1/host/prepare-restart', { body: { forMs } }),
    snapshots: {
      create: (vm, body) => client.call('POST /v1/vms/:vm/snapshots', { vm, body }),
      setExpiry: (vm, snapshot, expiresInMs) =>
        client.call('PATCH /v1/vms/:vm/snapshots/:snapshot', {
          vm,
          snapshot,
          body: { expiresInMs },
        }),
      remove: (vm, snapshot, _user, purge) =>
        client.call('DELETE /v1/vms/:vm/snapshots/:snapshot', { vm, snapshot, query: { purge } }),
    },
    migrations: {
      start: (vm, body) => client.call('POST /v1/vms/:vm/migrate', { vm, body }),
      cancel: (vm) => client.call('POST /v1/vms/:vm/migrate/cancel', { vm }),
    },
    maintenance: {
      set: (host, body) => client.call('PUT /v1/hosts/:host/maintenance', { host, body }),
      ofSite: {
        set: (site, body) => client.call('PUT /v1/sites/:site/maintenance', { site, body }),
      },
    },
    ha: {
      arm: () => client.call('POST /v1/ha/arm'),
      disarm: (body) => client.call('POST /v1/ha/disarm', { body }),
      setTimingProfile: (profile) => client.call('PUT /v1/ha/timing', { body: { profile } }),
      setGrace: (graceMs) => client.call('PUT /v1/ha/grace', { body: { graceMs } }),
      setSecondPath: (enabled) => client.call('PUT /v1/ha/second-path', { body: { enabled } }),
      setPreferredSite: (site) => client.call('PUT /v1/ha/preferred-site', { body: { site } }),
      setVoteRetreat: (enabled) => client.call('PUT /v1/ha/vote-retreat', { body: { enabled } }),
    },
    capacity: {
      admission: { set: (body) => client.call('PATCH /v1/cluster/admission', { body }) },
      balancing: {
        setAutomatic: (vms) => client.call('PUT /v1/cluster/balance/auto', { body: { vms } }),
      },
    },
    repairs: {
      setPartialReplicas: (enabled) =>
        client.call('PUT /v1/cluster/repair/partial-replicas', { body: { enabled } }),
    },
    shutdown: { cluster: () => client.call('POST /v1/cluster/shutdown') },
  };
}

/** The name of a policy for the lab, because users give policies to disks by name. */
function nameOf({
  failuresToTolerate,
  replicas,
  stripes,
  thick,
  deviceClass,
}: StoragePolicy): string {
  const words = [`lab-f${failuresToTolerate}-s${stripes}`];
  if (replicas !== undefined) words.push(`r${replicas}`);
  if (thick === true) words.push('thick');
  if (deviceClass !== undefined) words.push(deviceClass);
  return words.join('-');
}

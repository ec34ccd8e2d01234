// The status of the cluster and of its hosts: joins what HA, the store and the upgrade know of each host.

import type { Ha, HaHostView } from '../ha/api.ts';
import type { HostId } from '../model/ids.ts';
import type { ClusterSettings } from '../model/settings/settings.ts';
import { timingProfileOf } from '../model/settings/timing-profile.ts';
import type { Clock } from '../ports/clock.ts';
import type { Runner } from '../runner/api.ts';
import type { Storage, StorageHostView } from '../storage/api/storage.ts';
import type { ClusterStatus, HostInfo, Manager, VmInfo } from './api.ts';
import { scheduleInfos } from './backup/schedules/schedules.ts';
import { hostAccess, stateOf } from './ceph/storage-views.ts';
import { byName } from './name-order.ts';
import type { Upgrade } from './settings/upgrade.ts';
import type { VmViews } from './vm/views.ts';
import { settingWarnings } from './warnings/settings.ts';
import { clusterWarnings } from './warnings/warnings.ts';

export function createStatus(options: {
  readonly self: HostId;
  readonly cluster: string;
  readonly accelerator: () => string;
  readonly storage: Storage;
  readonly ha: Ha;
  readonly runner: Pick<Runner, 'hasLeft'>;
  readonly upgrade: Upgrade;
  readonly settings: ClusterSettings;
  readonly views: VmViews;
  readonly clock: Clock;
  readonly caKeyHolders?: () => readonly HostId[] | null;
}): Pick<Manager, 'hosts'> & { status(vms?: readonly VmInfo[]): ClusterStatus } {
  const { self, storage, ha, runner, views } = options;

  function hostInfo(known: HaHostView, store: StorageHostView | undefined): HostInfo {
    const storageState =
      store?.store === 'failed'
        ? 'failed'
        : store?.reachable === true
          ? 'reachable'
          : 'unreachable';
    const hasLeft = known.host === self && runner.hasLeft;
    return {
      name: known.host,
      version: options.upgrade.versionOf(known.host),
      state: known.state,
      storage: storageState,
      problem: hasLeft ? 'it was removed from the cluster' : (store?.problem ?? null),
      maintenance: options.settings.get('maintenance', known.host) !== null,
      drain: known.drain ?? null,
      quarantine: known.link?.quarantine ?? null,
      blackHoles: known.link?.blackHoles ?? [],
      site: store?.site ?? null,
      capabilities: known.offer ?? null,
      vms: known.running.length,
      cpus: known.cpus,
      memoryBytes: known.memoryBytes,
      diskTotalBytes: store?.totalBytes ?? 0,
      diskFreeBytes: store?.freeBytes ?? 0,
      diskFill: store?.fill ?? 'ok',
      devices: store?.devices ?? [],
    };
  }

  function hosts(): HostInfo[] {
    const stores = new Map(storage.hosts().map((store) => [store.host, store]));
    return ha
      .hosts()
      .map((known) => hostInfo(known, stores.get(known.host)))
      .sort(byName);
  }

  function status(vms: readonly VmInfo[] = views.infos()): ClusterStatus {
    const all = hosts();
    const profile = timingProfileOf(options.settings);
    const storages = [...options.settings.all('storage').keys()].map((name) => ({
      name,
      state: stateOf(hostAccess(name, all)),
    }));
    const status = {
      cluster: options.cluster,
      answeredBy: self,
      master: ha.master(),
      ...(profile === 'default' ? {} : { timingProfile: profile }),
      accelerator: options.accelerator(),
      hosts: all,
      vms: {
        total: vms.length,
        running: vms.filter((vm) => vm.power === 'running').length,
        protected: vms.filter((vm) => vm.protection.status === 'protected').length,
        degraded: vms.filter((vm) => vm.redundancy.state === 'degraded').length,
      },
      waiting: ha.waiting(),
      migrations: ha.moves.active(),
      ...(storages.length === 0 ? {} : { storages }),
    };
    return {
      ...status,
      hosts: all.map(withoutCpu),
      warnings: [
        ...settingWarnings(options.settings, self, options.clock.wallTime()),
        ...clusterWarnings({
          isShutDown: options.settings.get('shutdown') !== null,
          status,
          vms,
          violations: ha.moves.violations(),
          schedules: scheduleInfos(options),
          caKeyHolders: options.caKeyHolders?.() ?? null,
        }),
      ],
    };
  }

  return { status, hosts };
}

/** The status is polled often, and the lists of CPU models and flags would be most of it. */
function withoutCpu(host: HostInfo): HostInfo {
  if (host.capabilities === null) return host;
  const { cpu: _, ...capabilities } = host.capabilities;
  return { ...host, capabilities };
}

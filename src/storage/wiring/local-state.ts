// The first stage of the store: opens the devices, the journal and the directory.

import { omit } from 'es-toolkit/object';
import { HoldfastError } from '../../model/errors.ts';
import { incarnation as asIncarnation, type HostId, type VmId } from '../../model/ids.ts';
import type { Detours } from '../../model/link-health.ts';
import { mappedList } from '../../model/primitives/mapped-list.ts';
import type { ClusterSettings } from '../../model/settings/settings.ts';
import type { Environment } from '../../peer/environment.ts';
import { Jobs } from '../../ports/jobs.ts';
import type { Streams } from '../../ports/streams.ts';
import type { WorkerThreads } from '../../ports/workers.ts';
import type { VmImages } from '../api/catalog.ts';
import { Scrubs } from '../component/scrub/scrubs.ts';
import { BinFiles } from '../devices/bin-files.ts';
import { defaultThresholds } from '../devices/fullness.ts';
import { measured } from '../devices/measured-disk.ts';
import { type DeviceOptions, openMainStore, openPool } from '../devices/open.ts';
import { RollbackDetector } from '../devices/rollback-detector.ts';
import { SpaceOutlooks } from '../devices/space-outlooks.ts';
import { createDirectory } from '../directory/directory.ts';
import { DirectorySync } from '../directory/sync.ts';
import { trackUsage } from '../directory/usage.ts';
import { FormerStores } from '../found/former-stores.ts';
import { floorOf } from '../journal/floor.ts';
import { topologyOf } from '../link/topology.ts';
import { LongestLease } from '../lock/longest-lease.ts';
import { type StoreMember } from '../objects/host-views.ts';

export interface StoreOptions
  extends DeviceOptions,
    Pick<Environment, 'peer' | 'clock' | 'random' | 'log' | 'probe' | 'timings' | 'emit'> {
  /** Runs repair. Absent: the store has a runner of its own. */
  readonly jobs?: Jobs;
  readonly streams: Streams;
  /** Absent: disk I/O runs on this thread. */
  readonly workers?: WorkerThreads | undefined;
  /** See `WorkerPoolOptions.hasGrace`. */
  readonly hasGrace?: () => boolean;
  /** Hosts of the cluster, this one included, and whether they hold data. */
  readonly members: () => readonly StoreMember[];
  /** The host was a member and has been removed permanently. */
  readonly isRemoved: (host: HostId) => boolean;
  /** This host is in a clean shutdown. */
  readonly isShuttingDown?: () => boolean;
  /** Absent: nothing is set. */
  readonly settings?: Pick<ClusterSettings, 'get' | 'all' | 'onChange'>;
  /** Absent: there is no second path. */
  readonly detours?: () => Detours | null;
  /** Absent: no VM has a disk on Ceph. */
  readonly images?: VmImages;
  /** Restarts the daemon, so that it opens a store that was repaired. */
  readonly restart?: (reason: string) => void;
  /** Path of the socket that serves a disk of a VM. */
  readonly socketPath: (vm: VmId, disk: string) => string;
}

export type Local = Awaited<ReturnType<typeof openLocalState>>;

export async function openLocalState(options: StoreOptions) {
  const { peer, clock, random, timings, emit } = options;
  const self = peer.self;
  const log = options.log.child('storage');
  const members = mappedList(options.members, ({ host }) => host);
  const isMember = (host: HostId) => options.members().some((member) => member.host === host);
  const topology = topologyOf(self, options.members);

  const disk = measured(options.disk, clock);
  const rollbacks = new RollbackDetector({ ...options, log, intervalMs: timings.agingIntervalMs });
  const opening = { self, clock, random, log, disk, rollbacks, emit };
  const onRollback = [options.onRollback];
  const journal = await openMainStore(
    {
      ...options,
      onRollback(error, note) {
        for (const listener of onRollback) listener(error, note);
      },
    },
    opening,
  );
  const isDamaged = journal instanceof HoldfastError;
  if (isDamaged) emit('storage.damaged', `The store of ${self} is not used: ${journal.message}`);
  // A store that cannot be read gives no incarnation. The host then votes for nothing, but its heartbeats must still
  // not be taken for those of an earlier start.
  const incarnation = isDamaged
    ? asIncarnation(Math.floor(clock.wallTime()))
    : journal.superblock.state.incarnation;

  const directory = createDirectory();
  const usage = trackUsage(directory);
  const sync = new DirectorySync({ ...options, log, directory, isMember, isFar: topology.isFar });
  const longestLease = isDamaged ? null : new LongestLease(journal.superblock, clock, log);
  const binFiles = new BinFiles();
  const { devices, mainDevice } = await openPool(options, opening, journal, {
    ...usage,
    of: (store) => ({ ...usage.of(store), binBytes: binFiles.bytesOn(store) }),
  });
  return {
    ...omit(options, ['disk', 'workers']),
    options,
    self,
    jobs: options.jobs ?? new Jobs({ clock, log }),
    log,
    settings: options.settings,
    images: options.images,
    fullAtPercent: (options.thresholds ?? defaultThresholds).fullAtPercent,
    members,
    isMember,
    topology,
    rollbacks,
    onRollback,
    journal,
    ...floorOf(journal),
    incarnation,
    longestLease,
    devices,
    mainDevice,
    scrubs: new Scrubs(),
    formerStores: new FormerStores(devices, clock, log),
    outlooks: new SpaceOutlooks(devices, directory, binFiles),
    binFiles,
    directory,
    usage,
    sync,
  };
}

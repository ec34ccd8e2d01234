// Wires what is derived from the directory and the heartbeats.

import { type HostId } from '../../model/ids.ts';
import { AccessibleVms } from '../directory/accessible-vms.ts';
import { FirstKnowledge } from '../objects/first-knowledge.ts';
import { HostViews } from '../objects/host-views.ts';
import { ObjectViews } from '../objects/object-views.ts';
import { RepairObstacles } from '../objects/repair-obstacles.ts';
import { createResyncReports } from '../objects/resync-progress.ts';
import { VmViews } from '../objects/vm-views.ts';
import { absentVoters } from '../placement/absent-voters.ts';
import { Exclusions } from '../placement/exclusions.ts';
import { createSites } from '../placement/site-watch.ts';
import { createAbsence } from '../repair/absence.ts';
import type { WithDisks } from './disks.ts';
import type { StoreOptions } from './local-state.ts';

export type WithViews = ReturnType<typeof addViews>;

export function addViews(parts: WithDisks) {
  const { options, peer, clock, timings, directory, usage, heartbeats, isReachable, disks } = parts;
  const accessibleVms = new AccessibleVms(directory, isReachable);
  const resyncReports = createResyncReports({
    ...parts,
    own: () => disks.resyncs(),
    ownOf(object) {
      const record = directory.disk(object);
      const resync = record === null ? null : disks.openDisk(record)?.resync();
      return resync == null ? null : { object, ...resync };
    },
  });
  const exclusions = new Exclusions(parts);
  const sites = createSites({
    clock,
    members: options.members,
    // Nothing is spread to a host in maintenance, or an excluded one.
    isAvailable: (host) =>
      heartbeats.isReachable(host) &&
      heartbeats.lastFrom(host)?.store.problem === null &&
      maintenanceOf(options, host) === null &&
      !exclusions.now.hosts.has(host),
    settledMs: timings.repairDelayMs / 10,
    goneMs: timings.repairDelayMs,
  });
  const vmViews = new VmViews(directory, isReachable, accessibleVms);
  const hostViews = new HostViews(
    heartbeats,
    usage,
    (only) =>
      options
        .members()
        .filter(({ host }) => host === (only ?? host))
        .map((member) => {
          const maintenance = maintenanceOf(options, member.host);
          return maintenance === null ? member : { ...member, maintenance };
        }),
    (store) => options.settings?.get('deviceDrain', store) != null,
    exclusions,
    sites,
  );
  const objectViews = new ObjectViews({
    ...parts,
    sites,
    resyncOf: (object) => resyncReports.of(object),
  });
  const absence = createAbsence({
    ...parts,
    isExpectedBack: (host) => maintenanceOf(options, host) === 'on',
  });
  const isStaying = ({ host }: { readonly host: HostId }): boolean =>
    maintenanceOf(options, host) !== 'evacuate' && !exclusions.now.hosts.has(host);
  const stayingMembers = () => options.members().filter(isStaying);
  const { isVoterGone } = absence;
  return {
    ...parts,
    absentVoters: () => absentVoters({ directory, heartbeats, sites, stayingMembers, isVoterGone }),
    accessibleVms,
    firstKnowledge: new FirstKnowledge(parts),
    resyncReports,
    obstacles: new RepairObstacles(peer, clock, directory),
    sites,
    exclusions,
    vmViews,
    hostViews,
    objectViews,
    absence,
  };
}

function maintenanceOf({ settings }: StoreOptions, host: HostId): 'on' | 'evacuate' | null {
  const setting = settings?.get('maintenance', host) ?? null;
  return setting === null ? null : setting.evacuateData ? 'evacuate' : 'on';
}

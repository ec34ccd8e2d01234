// What the cluster picture shows. The overview builds a scene from the API, and a rehearsal one for each frame.

import type { NetworkPartitions } from '../../../src/model/ha/partitions.ts';
import type { VmWord } from '../../../src/model/vm/vm-words.ts';

export type NetworkName = 'ha' | 'storage';

export interface SceneHost {
  readonly name: string;
  /** `unreachable`: it is down or in another partition, and the viewer cannot tell which. */
  readonly state:
    | 'up'
    | 'election'
    | 'unreachable'
    | 'down'
    | 'stalled'
    | 'noDaemon'
    | 'daemonSilent';
  /** Absent: it has none. */
  readonly site?: string | undefined;
  /** It is up, and the link between its site and the viewer's is lost. */
  readonly isBeyondLostLink?: boolean | undefined;
  readonly isMaster: boolean;
  readonly isWitness: boolean;
  readonly inMaintenance: boolean;
  /** A few words on a fault that the other fields do not cover. */
  readonly problem: string | null;
  /** The share of its memory that its VMs take; null if unknown. */
  readonly memoryShare: number | null;
}

export interface SceneVm {
  readonly name: string;
  readonly host: string;
  readonly state: 'running' | 'starting' | 'stopping' | 'migrating' | 'paused' | 'unknown';
  /** Its state as the list of VMs names it. A simulation has none. */
  readonly word?: VmWord;
}

export interface Scene {
  /** The host whose view this is; null for the true state of a simulation. */
  readonly viewpoint: string | null;
  readonly hosts: readonly SceneHost[];
  readonly vms: readonly SceneVm[];
  /** Protected VMs that are down, with what their restart waits for. */
  readonly waiting: readonly { readonly name: string; readonly reason: string }[];
  readonly ha: NetworkPartitions;
  readonly storage: NetworkPartitions;
}

export function isSplit({ ha, storage }: Scene): boolean {
  return [ha, storage].some((it) => it.partitions.length > 1 || it.brokenLinks.length > 0);
}

export function vmsByHost({ vms }: Scene): Map<string, SceneVm[]> {
  return Map.groupBy(vms, ({ host }) => host);
}

export interface SceneSite {
  /** Null for the hosts without a site. */
  readonly name: string | null;
  readonly hosts: readonly SceneHost[];
}

/** Empty if no host has a site. Sites that run VMs come first, and the hosts without a site last. */
export function sitesOf({ hosts }: Scene): SceneSite[] {
  if (hosts.every(({ site }) => site === undefined)) return [];
  const groups = Map.groupBy(hosts, ({ site }) => site ?? null);
  const rank = (site: SceneSite): number =>
    site.name === null ? 2 : Number(site.hosts.every(({ isWitness }) => isWitness));
  return [...groups]
    .map(([name, members]) => ({ name, hosts: members }))
    .sort(
      (a, b) =>
        rank(a) - rank(b) || `${a.name}`.localeCompare(`${b.name}`, 'en', { numeric: true }),
    );
}

// What steps act on. The simulator and the lab both implement `Stage` and `Requests`.

import type { Manager, VmRequest } from '../../manager/api.ts';
import type { MigrationRequest } from '../../model/ha/migration.ts';
import type { HostId } from '../../model/ids.ts';
import type { StoragePolicy } from '../../model/policy.ts';
import type { Reserve } from '../../model/settings/settings.ts';
import type { TimingProfile } from '../../model/settings/timing-profile.ts';
import type { NetworkChoice, SitePair } from '../cluster.ts';

/** The simulator acts at once; the lab may take time. */
export type Done = void | Promise<unknown>;

export interface Stage {
  readonly network: {
    partition(network: NetworkChoice, groups: readonly (readonly string[])[]): Done;
    block(network: NetworkChoice, from: string, to: string): Done;
    isolate(network: NetworkChoice, host: string): Done;
    setLink(network: NetworkChoice, sites: SitePair, isUp: boolean): Done;
    heal(network: NetworkChoice): Done;
  };
  hostsAt(site: string): string[];
  ceph(): StageCeph;
  host(name: string): StageHost;
  freezeDaemon(host: string, forMs: number, thread?: 'control' | number): void;
  device(on: OnDevice): StageDevice;
  replaceDevice(on: OnDevice): Done;
  guests(vm: string): StageGuests;
}

/** Adds what only the simulator can do. */
export interface SimulatedStage extends Stage {
  readonly cephFaults: {
    setGroupSilent(group: number, isSilent: boolean): void;
    useSecondPool(use: 'data' | 'parent'): void;
    setSecondPoolSilent(isSilent: boolean): void;
    setSecondPoolFull(isFull: boolean): void;
    replaceMonitors(): void;
  };
  readonly network: Stage['network'] & {
    dropLargeFrames(network: NetworkChoice, host: string): void;
    slowLink(
      network: NetworkChoice,
      sites: SitePair,
      line: { readonly delayMs: number; readonly bitsPerSecond?: number },
    ): void;
  };
  host(name: string): StageHost & {
    freezeFor(ms: number): void;
    setClock(aheadMs: number): void;
    addFenceAgent(): void;
  };
  device(on: OnDevice): SimulatedDevice;
  poolDevices(host: string, pool: string): { pullOne(): void; plugOne(): void };
  uplinks(host: string): {
    cut(bridge: string, vlan?: number): void;
    repair(bridge?: string): void;
  };
  guests(vm: string): SimulatedGuests;
  /** A Ceph client outside the cluster opens the VM's RBD images for writing, or closes them. */
  setForeignWriter(vm: string, isOpen: boolean): void;
  /** The request with which the VM was created at the beginning. */
  requestOf(vm: string): VmRequest;
  useDisk(via: string | null, vm: string, disk: string, forMs: number): Promise<unknown>;
  /** Tells the checkers of a backup, and returns the repository for it. */
  expectBackup(manager: Manager, vm: string): string;
  /** Likewise for one run of a job, which backs up each of the scenario's VMs. */
  expectJob(manager: Manager): string;
  /** The repository whose backups can be restored. */
  readonly kept: {
    readonly path: string;
    newestOf(vm: string): string;
    cut(host: string, forMs: number): void;
  };
  expectClone(manager: Manager, vm: string, clone: string): void;
  expectCopyOfRemoved(vm: { id: string; name: string }, copy: string): void;
  expectCopiedDisk(manager: Manager, vm: string): void;
  readonly imports: {
    run(
      via: string | null,
      name: string,
      storage: string | null,
      livesMs?: number,
    ): Promise<string>;
    changeSource(name: string): void;
  };
}

/** A time of null: for ever. */
interface SimulatedGuests extends StageGuests {
  failStops(forMs: number | null): void;
  breakService(): void;
  startAgent(agent: { readonly hookMs: number; readonly diesAtThaw: boolean }): void;
  panic(rebootAfterMs: number | null): void;
  ignoreUnplugs(forMs: number | null): void;
}

export interface StageHost {
  cutPower(): Done;
  powerOn(): Done;
  shutDown(): void;
  killDaemon(): Done;
  killKeeper(): Done;
  startDaemon(): Done;
  restartDaemon(): Done;
}

/** Without the name of a device, it is the host's main one. */
export interface OnDevice {
  readonly host: string;
  readonly device?: string;
}

interface StageDevice {
  fail(): Done;
  slow(byMs: number): Done;
  fill(): Done;
  free(): Done;
  pull(): Done;
  plug(): Done;
}

export const voteFiles = [
  'journal',
  'superblock.a',
  'superblock.b',
  'registers.end',
  'age',
] as const;
export const voteDamages = [
  'deleted',
  'empty',
  'cut',
  'zeroed',
  'flipped',
  'older',
  'foreign',
] as const;

/** Damage to one of the files that hold or prove a host's votes. */
export interface VoteDamage {
  readonly file: (typeof voteFiles)[number];
  readonly how: (typeof voteDamages)[number];
}

export const replicaFiles = ['head', 'data', 'both', 'log', 'ring'] as const;

/** Damage to the files of one replica. */
export interface ReplicaDamage {
  readonly file: (typeof replicaFiles)[number];
  readonly how: (typeof voteDamages)[number];
}

export interface SimulatedDevice extends StageDevice {
  failRequests(share: number): void;
  corrupt(blocks: number): void;
  takeImage(): void;
  setEncrypted(isEncrypted: boolean): void;
  restoreImageOf(host: string): void;
  /** Kills the daemon, damages a replica on the main device, and starts the daemon. */
  damageReplica(damage: ReplicaDamage): void;
  /** Kills the daemon, damages a file on the main device, and starts the daemon. `other` has the foreign file. */
  damageVotes(damage: VoteDamage, other: string): void;
}

/** The guests of one VM. */
export interface StageGuests {
  hosts(): string[];
  kill(): void;
  hang(): void;
  setLoad(shares: { readonly cpu: number | null; readonly memory: number | null }): void;
  failStarts(on: readonly string[] | null, forMs: number | null): void;
}

export interface StageCeph {
  stopOsds(...ids: number[]): Done;
  startOsds(...ids: number[]): void;
  freezeOsds(...ids: number[]): void;
  thawOsds(...ids: number[]): void;
  setMonitors(areUp: boolean): Done;
  setFull(isFull: boolean): Done;
  setKeyRevoked(isRevoked: boolean): Done;
  cut(host: string, only?: 'monitors' | 'osds'): Done;
  reconnect(host: string): Done;
}

/** The part of a host's `Manager` that the lab reaches through the API. */
export interface Requests {
  startVm(vm: string, options: { on?: HostId }): Promise<{ power: string }>;
  stopVm(vm: string, options: { force: false }): Promise<{ power: string }>;
  changeVm(vm: string, change: { protected: boolean }): Promise<{ protection: { status: string } }>;
  unpinDisks(vm: string): Promise<unknown>;
  setDiskPolicy(
    vm: string,
    disk: string,
    policy: StoragePolicy,
  ): Promise<{ problems: readonly string[] }>;
  addDisk(vm: string, disk: { sizeBytes: number }, user: null): Promise<unknown>;
  removeDisk(vm: string, disk: string, user: null, purge?: true): Promise<unknown>;
  resizeDisk(vm: string, disk: string, size: { addBytes: number }, user: null): Promise<unknown>;
  prepareRestart(ms: number): Promise<{ vms: readonly { name: string; problem: string | null }[] }>;
  readonly snapshots: {
    create(
      vm: string,
      snapshot: { name: string; expiresInMs?: number },
      user: null,
    ): Promise<unknown>;
    setExpiry(vm: string, snapshot: string, inMs: number | null): Promise<unknown>;
    remove(vm: string, snapshot: string, user: null, purge?: true): Promise<unknown>;
  };
  readonly migrations: {
    start(vm: string, request: MigrationRequest): Promise<readonly { name: string; to: string }[]>;
    cancel(vm: string): Promise<unknown>;
  };
  readonly maintenance: {
    set(host: string, request: { on: boolean }): Promise<{ host: string; on: boolean }>;
    readonly ofSite: { set(site: string, request: { on: boolean }): Promise<{ on: boolean }> };
  };
  readonly ha: {
    arm(): Promise<{ armed: boolean }>;
    disarm(request: { forMs: number | undefined }): Promise<{ armed: boolean }>;
    setTimingProfile(profile: TimingProfile): Promise<{ timingProfile: string }>;
    setGrace(graceMs: number): Promise<{ graceMs: number }>;
    setSecondPath(isOn: boolean): Promise<{ secondPath: boolean }>;
    setPreferredSite(site: string | null): Promise<unknown>;
    setVoteRetreat(isOn: boolean): Promise<{ voteRetreat: boolean }>;
  };
  readonly capacity: {
    readonly admission: { set(change: Partial<Reserve>): Promise<{ problem: string | null }> };
    readonly balancing: { setAutomatic(isOn: boolean): Promise<unknown> };
  };
  readonly repairs: { setPartialReplicas(isOn: boolean): Promise<unknown> };
  readonly shutdown: { cluster(): Promise<{ vms: readonly { name: string }[] }> };
}

// Cluster settings. Every host keeps a copy, and copies are merged without a quorum, so a setting informs decisions but
// never grants the right to run a VM. See docs/internals/protocols/settings.md.

import type { JobRuns, StoredJob } from '../backup/job.ts';
import type { NamedRepository } from '../backup/named-repository.ts';
import { maxDisarmMs } from '../ha/disarm.ts';
import type { FenceAgent, FenceFault } from '../ha/fence-agent.ts';
import { defaultGraceMs } from '../ha/keeper.ts';
import type { UpdateOrder, UpdateProgress } from '../ha/update.ts';
import type { HostId } from '../ids.ts';
import { auditLimits } from '../monitoring/audit-retention.ts';
import type { EmailNotification } from '../monitoring/email.ts';
import type { SystemRecord } from '../monitoring/host-system.ts';
import type { StoredGroup } from '../network/firewall-group.ts';
import type { NetworkOrder, NetworkProgress } from '../network/host-change.ts';
import type { StoredPrivateNetwork } from '../network/private-networks.ts';
import type { MemberFault, StoredMember, StoredPool } from '../passthrough/pool.ts';
import type { PowerRecord } from '../qualification/power-record.ts';
import type { StandbyGaps, StandbyTag } from '../standby/standby.ts';
import type { FollowedMonitors } from '../storage/monitors.ts';
import { binLimits } from '../storage/recycle-bin.ts';
import type { StorageDefinition } from '../storage/storage.ts';
import { defaultWarningMs } from '../vm/snapshot.ts';
import type { ClusterRole, StoredToken } from './access.ts';
import type { Fenced, Precondition } from './editor.ts';
import type { LdapOutage, LdapRefusal, LdapSetting, StoredLdapAccount } from './ldap.ts';
import type { StoredGrant, StoredProject } from './projects.ts';
import type { CodeUse, Identity, SecondFactor, SsoSetting } from './sign-in.ts';

/** The value of each kind of setting. Times are milliseconds since 1970. */
export interface SettingValues {
  /** By host. VMs leave the host and avoid it. */
  readonly maintenance: {
    readonly since: number;
    /** Replicas and votes leave it too. */
    readonly evacuateData: boolean;
    /** VMs with PCI or USB devices leave it by a restart. */
    readonly allowRestart?: true;
    /** The host entered maintenance together with its whole site, so its VMs go to other sites. */
    readonly isOfSite?: true;
  };
  /** By host. It replaces the site of the host's configuration; null: the host is in no site. */
  readonly hostSite: { readonly site: string | null };
  /** By host. It holds a secret. */
  readonly fenceAgent: FenceAgent;
  /** By host, which writes it: what it has found wrong with the agents of others. */
  readonly fenceFaults: { readonly faults: readonly FenceFault[] };
  /** By the id of a device. Replicas leave it and avoid it. */
  readonly deviceDrain: { readonly host: HostId; readonly since: number };
  /** By `recordKeyOf`. */
  readonly powerTest: PowerRecord;
  /** Replicas and votes leave and avoid the devices that are not known to be encrypted. */
  readonly encryptedDevices: { readonly isRequired: boolean };
  /** HA restarts and moves nothing by itself. */
  readonly disarmed: { readonly since: number; readonly until: number | null };
  /** Not set: `default`. */
  readonly timingProfile: { readonly name: string };
  /** How long voters wait beyond its lease for a daemon whose keeper asks for that. Not set: `defaultGraceMs`. */
  readonly daemonGrace: { readonly ms: number };
  /** Votes retreat from absent hosts. Not set: they do. */
  readonly voteRetreat: { readonly isOn: boolean };
  /** VMs gather at this site when the link to it is lost. Not set: every site writes on. */
  readonly preferredSite: { readonly name: string };
  /** Not set: `normal`. */
  readonly repairPriority: { readonly name: string };
  /** New writes get a second copy while a replica is away. Not set: they do. */
  readonly partialReplicas: { readonly isOn: boolean };
  /** How long removed VMs stay in the recycle bin; 0: it is off. Not set: `binLimits.defaultKeepMs`. */
  readonly recycleBin: { readonly keepMs: number };
  /** The age from which the status warns of a snapshot without an expiry; 0: never. Not set: `defaultWarningMs`. */
  readonly snapshotWarning: { readonly afterMs: number };
  /** How long audit records stay. Not set: `auditLimits.defaultKeepMs`. */
  readonly auditRetention: { readonly keepMs: number };
  /** Storage traffic takes the HA network when its own path fails. Not set: it does not. */
  readonly secondPath: { readonly isOn: boolean };
  /** How many host failures the cluster keeps capacity for, and what becomes of a start that would use it. */
  readonly admission: {
    readonly hostFailures: number;
    /** The capacity also covers the loss of any one site. */
    readonly siteFailure?: true;
    readonly action: 'warn' | 'refuse';
  };
  /** Without `disks`, see `balancesDisks`. */
  readonly balancing: { readonly vms: boolean; readonly disks?: boolean };
  /** For the migrations that have no limits of their own. */
  readonly migrationLimits: {
    readonly maxDowntimeMs?: number;
    readonly bandwidthBytesPerSecond?: number;
  };
  /** By host: the rate at which it last sent guests' memory. */
  readonly migrationRate: { readonly bytesPerSecond: number };
  /** By name. The URL is a secret. */
  readonly webhook: {
    readonly url: string;
    readonly events: readonly string[];
    readonly createdAt: number;
  };
  /** By name. The login is a secret. */
  readonly email: EmailNotification;
  /** By name. It holds a secret. */
  readonly storage: StorageDefinition;
  /** By the storage's name. */
  readonly storageMonitors: FollowedMonitors;
  /** By name. It holds secrets. */
  readonly backupRepository: NamedRepository;
  /** By name. */
  readonly backupJob: StoredJob;
  /** By the job's name. */
  readonly backupJobRuns: JobRuns;
  /** By tag. */
  readonly standbyTag: StandbyTag;
  /** By tag. */
  readonly standbyGaps: StandbyGaps;
  /** The storage of new disks that name none; not set: the built-in store. */
  readonly defaultStorage: { readonly name: string };
  /** A `cluster shutdown` is under way. */
  readonly shutdown: {
    readonly id: string;
    readonly since: number;
    readonly timeoutMs: number;
    /** The hosts that were unreachable or shutting down when it was ordered. */
    readonly absent?: readonly string[];
    /** By host: the run of its daemon when the shutdown was ordered. */
    readonly incarnations?: Readonly<Record<string, number>>;
  };
  /** The last `cluster update`. */
  readonly update: UpdateOrder;
  /** By host. */
  readonly updateProgress: UpdateProgress;
  /** The last `network apply`. */
  readonly networkChange: NetworkOrder;
  /** By host. */
  readonly networkProgress: NetworkProgress;
  /** The hosts serve the API over HTTPS. */
  readonly remoteAccess: { readonly port: number };
  /** By the id of a record of the cluster address, which exists or is being created. */
  readonly addressClaim: { readonly since: number };
  /** By IP address: what every host presents to browsers there. The key is a secret. */
  readonly addressCertificate: { readonly certificate: string; readonly key: string };
  /** By host: where it serves HTTPS, if that is not the default. */
  readonly hostUrl: { readonly url: string };
  /** By host: its software and its drives. Only shown. */
  readonly hostSystem: SystemRecord;
  /** By the user's id, like the next two. */
  readonly user: {
    readonly name: string;
    readonly createdAt: number;
    readonly identity?: Identity;
    /** The id of an account in the LDAP directory. Such a user has no `userRole`. */
    readonly ldapId?: string;
  };
  readonly userRole: { readonly role: ClusterRole };
  readonly userPassword: { readonly id: string; readonly hash: string };
  /** It holds a secret. */
  readonly singleSignOn: SsoSetting;
  /** It holds a secret. */
  readonly ldap: LdapSetting;
  /** By the user's id. */
  readonly ldapAccount: StoredLdapAccount;
  /** The ids of the users whose accounts the directory has confirmed at that time. */
  readonly ldapReview: { readonly at: number; readonly users: readonly string[] };
  readonly ldapRefusal: LdapRefusal;
  /** By host, which writes it. Only shown. */
  readonly ldapOutage: LdapOutage;
  /** By the user's id. It holds a secret. */
  readonly secondFactor: SecondFactor;
  /** The id changes whenever `required` becomes true. */
  readonly secondFactorPolicy: { readonly id: string; readonly required: boolean };
  /** By the user's id and the host. */
  readonly codeUse: CodeUse;
  /** By the token's id. */
  readonly apiToken: StoredToken;
  /** By the user's id. */
  readonly userGroups: { readonly groups: readonly string[] };
  /** By name. */
  readonly project: StoredProject;
  /** By a random id. */
  readonly projectGrant: StoredGrant;
  /** By a random id. */
  readonly firewallGroup: StoredGroup;
  /** By the name of its bridge, which is random. */
  readonly privateNetwork: StoredPrivateNetwork;
  /** By name. */
  readonly devicePool: StoredPool;
  /** By host: its devices in all pools. The entry stays when its last device goes. */
  readonly poolMembers: { readonly members: readonly StoredMember[] };
  /** By host, which writes it. Only shown. */
  readonly poolFaults: { readonly faults: readonly MemberFault[] };
}

export type SettingKind = keyof SettingValues;

/** The kinds that are written without a turn. Users edit all others. */
type RecordedKind =
  // Each entry has one writer: its own host, or the host on duty.
  | 'hostUrl'
  | 'hostSystem'
  | 'migrationRate'
  | 'poolFaults'
  | 'fenceFaults'
  | 'ldapOutage'
  | 'updateProgress'
  | 'networkProgress'
  | 'codeUse'
  | 'addressClaim'
  | 'backupJobRuns'
  | 'standbyGaps'
  // Any writer's value will do: it comes from the CA, Ceph, the identity provider or the LDAP directory.
  | 'storageMonitors'
  | 'addressCertificate'
  | 'userGroups'
  | 'ldapAccount'
  | 'ldapReview'
  | 'ldapRefusal'
  // An emergency must neither wait for other edits nor fail with another host. Each write replaces the whole value.
  | 'disarmed'
  | 'shutdown'
  // Its key is new and its revocation is final, so neither a login nor a revocation has to wait.
  | 'apiToken';

export type EditedKind = Exclude<SettingKind, RecordedKind>;

interface SettingRule {
  /** The key names a host. The entry is dropped when that host is removed. */
  readonly isByHost?: boolean;
  /** A removed key can never be set again, not even by a host that has missed the removal. For revocations. */
  readonly isRemovalFinal?: boolean;
  /** The value has `expiresAt` and `revoked`. A revoked one is final, and any is dropped when it has expired. */
  readonly isCredential?: boolean;
  /** A change is refused unless its writer can save it: data, or the writer's next daemon, will depend on it. */
  readonly mustBeSaved?: boolean;
}

/** The kinds that differ from a plain last-writer-wins entry. */
export const settingRules: Readonly<Partial<Record<SettingKind, SettingRule>>> = {
  maintenance: { isByHost: true },
  hostSite: { isByHost: true },
  fenceAgent: { isByHost: true },
  fenceFaults: { isByHost: true },
  migrationRate: { isByHost: true },
  updateProgress: { isByHost: true, mustBeSaved: true },
  networkProgress: { isByHost: true, mustBeSaved: true },
  storage: { mustBeSaved: true },
  backupRepository: { mustBeSaved: true },
  addressClaim: { mustBeSaved: true },
  hostUrl: { isByHost: true },
  hostSystem: { isByHost: true },
  poolMembers: { isByHost: true },
  poolFaults: { isByHost: true },
  ldapOutage: { isByHost: true },
  user: { isRemovalFinal: true },
  userPassword: { isRemovalFinal: true },
  projectGrant: { isRemovalFinal: true },
  apiToken: { isCredential: true },
};

export interface SettingWrite {
  /** The hosts that have saved the change. If there is none, it lasts only while one of the daemons that have it runs. */
  readonly durableOn: readonly HostId[];
  /** The members that have not. They get it when they are reached again, and save it when they can. */
  readonly pendingOn: readonly HostId[];
}

/** Sets a value, or with null removes it. Resolves when this host and the reachable ones have tried to save it. The
 * counter of the entry's version also exceeds `above`. */
export type SetSetting<Allowed extends SettingKind = SettingKind> = <Kind extends Allowed>(
  kind: Kind,
  value: SettingValues[Kind] | null,
  key?: string,
  above?: number,
) => Promise<SettingWrite>;

/** Kinds with one value for the whole cluster have no key. */
export interface ClusterSettings {
  /** Null: not set. */
  get<Kind extends SettingKind>(kind: Kind, key?: string): SettingValues[Kind] | null;
  /** The values of a kind, by key. */
  all<Kind extends SettingKind>(kind: Kind): ReadonlyMap<string, SettingValues[Kind]>;
  /** The version of a key's entry, by which copies of its value can be ordered. Null: it has none. */
  versionOf(kind: SettingKind, key: string): readonly [counter: number, writer: string] | null;
  /** Resolves when this host has what the reachable ones have. */
  catchUp(): Promise<void>;
  readonly set: SetSetting<RecordedKind>;
  /** Runs `work` in a turn: this host has the latest settings, and no other edit runs on the hosts that it reaches. So
   * `work` must do its own reading, be brief, and begin no other edit. `fenced` is for a write to another map. */
  edit<Result>(
    work: (set: SetSetting, fenced: Fenced) => Promise<Result>,
    condition?: Precondition,
  ): Promise<Result>;
  /** An `edit` of one entry. */
  change<Kind extends SettingKind>(
    kind: Kind,
    changed: (before: SettingValues[Kind] | null) => SettingValues[Kind] | null,
    key?: string,
    condition?: Precondition,
  ): Promise<SettingWrite>;
  /** Whether this host's file was damaged, and no other host has refilled it yet. "Not set" then means "unknown". */
  isDamaged(): boolean;
  /** Returns a function that removes the listener. */
  onChange(listener: () => void): () => void;
}

export function isDisarmed(settings: Pick<ClusterSettings, 'get'>, wallTimeMs: number): boolean {
  const disarmed = settings.get('disarmed');
  if (disarmed === null || disarmed.until === null) return disarmed !== null;
  const leftMs = disarmed.until - wallTimeMs;
  // An end that is further away than anybody can ask for was dated by a wrong clock.
  return leftMs > 0 && leftMs < 1.1 * maxDisarmMs;
}

/** Automatic balancing of disks is on by default. */
export function balancesDisks(settings: Pick<ClusterSettings, 'get'> | undefined): boolean {
  return settings?.get('balancing')?.disks ?? true;
}

/** How long the recycle bin keeps what is removed now. 0: it is off. */
export function binKeepMs(settings: Pick<ClusterSettings, 'get'>): number {
  return settings.get('recycleBin')?.keepMs ?? binLimits.defaultKeepMs;
}

/** 0: the status warns of no snapshot. */
export function snapshotWarningMs(settings: Pick<ClusterSettings, 'get'>): number {
  return settings.get('snapshotWarning')?.afterMs ?? defaultWarningMs;
}

export function auditKeepMs(settings: Pick<ClusterSettings, 'get'>): number {
  return settings.get('auditRetention')?.keepMs ?? auditLimits.defaultKeepMs;
}

export function hasSecondPath(settings: Pick<ClusterSettings, 'get'>): boolean {
  return settings.get('secondPath')?.isOn === true;
}

/** How long a keeper's holds may outlast a lease; 0: keepers ask for none. */
export function daemonGraceMs(settings: Pick<ClusterSettings, 'get'> | undefined): number {
  return settings?.get('daemonGrace')?.ms ?? defaultGraceMs;
}

export function hasVoteRetreat(settings: Pick<ClusterSettings, 'get'> | undefined): boolean {
  return settings?.get('voteRetreat')?.isOn !== false;
}

export function preferredSiteOf(settings: Pick<ClusterSettings, 'get'>): string | null {
  return settings.get('preferredSite')?.name ?? null;
}

export function requiresEncryption(settings: Pick<ClusterSettings, 'get'> | undefined): boolean {
  return settings?.get('encryptedDevices')?.isRequired === true;
}

export function hasPartialReplicas(settings: Pick<ClusterSettings, 'get'> | undefined): boolean {
  return settings?.get('partialReplicas')?.isOn !== false;
}

export type Reserve = SettingValues['admission'];

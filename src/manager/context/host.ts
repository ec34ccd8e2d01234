// What the manager gets from its host. Each part takes one of three contexts, which extend each other: this one,
// vm/context.ts, or shared-context.ts. A part that a context contains takes the one before.

import type { Ha } from '../../ha/api.ts';
import type { FenceAgents } from '../../ha/fence-agents/fence-agents.ts';
import type { CaMarks } from '../../model/ca-rotation.ts';
import type { HostAddresses } from '../../model/host.ts';
import type { HostSites } from '../../model/host-sites.ts';
import type { HostId } from '../../model/ids.ts';
import type { GuestContact, GuestNetwork } from '../../model/network/guest-networks.ts';
import type { ClusterSettings } from '../../model/settings/settings.ts';
import type { Environment } from '../../peer/environment.ts';
import type { Peer } from '../../peer/peer.ts';
import type { Jobs } from '../../ports/jobs.ts';
import type { HostPorts } from '../../ports/ports.ts';
import type { Runner } from '../../runner/api.ts';
import type { StorageLimits } from '../../storage/api/limits.ts';
import type { LocalNbd } from '../../storage/api/local-nbd.ts';
import type { Storage } from '../../storage/api/storage.ts';
import type { EventLog } from './event-log.ts';
import type { ExportDisks } from './exported-disks.ts';
import type { Policies } from './policy/policies.ts';
import type { ProjectLimits } from './quotas/limits.ts';
import type { Upgrade } from './upgrade/upgrade.ts';

type Ports = Pick<
  HostPorts,
  | 'clock'
  | 'random'
  | 'log'
  | 'load'
  | 'guests'
  | 'consoles'
  | 'ceph'
  | 'repositories'
  | 'imageDownloads'
  | 'webhookSender'
  | 'mailSender'
  | 'floatingAddress'
  | 'privateBridges'
  | 'software'
  | 'hostNetwork'
  | 'system'
  | 'machineTests'
>;

export interface HostContext
  extends Ports,
    Pick<Environment, 'self' | 'timings' | 'jobs' | 'emit' | 'peers'> {
  readonly cluster: string;
  readonly clusterId: string;
  readonly isStopping: () => boolean;
  /** Calls back when the daemon stops. The runner and the store stay up until the result has settled. */
  readonly onStop: Jobs['onStop'];
  readonly events: EventLog;
  /** This host's peer on the HA network. */
  readonly peer: Peer;
  readonly storagePeer: Peer;
  readonly storage: Storage & StorageLimits;
  /** Only to refuse a request sooner than `storage` would. */
  readonly projectLimits: Pick<
    ProjectLimits,
    'assertPlace' | 'assertCards' | 'limitScratch' | 'trial'
  >;
  readonly runner: Runner;
  readonly ha: Ha;
  readonly fenceAgents: FenceAgents;
  readonly settings: ClusterSettings;
  readonly upgrade: Upgrade;
  readonly policies: Policies;
  readonly exportDisks: ExportDisks;
  readonly nbd: LocalNbd;
  /** All hosts of the cluster, this one included. HA knows them only once it has started. */
  readonly members: () => readonly HostId[];
  readonly hostSites: () => HostSites;
  /** The member with this IP address on the storage or HA network. */
  readonly memberAt: (ip: string) => HostId | undefined;
  readonly addressesOf: (host: HostId) => HostAddresses | undefined;
  readonly hasTwoNetworks: () => boolean;
  /** It grows when a host joins again under its name; null if there is no such member. */
  readonly installationOf: (host: string) => number | null;
  /** The names under which a host was removed. A later installation may have one of them. */
  readonly formerHosts: () => readonly HostId[];
  readonly isWitness: (host: HostId) => boolean;
  /** Whether no host could ever join again without this one. */
  readonly isLastIssuer: (host: HostId) => boolean;
  /** The hosts that have the key of the cluster CA; null if the cluster has no CA. */
  readonly caKeyHolders: () => readonly HostId[] | null;
  readonly caMarks: () => readonly (CaMarks & { readonly name: HostId })[];
  /** See `Transport.presentsOtherCa`. */
  readonly presentsOtherCa: (host: HostId) => boolean;
  readonly removeHost: (host: HostId) => Promise<void>;
  /** Takes this host off both networks for a drill, or brings it back. */
  readonly setOffline: (isOffline: boolean) => void;
  /** When this host's probes last passed on each network of guests. */
  readonly guestContacts: () => readonly GuestContact[];
  /** Probes these networks too, for a while. False if this host makes no probes. */
  readonly probeAlso: (networks: readonly GuestNetwork[]) => boolean;
  readonly networksPassingTo: (
    host: HostId,
    networks: readonly GuestNetwork[],
  ) => Promise<readonly GuestNetwork[]>;
  /** Since when this host listens to the others. */
  readonly upSinceMs: () => number;
}

/** For a part that logs under its own name. */
export function loggingAs<Context extends HostContext>(context: Context, name: string): Context {
  return { ...context, log: context.log.child(name) };
}

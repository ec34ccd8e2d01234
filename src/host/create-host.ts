// One host: the order in which its modules (modules.ts) start and stop, and its membership of the cluster. All I/O goes
// through the ports, so the same code runs on real machines and on virtual time.

import type { Manager } from '../manager/api.ts';
import { caSwitchTask } from '../manager/request-tasks/cluster-tasks.ts';
import { HoldfastError } from '../model/errors.ts';
import type { ClusterEvent } from '../model/events.ts';
import type { Levels } from '../model/feature-level.ts';
import type { HostId } from '../model/ids.ts';
import type { ClusterSettings, SetSetting } from '../model/settings/settings.ts';
import { timingProfileOf } from '../model/settings/timing-profile.ts';
import type { Clock, Timer } from '../ports/clock.ts';
import type { HostPorts } from '../ports/ports.ts';
import type { StorageCatalog } from '../storage/api/storage.ts';
import { type CaKeyShare, CaKeySharing } from './ca-key-sharing.ts';
import { CaRotation } from './ca-rotation.ts';
import { CertificateRotation, type RotatedCertificate } from './certificate-rotation.ts';
import { watchFailedStore } from './failed-store.ts';
import { startPulse } from './keeper/pulse.ts';
import { createMemberRemoval } from './member-removal.ts';
import { gossipMembers, type MemberGossip } from './members.ts';
import { type Base, createModules, openBase, presentsOtherCa } from './modules.ts';
import { type ClaimName, createNameClaims } from './name-claims.ts';
import { NameReuse } from './name-reuse.ts';
import type { HostOptions, HostParts } from './options.ts';

/** Creates and starts a host. Rejects if the store belongs to another host or cannot be read, and if this build is below
 * the cluster's floor. */
export async function createHost(
  ports: HostPorts,
  options: HostOptions,
  parts: HostParts = {},
): Promise<Host> {
  const base = await openBase(ports, options, () => host.levelChanged());
  const host: Host = new Host(base, parts);
  try {
    await host.start();
  } catch (error) {
    await host.stop();
    throw error;
  }
  return host;
}

export class Host {
  readonly manager: Manager;
  readonly claimName: ClaimName;
  /** Whoever sets a cluster up may also write the kinds that users edit without a turn. */
  readonly settings: Omit<ClusterSettings, 'set'> & { readonly set: SetSetting };
  /** Its wall time is the cluster's. */
  readonly clock: Clock;
  readonly #base: Base;
  readonly #modules: ReturnType<typeof createModules>;
  readonly #gossip: readonly MemberGossip[];
  readonly #caKeySharing: CaKeySharing | undefined;
  readonly #certificateRotation: CertificateRotation | undefined;
  readonly #caRotation: CaRotation | undefined;
  readonly #nameReuse: NameReuse;
  /** When the start was complete; null until then. */
  #upSinceMs: number | null = null;
  #wasRemoved = false;
  #pulse: Timer | null = null;

  constructor(base: Base, parts: HostParts) {
    const { ports, options, clock, timings, log, networks, storage, upgrade } = base;
    const { members } = options;
    this.#base = base;
    this.settings = base.settings;
    this.clock = clock;
    this.#modules = createModules(base, parts, {
      isStopping: () => base.jobs.isStopped,
      onStop: (stop) => base.jobs.onStop(stop),
      removeHost: createMemberRemoval({
        peers: networks.peers,
        members,
        onChange: () => {
          this.#broadcastMembers();
          this.#applyMembers();
        },
      }),
      upSinceMs: () => this.#upSinceMs ?? clock.now(),
    });
    this.manager = this.#modules.manager;
    this.#gossip = networks.peers.map((peer) =>
      gossipMembers({
        peer,
        members,
        log,
        onChange: () => this.#applyMembers(),
        report: () => upgrade.report(),
        onReport: (from, report) => upgrade.receive(from, report),
      }),
    );
    const { caKey, certificates } = options;
    this.#caKeySharing = caKey && new CaKeySharing(base, caKey, () => this.#broadcastMembers());
    this.#certificateRotation =
      certificates && new CertificateRotation(base, certificates, () => this.membersChanged());
    this.#caRotation = this.#createCaRotation();
    this.#nameReuse = new NameReuse(base);
    ports.keepers?.onRequest((from, request) => storage.holdLocks(from, request));
    this.claimName = createNameClaims({
      peer: networks.storage,
      clock,
      timeoutMs: timings.failAfterMs,
      reachableHosts: () => storage.reachableHosts(),
    });
    watchFailedStore({
      jobs: base.jobs,
      disk: ports.disk,
      log,
      failure: () => storage.failure(),
      restart: ports.restart,
    });
  }

  async start(): Promise<void> {
    const { networks, ports } = this.#base;
    this.#enforceFloor();
    this.#base.upgrade.start();
    this.#modules.history.recorder.start();
    networks.storage.start();
    this.#applyMembers();
    this.#base.cephPools.start();
    // First adopt the guests of an earlier daemon. Until then no lock that names this host may be released as unused,
    // and nothing may be started here.
    await this.#modules.runner.adoptGuests();
    this.#modules.downtime.start();
    this.#base.storage.start();
    if (ports.keepers) this.#pulse = startPulse(ports.keepers, this.#base, this.#modules.runner);
    this.#base.storage.startBackgroundWork(this.#base.options.repairAfter);
    networks.ha.start();
    this.#applyMembers();
    this.#modules.ha.start();
    this.#modules.networkProbes?.start();
    this.#upSinceMs = ports.clock.now();
    if (this.#wasRemoved) this.#leave();
  }

  /** Guests keep running under their guards until their deadlines. */
  async stop(): Promise<void> {
    await this.#fallBackToConfiguredLease();
    this.#pulse?.cancel();
    this.#modules.downtime.stop();
    this.#modules.networkProbes?.stop();
    this.#modules.ha.stop();
    await this.#base.jobs.stop();
    await this.#modules.runner.detach();
    this.#base.cephPools.stop();
    await Promise.all([this.#base.storage.stop(), this.#modules.history.recorder.stop()]);
    await this.#base.networks.stop();
  }

  /** Whether a guest of an earlier daemon still waits for its lease or its disks. */
  isAdoptingGuests(): boolean {
    return this.#modules.runner.isAdoptingGuests();
  }

  levels(): Levels {
    return this.#base.upgrade.levels;
  }

  levelChanged(): void {
    this.#enforceFloor();
    this.#broadcastMembers();
  }

  /** For benchmarks, which fill the directory with made-up VMs. */
  get catalog(): StorageCatalog {
    return this.#base.storage;
  }

  /** Whether storage traffic to this host takes the HA network. */
  isDetoured(host: HostId): boolean {
    return this.#base.networks.storage.isDetoured(host);
  }

  /** For events that the daemon observes outside the host's modules. */
  addEvent(event: ClusterEvent): void {
    this.#base.events.add(event);
  }

  /** Call this when a host has joined through this one. Changes that arrive by gossip need no call. */
  membersChanged(): void {
    this.#applyMembers();
    this.#broadcastMembers();
  }

  async shareCaKey(hosts: readonly string[]): Promise<CaKeyShare> {
    return withCa(this.#caKeySharing).share(hosts);
  }

  async rotateCertificate(host: string): Promise<RotatedCertificate> {
    return withCa(this.#certificateRotation).rotate(host);
  }

  caRotation(): CaRotation {
    return withCa(this.#caRotation);
  }

  agreeOnReuse(name: HostId): Promise<void> {
    return this.#nameReuse.agree(name);
  }

  #createCaRotation(): CaRotation | undefined {
    const { caRotation, caKey } = this.#base.options;
    if (caRotation === undefined || caKey === undefined) return undefined;
    return new CaRotation(this.#base, caRotation, {
      changed: () => caKey.refresh().then(() => this.#broadcastMembers()),
      presentsOtherCa: (host) => presentsOtherCa(this.#base.ports, host),
      switching: (isForced, work) => caSwitchTask(this.manager, isForced, work),
      afterwards: async () => {
        if (caKey.holders().length === 0)
          throw new HoldfastError('unreachable', 'The host that has started the rotation is away');
        try {
          await this.shareCaKey([]);
        } finally {
          await this.manager.address.renewCertificates();
        }
      },
    });
  }

  /** No daemon restarts within the lease of the `fast` profile, so one that stops asks for the configured lease. */
  async #fallBackToConfiguredLease(): Promise<void> {
    const { options, settings, log } = this.#base;
    const { timings } = options;
    if (this.#upSinceMs === null || timingProfileOf(settings) !== 'fast') return;
    await this.#modules.runner
      .prepareRestart(timings.leaseDurationMs - timings.safetyMarginMs)
      .catch((error: unknown) => log.warn(`cannot extend the leases: ${String(error)}`));
  }

  /** Acts on the current member list, which may no longer include this host. */
  #applyMembers(): void {
    const { options, log, events, networks } = this.#base;
    const self = options.name;
    const list = options.members.list();
    if (!this.#wasRemoved && list.length > 0 && !list.some((member) => member.name === self)) {
      this.#wasRemoved = true;
      const text = `${self} was removed from the cluster: its data is no longer used`;
      log.error(`${text}; its daemon may be stopped`);
      events.emit('host.removed', text);
      if (this.#upSinceMs !== null) this.#leave();
    }
    networks.connect(this.#wasRemoved);
    this.#nameReuse.membersChanged();
    this.#base.settings.membersChanged();
    this.#base.upgrade.checkUnanimity();
  }

  #broadcastMembers(): void {
    for (const gossip of this.#gossip) gossip.broadcast();
  }

  #enforceFloor(): void {
    this.#base.networks.enforceFloor(() => this.#base.upgrade.levels.floor);
  }

  /** Stops all that a removed host still does. Users may have recreated the VMs that were lost with this host, from the
   * same disks if those are on shared storage. */
  #leave(): void {
    this.#modules.runner.leave();
    this.#modules.downtime.stop();
    this.#modules.networkProbes?.stop();
    this.#modules.ha.stop();
    this.#modules.diskServices.leave();
    this.#base.networks.disconnect();
  }
}

/** A host has these parts only if its cluster has a CA. */
function withCa<Part>(part: Part | undefined): Part {
  if (part === undefined) throw new HoldfastError('bad-request', 'The cluster has no CA');
  return part;
}

// Takes the snapshots behind `/metrics`. VMs and objects are counted in time slices, and only the guests of this host are
// measured one by one, so that a scrape neither delays heartbeats nor grows with the size of the cluster.

import type { VmId } from '../../model/ids.ts';
import { joined } from '../../model/primitives/mutex.ts';
import { tally } from '../../model/primitives/totals.ts';
import { isDisarmed } from '../../model/settings/settings.ts';
import { within } from '../../ports/clock.ts';
import { forEachOf, inOneStep, inSlices, type Work } from '../../ports/slices.ts';
import type { RunningVm } from '../../runner/api.ts';
import type { Capacity } from '../cluster/capacity/capacity.ts';
import { reportedReadiness } from '../diagnosis/readiness/readiness.ts';
import { clusterStatus } from '../diagnosis/status.ts';
import { usedFaults } from '../diagnosis/warnings/networks.ts';
import type { Containment } from '../services/containment.ts';
import { binTotals } from '../services/vm/bin-items.ts';
import type { VmInfo } from '../services/vm/info.ts';
import { isOnHaNetwork } from '../services/vm/views.ts';
import type { ManagerContext } from '../shared-context.ts';
import type { GuestMeasurement, ObjectTotals, Observation, Snapshot } from './api.ts';
import { Observations } from './observations.ts';

/** Well below Prometheus's default scrape timeout of 10 s. */
const partTimeoutMs = 3000;

export class HostMonitoring {
  /** For the parts of the metrics that the API adds. */
  readonly containment: Containment;
  readonly #context: ManagerContext;
  readonly #capacity: Capacity;
  readonly #observations: Observations;
  /** Guests whose usage is being read. A read that hangs is not repeated. */
  readonly #reading = new Set<VmId>();
  #directory: 'unknown' | 'catchingUp' | 'current' = 'unknown';

  constructor(context: ManagerContext, capacity: Capacity) {
    this.containment = context.containment;
    this.#capacity = capacity;
    this.#context = context;
    this.#observations = new Observations(context);
  }

  /** Callers at the same time share one snapshot. */
  readonly snapshot = joined(() => this.#takeSnapshot());

  /** Whether this host has a master, a working store and a current directory. Takes no time that grows with the VMs. */
  async isReady(): Promise<boolean> {
    const { self, ha, runner, storage, clock } = this.#context;
    if (this.#directory === 'unknown') {
      this.#directory = 'catchingUp';
      const caughtUp = storage.caughtUp().then(
        () => (this.#directory = 'current'),
        () => (this.#directory = 'unknown'),
      );
      await within(clock, 100, caughtUp);
    }
    return (
      this.#directory === 'current' &&
      (ha.state === 'master' || ha.state === 'connectedToMaster') &&
      !runner.hasLeft &&
      storage.hosts().find(({ host }) => host === self)?.store !== 'failed'
    );
  }

  onObservation(listener: (observation: Observation) => void): () => void {
    return this.#observations.subscribe(listener);
  }

  async #takeSnapshot(): Promise<Snapshot> {
    const { ha, settings, clock, timings, containment } = this.#context;
    const [forecast, guests] = await Promise.all([
      within(clock, partTimeoutMs, containment.awaited('the forecast', this.#capacity.forecast)),
      this.#measureGuests(),
    ]);
    const vms: VmInfo[] = [];
    const objects = await inSlices(clock, this.#visitVms(vms));
    const judged = reportedReadiness(this.#context, vms, { tolerance: forecast?.tolerance });
    const readiness = (await inSlices(clock, judged)) ?? null;
    const bin = containment.attempt('the recycle bin', () => binTotals(this.#context)) ?? null;
    const status = await inSlices(clock, clusterStatus(this.#context, vms));
    const faults = containment.over('the network faults', { vms, hosts: status.hosts }, (some) =>
      inOneStep(() => usedFaults(some.hosts, some.vms)),
    );
    const reached = ha.hosts().filter((host) => isOnHaNetwork(host, timings));
    return {
      status: { ...status, warnings: [...status.warnings, ...(forecast?.warnings ?? [])] },
      networkFaults: (await inSlices(clock, faults)) ?? [],
      isArmed: !isDisarmed(settings, clock.wallTime()),
      featureLevel: this.#context.upgrade.level,
      onHaNetwork: new Set(reached.map(({ host }) => host)),
      toleratedHostFailures: forecast?.tolerance.hostFailures ?? null,
      readiness,
      vmsByPower: tally(vms.map(({ power }) => power)),
      vmsByProtection: tally(
        vms.map(({ protection }) => ('error' in protection ? 'error' : protection.status)),
      ),
      vmsByRedundancy: tally(vms.map(({ redundancy }) => redundancy.state)),
      objects,
      bin,
      guests,
      events: new Map(this.#observations.events),
      jobFailures: this.#context.jobs.failures.totals,
    };
  }

  /** Fills `vms`, and counts their objects. */
  *#visitVms(vms: VmInfo[]): Work<ObjectTotals> {
    const byState = new Map<'compliant' | 'noncompliant' | 'inaccessible', number>();
    const totals = { byState, resyncing: 0, resyncBytesLeft: 0, resyncBytesPerSecond: 0 };
    const { views, storage, containment } = this.#context;
    yield* forEachOf(views.eachInfo(), (vm) => {
      vms.push(vm);
      const objects = containment.attempt('the objects', () => storage.storedObjects(vm.id), vm);
      for (const { accessible, problems, resync } of objects ?? []) {
        const compliance = problems.length === 0 ? 'compliant' : 'noncompliant';
        const state = accessible.accessible ? compliance : 'inaccessible';
        byState.set(state, (byState.get(state) ?? 0) + 1);
        if (resync === null) continue;
        totals.resyncing += 1;
        totals.resyncBytesLeft += resync.bytesLeft;
        totals.resyncBytesPerSecond += resync.bytesPerSecond;
      }
    });
    const damaged = containment.attempt('the unreadable data', () => storage.damagedDisks());
    const unreadableBytes = damaged?.reduce((sum, { bytes }) => sum + bytes, 0) ?? null;
    return { ...totals, unreadableBytes };
  }

  async #measureGuests(): Promise<GuestMeasurement[]> {
    const { runner, containment } = this.#context;
    const all = runner.running().map((guest) => {
      const named = { id: guest.vm, name: guest.name };
      return containment.awaited('the usage', () => this.#measure(guest), named);
    });
    return (await Promise.all(all)).filter((one) => one !== undefined);
  }

  async #measure(guest: RunningVm): Promise<GuestMeasurement> {
    const { runner, clock } = this.#context;
    const { vm, name, cpus, memoryBytes, ready, service } = guest;
    const [usage, direct, guestDisks] = await Promise.all([
      within(clock, partTimeoutMs, this.#readUsage(vm)),
      within(clock, partTimeoutMs, runner.directIo(vm)),
      within(clock, partTimeoutMs, runner.guestIo(vm)),
    ]);
    return {
      vm,
      name,
      cpus,
      memoryBytes,
      isReady: ready,
      service,
      usage,
      disks: [...runner.diskIo(vm), ...(direct ?? [])],
      guestDisks: guestDisks ?? [],
    };
  }

  async #readUsage(vm: VmId): Promise<GuestMeasurement['usage']> {
    if (this.#reading.has(vm)) return null;
    this.#reading.add(vm);
    const usage = await this.#context.runner.usage(vm).catch(() => null); // the guest may just have exited
    this.#reading.delete(vm);
    return usage;
  }
}

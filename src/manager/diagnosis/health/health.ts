// The status as people get it: that of `status.ts`, with the forecast of failures, the outages of dead hosts, and the
// problems.

import { preferredSiteOf } from '../../../model/settings/settings.ts';
import { collect, flatMapOf, inSlices } from '../../../ports/slices.ts';
import type { ClusterReply, HostReply, ProblemReply } from '../../../schema/cluster/cluster.ts';
import type { Readiness } from '../../../schema/cluster/readiness.ts';
import type { VmOutlook } from '../../../storage/api/inventory.ts';
import type { Capacity } from '../../cluster/capacity/capacity.ts';
import type { ClusterHistory } from '../../cluster/history/history.ts';
import type { HostInfo } from '../../replies.ts';
import type { VmInfo } from '../../services/vm/info.ts';
import { staleGuests } from '../../services/vm/stale-guests.ts';
import { isOnline } from '../../services/vm/views.ts';
import type { ManagerContext } from '../../shared-context.ts';
import { type ReadinessOptions, reportedReadiness } from '../readiness/readiness.ts';
import { clusterStatus } from '../status.ts';
import { unabridged } from '../warnings/vms.ts';
import { createOutages, type Outages } from './outages.ts';
import { problemsOf, ungrouped } from './problems.ts';

const maxJudgedVms = 1000;

type Facts = Pick<
  ClusterReply,
  'answeredBy' | 'hosts' | 'waiting' | 'warnings' | 'tolerance' | 'migrations'
>;

export class ClusterHealth {
  readonly #context: ManagerContext;
  readonly #capacity: Capacity;
  readonly #outages: Outages;

  constructor(context: ManagerContext, capacity: Capacity, history: ClusterHistory) {
    this.#context = context;
    this.#capacity = capacity;
    this.#outages = createOutages(context, history);
  }

  async hosts(): Promise<(HostInfo & Pick<HostReply, 'outage'>)[]> {
    await this.#outages.prepare();
    const { views, reportedHosts } = this.#context;
    return this.#withOutages(reportedHosts(), () => [...views.eachInfo()]);
  }

  #withOutages(hosts: readonly HostInfo[], vms: () => readonly VmInfo[]) {
    return (
      this.#context.containment.attempt('the outages', () => this.#outages.addTo(hosts, vms)) ??
      hosts.map((host) => ({ ...host, outage: null }))
    );
  }

  async status(): Promise<ClusterReply> {
    const { containment, runner, clock } = this.#context;
    await this.#outages.prepare();
    // A removed host would forecast failures of a cluster that it no longer sees.
    const looksAhead = !runner.hasLeft;
    const forecast = looksAhead
      ? await containment.awaited('the forecast', this.#capacity.forecast)
      : undefined;
    const { warnings = [] } = forecast ?? {};
    const data = forecast && (await containment.awaited('the forecast', this.#capacity.dataLosses));
    const tolerance = forecast && data?.limited(forecast.tolerance);
    const vms = await this.#vms();
    const readiness = looksAhead && (await this.readinessOf(vms, { tolerance }));
    const status = await inSlices(clock, clusterStatus(this.#context, vms));
    const whole = {
      ...status,
      hosts: this.#withOutages(status.hosts, () => vms),
      ...(tolerance && { tolerance }),
      warnings: [...status.warnings, ...warnings],
      ...(readiness && { readiness }),
    };
    return { ...whole, problems: await this.problemsOf(whole, vms) };
  }

  readinessOf(vms: readonly VmInfo[], options: ReadinessOptions): Promise<Readiness | undefined> {
    return inSlices(this.#context.clock, reportedReadiness(this.#context, vms, options));
  }

  /** While a host is down, with what another failure would do to each. That is too costly for each poll of a large cluster. */
  async #vms(): Promise<VmInfo[]> {
    const { views, survivals, ha, clock } = this.#context;
    const vms = await inSlices(clock, collect(views.eachInfo()));
    const isWanted = vms.length <= maxJudgedVms && !ha.hosts().every(isOnline);
    return isWanted ? survivals.addToAll(vms) : vms;
  }

  async problems(): Promise<readonly ProblemReply[]> {
    return (await this.status()).problems ?? [];
  }

  /** Names only VMs of `vms`, if the status does. */
  async problemsOf(status: Facts, vms: readonly VmInfo[]): Promise<ProblemReply[]> {
    const grouped = () => this.#problemsOf(status, vms);
    const problems = await this.#context.containment.awaited('the causes of the warnings', grouped);
    return problems ?? ungrouped(status.warnings);
  }

  async #problemsOf(status: Facts, vms: readonly VmInfo[]): Promise<ProblemReply[]> {
    const { storage, ha, clock, timings, settings } = this.#context;
    const damaged = new Map<string, string[]>();
    const problems = problemsOf({
      ...status,
      lostLinks: ha.lostLinks(),
      preferredSite: preferredSiteOf(settings),
      warnings: unabridged(status.warnings),
      outlooks: await this.#outlooksOf(vms),
      vms: new Map(vms.map((vm) => [vm.id, vm])),
      waits: new Map(status.waiting.map((wait) => [wait.vm, wait])),
      silentOnHa: new Set(
        ha
          .hosts()
          .flatMap(({ host, silentForMs }) =>
            (silentForMs ?? Infinity) < timings.suspectAfterMs ? [] : host,
          ),
      ),
      displaced: new Set([...staleGuests(ha.hosts())].map(({ vm }) => vm)),
      damagedOn: ({ id }) =>
        damaged.getOrInsertComputed(id, () =>
          storage
            .storedObjects(id)
            .flatMap(({ components, votes }) => [...components, ...votes])
            .flatMap(({ host, state }) =>
              state === 'active' || state === 'reachable' ? [] : host,
            ),
        ),
      wallTimeMs: clock.wallTime(),
      repairDelayMs: timings.repairDelayMs,
    });
    return inSlices(clock, problems);
  }

  async #outlooksOf(vms: readonly VmInfo[]): Promise<Map<string, VmOutlook>> {
    const { storage, clock } = this.#context;
    const degraded = vms.filter(({ redundancy }) => redundancy.state === 'degraded');
    if (degraded.length === 0) return new Map();
    const outlookOf = storage.vmOutlooks();
    const all = flatMapOf(degraded, ({ id }) => {
      const outlook = outlookOf(id);
      return outlook === null ? [] : [[id, outlook] as const];
    });
    return new Map(await inSlices(clock, all));
  }
}

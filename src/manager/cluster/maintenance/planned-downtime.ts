// Assembles maintenance and shutdown on one host. It derives from the settings why the host takes no VMs, has the
// runner enforce that, and steps the parts that have work. See docs/internals/protocols/maintenance.md.

import type { DrainReason } from '../../../model/ha/drain.ts';
import { haService } from '../../../model/ha/protection.ts';
import { typedPeer } from '../../../peer/typed-peer.ts';
import type { Job } from '../../../ports/jobs.ts';
import type { HostContext } from '../../context/host.ts';
import { ClusterShutdown, pollIntervalMs, type ShutdownRequest } from './cluster-shutdown.ts';
import { Drainer } from './drainer.ts';
import { EvacuationEstimator } from './evacuation-estimate.ts';
import { HostShutdown } from './host-shutdown.ts';
import { createMaintenance, type Maintenance } from './maintenance.ts';
import type { MaintenanceMessages } from './messages.ts';
import { type LeaveReason, Origins } from './origins.ts';
import { Restarts } from './restarts.ts';
import { createReturns, type Returns } from './returns.ts';
import { stuckVms } from './stuck-vms.ts';
import { TemporaryProtection } from './temporary-protection.ts';

export class PlannedDowntime {
  readonly maintenance: Maintenance;
  readonly shutdown;
  readonly #context: HostContext;
  readonly #origins: Origins;
  readonly #drainer: Drainer;
  readonly #returns: Returns;
  readonly #protection: TemporaryProtection;
  readonly #host: HostShutdown;
  readonly #cluster: ClusterShutdown;
  readonly #job: Job;
  /** What the last event said of this host's maintenance. */
  #reported: 'off' | 'on' | 'empty' = 'off';

  constructor(context: HostContext) {
    this.#context = context;
    this.#origins = new Origins(context);
    this.#protection = new TemporaryProtection(context);
    const restarts = new Restarts(context, this.#origins, this.#protection);
    this.#drainer = new Drainer(context, this.#origins, restarts);
    this.#returns = createReturns(context, this.#origins, this.#drainer);
    this.#host = new HostShutdown(context, this.#drainer, this.#protection);
    this.#cluster = new ClusterShutdown(context, this.#protection);
    const run = () => (this.#host.phase === 'waiting' ? this.#checkAndStep() : this.#step());
    this.#job = context.jobs.add('maintenance', { intervalMs: pollIntervalMs, run });
    this.maintenance = createMaintenance(context, this.#origins);
    this.shutdown = {
      /** Empties this host, as at a shutdown of its operating system, and resolves when it may be powered off. It takes no
       * VMs until its daemon starts again. A second call joins the first. */
      host: (request: ShutdownRequest = {}) => {
        const done = this.#host.begin(request);
        this.#changed();
        return done;
      },
      hostStatus: () => this.#host.status(),
      cancelHost: () => {
        this.#host.cancel(`The shutdown of ${context.self} was cancelled`);
        this.#changed();
        return this.#host.status();
      },
      /** Stops all guests, and resolves when they have stopped or the time is up. They start when the cluster is back. */
      cluster: (request: ShutdownRequest = {}) => this.#cluster.begin(request),
      clusterStatus: () => this.#cluster.status(),
      /** Ends a cluster shutdown: the guests that it has stopped start again. */
      cancelCluster: () => this.#cluster.cancel(),
    };
    this.#listen();
  }

  /** Call it after the guests of an earlier daemon are adopted, and before any host can ask for a start here. */
  start(): void {
    this.#cluster.daemonStarted();
    this.#context.runner.setDrain(this.#drain());
    this.#job.start('now');
  }

  stop(): void {
    this.#job.stop();
    this.#host.cancel(`The daemon of ${this.#context.self} is stopping`);
  }

  #listen(): void {
    const { self, storage, runner, settings, jobs } = this.#context;
    let since = settings.get('maintenance', self)?.since;
    settings.onChange(() => {
      const before = since;
      since = settings.get('maintenance', self)?.since;
      if (since !== before) this.#drainer.retry();
      this.#changed();
    });
    runner.onChange(() => {
      if (runner.drain() !== null) this.#job.wake();
    });
    runner.onPoweredOn((vm) => {
      if (this.#protection.has(vm)) this.#job.wake();
    });
    runner.onPoweredOff((vm) => this.#origins.clear(vm));
    runner.migrations.onChange(
      jobs.listener('migration-listener', ({ vm, phase, reason }) => {
        if (phase !== 'completed') return;
        this.#host.migrated(vm);
        if (reason === 'user') this.#origins.clear(vm);
      }),
    );
    storage.watchMetadata(haService, (vms) => {
      const isOrigin = [...this.#origins.read(vms).values()].some(({ host }) => host === self);
      if (isOrigin) this.#job.wake();
    });
    const peer = typedPeer<MaintenanceMessages>(this.#context.peer);
    const estimator = new EvacuationEstimator(this.#context);
    peer.serve('maintenance.report', async () => {
      const stuck = await stuckVms(this.#context, this.#origins, [this.#context.self]);
      const estimate = await estimator.estimate(stuck);
      return {
        isInMaintenance: this.#isInMaintenance(),
        vms: this.#drainer.remaining(),
        stuck,
        returning: this.#drain() === null ? this.#returns.remaining() : [],
        ...(estimate && { estimate }),
      };
    });
  }

  #changed(): void {
    this.#context.runner.setDrain(this.#drain());
    this.#job.wake();
  }

  #isInMaintenance(): boolean {
    return this.#context.settings.get('maintenance', this.#context.self) !== null;
  }

  #drain(): DrainReason | null {
    if (this.#host.phase !== 'none') return 'shutdown';
    return this.#cluster.drain() ?? (this.#isInMaintenance() ? 'maintenance' : null);
  }

  /** Null while nothing is to be migrated. During a cluster shutdown no host would take a VM. */
  #leaveReason(): LeaveReason | null {
    const { phase } = this.#host;
    if (this.#cluster.drain() !== null || (phase !== 'none' && phase !== 'migrating')) return null;
    if (phase === 'migrating') return 'shutdown';
    return this.#isInMaintenance() ? 'maintenance' : null;
  }

  async #checkAndStep(): Promise<'idle' | undefined> {
    const job = this.#job;
    await job.contain('', () => job.inSlices(this.#host.checkStorage()));
    return job.isStopped ? undefined : this.#step();
  }

  #step(): 'idle' | undefined {
    this.#reportMaintenance();
    const takesVms = this.#drain() === null;
    if (!takesVms) this.#returns.suspend();
    const isWorkLeft = [
      () => this.#cluster.advance(),
      () => this.#host.advance(),
      () => this.#drainer.advance(this.#leaveReason()),
      () => takesVms && this.#returns.advance(),
    ].map((advance) => this.#job.contain('', advance) ?? true);
    return isWorkLeft.includes(true) ? undefined : 'idle';
  }

  #reportMaintenance(): void {
    const { self, emit } = this.#context;
    const isOn = this.#isInMaintenance();
    if (isOn === (this.#reported === 'off')) {
      this.#reported = isOn ? 'on' : 'off';
      if (isOn) emit('host.maintenanceStarted', `${self} is in maintenance`);
      else emit('host.maintenanceEnded', `The maintenance of ${self} has ended`);
    }
    if (this.#reported !== 'on' || this.#drainer.remaining().length > 0) return;
    this.#reported = 'empty';
    emit('host.drained', `${self} is in maintenance and runs no VMs`);
  }
}

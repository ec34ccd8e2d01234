// The steps of one host's turn in an update. Each is a check that is repeated until it names the next step, and is
// safe to repeat in a new daemon. It throws if the step has failed.

import {
  allowsRestarts,
  type UpdateOrder,
  type UpdateProgress,
  type UpdateStep,
  updateLimits,
} from '../../model/ha/update.ts';
import type { VmId } from '../../model/ids.ts';
import { asksForDevices } from '../../model/passthrough/counts.ts';
import { formatDuration } from '../../model/quantities.ts';
import type { HostSoftware } from '../../ports/host-software.ts';
import type { HostContext } from '../context/host.ts';
import { Origins } from '../maintenance/origins.ts';
import type { PlannedDowntime } from '../maintenance/planned-downtime.ts';
import { fault, type Obstacle, progress, recoveryObstacle, stopObstacle } from './health.ts';

export type Outcome = UpdateStep | Obstacle;

/** It has memory for one step only: make a new one for the next. */
export class StepRun {
  readonly #context: HostContext;
  readonly #downtime: PlannedDowntime;
  readonly #software: HostSoftware;
  readonly #beganMs: number;
  readonly #beganAt: number;
  #hasActed = false;
  #blockedSinceMs: number | null = null;

  constructor(context: HostContext, downtime: PlannedDowntime, software: HostSoftware) {
    this.#context = context;
    this.#downtime = downtime;
    this.#software = software;
    this.#beganMs = context.clock.now();
    this.#beganAt = context.clock.wallTime();
  }

  async advance(order: UpdateOrder, own: UpdateProgress): Promise<Outcome> {
    await this.#context.storage.caughtUp();
    switch (own.step) {
      case 'waiting':
        return stopObstacle(this.#context, order) ?? 'emptying';
      case 'emptying':
        return this.#empty(order);
      case 'installing':
        return this.#install(order, own);
      case 'rebooting':
        return this.#reboot(order);
      case 'recovering':
        return recoveryObstacle(this.#context, order) ?? 'returning';
      case 'returning':
        return this.#return(own);
      case 'pending':
      case 'done':
        return own.step;
    }
  }

  /** Takes back what would keep the host from working on without its reboot. */
  abort(step: UpdateStep): void {
    if (step === 'rebooting') this.#downtime.shutdown.cancelHost();
  }

  async #empty(order: UpdateOrder): Promise<Outcome> {
    // The check follows the setting, as that of `maintenance on` does, and knows `allowDowntime`.
    const request = { on: true, force: true, ...(allowsRestarts(order) && { allowRestart: true }) };
    if (!this.#hasActed) await this.#downtime.maintenance.set(this.#context.self, request);
    this.#hasActed = true;
    return (await this.#obstacle(order)) ?? 'installing';
  }

  /** A fault comes first, because the guests may wait for it to end. */
  async #obstacle(order: UpdateOrder): Promise<Obstacle | null> {
    const guests = await this.#guestObstacle(order);
    const stop = stopObstacle(this.#context, order);
    return stop?.isProgress === false ? stop : (guests ?? stop);
  }

  /** Null when no guest is left, or only such as may be shut down. */
  async #guestObstacle({ allowDowntime }: UpdateOrder): Promise<Obstacle | null> {
    const { self, clock } = this.#context;
    const { on, confirmed, vms } = await this.#downtime.maintenance.status(self);
    if (!on) throw new Error('its maintenance was ended');
    if (!confirmed) return fault('it does not report its guests');
    if (vms.length === 0) return null;
    const isBlocked = vms.every(({ state }) => state === 'blocked');
    this.#blockedSinceMs = isBlocked ? (this.#blockedSinceMs ?? clock.now()) : null;
    if (clock.now() - (this.#blockedSinceMs ?? Infinity) < updateLimits.blockedMs) {
      const [first] = vms;
      const why = first?.problem == null ? '' : `, ${first.name}: ${first.problem}`;
      return progress(`${vms.length} left${why}`);
    }
    if (allowDowntime) return null;
    const texts = vms.slice(0, 3).map(({ name, problem }) => `VM ${name} cannot leave: ${problem}`);
    throw new Error(texts.join('; '));
  }

  async #install(order: UpdateOrder, own: UpdateProgress): Promise<Outcome> {
    const state = await this.#software.runScript(`${own.update}.${own.attempt}.${own.since}`);
    if (state === 'lost') throw new Error('the script was killed');
    if (state === 'running') {
      if (this.#context.clock.now() - this.#beganMs < updateLimits.scriptMs) return progress('');
      throw new Error(`the script still runs after ${formatDuration(updateLimits.scriptMs)}`);
    }
    if (state.status !== 0) throw new Error(`the script has exited with status ${state.status}`);
    const reboots =
      order.reboot === 'always' ||
      (order.reboot === 'auto' && (await this.#software.rebootReason()) !== null);
    return reboots ? 'rebooting' : 'recovering';
  }

  /** The step ends in the next boot. */
  async #reboot(order: UpdateOrder): Promise<Outcome> {
    const { shutdown } = this.#downtime;
    if (this.#hasActed) return fault('the operating system has not rebooted');
    if (!(await this.#software.means()).canReboot)
      throw new Error('only the systemd service can reboot its host; reboot it yourself');
    const obstacle = await this.#obstacle(order);
    if (obstacle !== null) return obstacle;
    // The shutdown takes time, so the checks are made once more after it.
    if (shutdown.hostStatus().phase === 'done') {
      await this.#software.reboot();
      this.#hasActed = true;
    } else await shutdown.host();
    return progress('');
  }

  async #return({ ownsMaintenance }: UpdateProgress): Promise<Outcome> {
    const { self, ha, settings, events } = this.#context;
    if (ownsMaintenance && !this.#hasActed)
      await this.#downtime.maintenance.set(self, { on: false });
    this.#hasActed = true;
    if (settings.get('maintenance', self) !== null) return 'done';
    // If the new software cannot run the VMs, no further host must get it.
    const stranded = events
      .all()
      .findLast(({ type, at }) => type === 'vm.cannotReturn' && at >= this.#beganAt);
    if (stranded !== undefined) throw new Error(stranded.text);
    const origins = new Map(new Origins(this.#context).boundFor(self));
    const away = ha
      .hosts()
      .flatMap(({ host, running }) => (host === self ? [] : running))
      .filter(({ vm }) => origins.get(vm)?.reason === 'maintenance');
    const [first] = away;
    if (ha.migrations.active().some(({ to }) => to === self))
      return progress(`${away.length} left`);
    if (first === undefined) return this.#unstarted([...origins.keys()]) ?? 'done';
    return fault(ha.migrations.refusal(first.vm, self) ?? `VM ${first.name} has not returned`);
  }

  /** A VM that was shut down because of its PCI or USB devices must run again before the next host's turn. */
  #unstarted(vms: readonly VmId[]): Obstacle | null {
    const { ha, storage } = this.#context;
    const rows = ha.hosts().flatMap(({ running }) => running);
    const view = vms
      .filter((vm) => !rows.some((it) => it.vm === vm && it.state === 'running'))
      .flatMap((vm) => storage.vm(vm) ?? [])
      .find(
        ({ vm, spec }) => asksForDevices(spec) && ha.protectionStatus(vm).status === 'protected',
      );
    return view === undefined ? null : fault(`VM ${view.name} has not started again`);
  }
}

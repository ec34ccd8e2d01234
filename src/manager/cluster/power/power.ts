// `vm start` and `vm stop` on the host that the user has asked. A start is placed and forwarded to its host. A stop
// follows the VM through failovers until its power-off is recorded. power-server.ts is the receiving end.

import type { Ha } from '../../../ha/api.ts';
import { haLimits } from '../../../ha/limits.ts';
import { unknownOutcomes } from '../../../ha/messages.ts';
import { noDeviceText, withDevicesText } from '../../../ha/placement/no-host.ts';
import { isSuited, placeable, type Target } from '../../../ha/placement/placement.ts';
import {
  aboutVm,
  asHoldfastError,
  HoldfastError,
  isError,
  namingHost,
  reworded,
} from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import { affinityText } from '../../../model/ha/affinity.ts';
import { drainText } from '../../../model/ha/drain.ts';
import { footprintText, hypervisorOf, sizingOf } from '../../../model/ha/footprint.ts';
import { ruleSubjects } from '../../../model/ha/rule-subjects.ts';
import type { Epoch, HostId, VmId } from '../../../model/ids.ts';
import { pinningMs } from '../../../model/passthrough/pinning.ts';
import { nextStartSpec, savedMemoryOf } from '../../../model/snapshots/saved-memory.ts';
import { assertNoStandby } from '../../../model/standby/standby.ts';
import { imageProblem, isNotProbed, noAccessText } from '../../../model/storage-problem.ts';
import { silentDaemonText } from '../../../model/text/silent-daemon-text.ts';
import { unmetRequirement, unmetText } from '../../../model/vm/capabilities.ts';
import { assertImported } from '../../../model/vm/import-mark.ts';
import { shutdownGraceOf } from '../../../model/vm/shutdown-grace.ts';
import { unfinishedRestoreOf } from '../../../model/vm/snapshot.ts';
import { assertNoTemplate } from '../../../model/vm/template.ts';
import { imagesOf, requirementsOf } from '../../../model/vm/vm.ts';
import { type TypedPeer, typedPeer } from '../../../peer/typed-peer.ts';
import { pause } from '../../../ports/clock.ts';
import type { LockStatus, VmView } from '../../../storage/api/storage.ts';
import type { ManagerMessages } from '../../messages.ts';
import type { VmContext } from '../../services/vm/context.ts';
import { assertAccessible } from '../../services/vm/in-use.ts';
import { type VmInfo, warned } from '../../services/vm/info.ts';
import { isOnline } from '../../services/vm/views.ts';
import { assertAwakeSince } from '../../stalls.ts';
import type { AdmissionControl, AdmittedStart, Placement } from '../capacity/admission.ts';
import { poolLackOf } from '../pools/supply.ts';
import { faultyTargetText } from './faulty-target.ts';
import { StartPlacement } from './start-placement.ts';

const responseTimeoutMs = haLimits.longestStartMs;
/** A resume is given the time to load its memory at this speed. */
const slowestLoadBytesPerMs = 10_000;
const firstProbeWaitMs = 4000;
/** An operation that has waited on a third host may take the lock before the start does. */
const maxLockAttempts = 5;

export class VmPower {
  readonly #context: VmContext;
  readonly #admission: AdmissionControl;
  readonly #peer: TypedPeer<ManagerMessages>;

  constructor(context: VmContext, admission: AdmissionControl) {
    this.#admission = admission;
    this.#context = context;
    this.#peer = typedPeer<ManagerMessages>(context.peer);
  }

  async start(nameOrId: string, on?: HostId, force = false): Promise<VmInfo> {
    const { ha, views, inUse } = this.#context;
    const view = views.find(nameOrId);
    assertNoTemplate(view.spec);
    assertNoStandby(view.spec);
    assertImported(view);
    const at = views.running(view);
    if (at !== null && !(await inUse.isOffUnrecorded(view, at))) {
      const already = at.guest.state === 'running' ? 'already ' : '';
      const text = `VM ${view.name} is ${already}${at.guest.state} on ${at.host}`;
      throw new HoldfastError('already-running', text);
    }
    assertAccessible(view);
    if (on !== undefined && !ha.hosts().some((host) => host.host === on)) {
      throw new HoldfastError('bad-request', `on: there is no host ${on}`, {
        hint: advise`Run ${action('GET /v1/hosts')} to see the hosts.`,
      });
    }
    assertHasPools(view, this.#context);
    await this.#awaitFirstProbes(view);
    if (on !== undefined) {
      const admitted = this.#admission.isOn ? await this.#admit(view, on) : null;
      return this.#startOn(view.vm, on, admitted, force);
    }
    const placement = new StartPlacement(this.#context, view);
    let info: VmInfo | undefined;
    try {
      info = await this.#startAnywhere(view, placement, force);
      return info;
    } finally {
      placement.end(info !== undefined);
    }
  }

  async #startAnywhere(view: VmView, placement: StartPlacement, force: boolean): Promise<VmInfo> {
    const { ha, clock } = this.#context;
    for (;;) {
      const beganAtMs = clock.now();
      const best = await placement.next();
      if (best === null) throw placement.problem() ?? withDrains(noHost(view, this.#context), ha);
      const admitted = this.#admission.isOn ? await this.#admit(view, best, placement.place) : null;
      const target = admitted?.host ?? best;
      try {
        const info = await this.#startOn(view.vm, target, admitted, force);
        const problem = placement.problem();
        if (problem === null || problem.code === 'rule-violation') return info;
        const detour = `An attempt on another host failed: ${problem.message}`;
        return warned(info, detour, problem.subjects);
      } catch (error) {
        const failure = asHoldfastError(error);
        const waitMs = placement.ownWatchLeftMs(failure, beganAtMs);
        if (waitMs === 0) placement.failedOn(target, failure);
        else {
          ha.unplace(view.vm);
          await pause(clock, waitMs);
        }
        assertAwakeSince(this.#context, beganAtMs);
      }
    }
  }

  /** A storage that was added a moment ago, or a host that has just started, has no result to report yet. */
  async #awaitFirstProbes({ spec }: VmView): Promise<void> {
    const { ha, clock } = this.#context;
    const images = imagesOf(spec.disks);
    const isPending = ({ offer }: Target): boolean => {
      const found = imageProblem(images, offer?.storages);
      return found !== null && isNotProbed(found.problem);
    };
    const deadlineMs = clock.now() + firstProbeWaitMs;
    while (images !== undefined && ha.targets().some(isPending) && clock.now() < deadlineMs) {
      await pause(clock, 100);
    }
  }

  async #startOn(
    vm: VmId,
    target: HostId,
    admitted: AdmittedStart | null,
    force: boolean,
  ): Promise<VmInfo> {
    const epoch = await this.#askToStart(vm, target, force).catch((error: unknown) => {
      const { code } = asHoldfastError(error);
      admitted?.end(unknownOutcomes.includes(code));
      throw code === 'lock-held' ? error : namingHost(error, target);
    });
    admitted?.end(true);
    const info = this.#started(vm, target, epoch);
    const warnings = [admitted?.warning, faultyTargetText(this.#context.ha, info.spec, target)];
    return warnings.reduce((sum, text) => (text == null ? sum : warned(sum, text)), info);
  }

  async #askToStart(vm: VmId, target: HostId, force: boolean): Promise<Epoch> {
    const { views, inUse, storage, clock, timings } = this.#context;
    const askedAtMs = clock.now();
    let lock: Pick<LockStatus, 'holder' | 'epoch' | 'use'> = views.find(vm).lock;
    for (let attempt = 1; ; attempt += 1) {
      let hasAsked = false;
      try {
        if (lock.holder !== null && lock.use === 'serve') await this.#makeWay(vm, lock.holder);
        await inUse.assertNotExported(views.find(vm));
        hasAsked = true;
        return await this.#sendStart(vm, target, force);
      } catch (error) {
        if (!isError(error, 'lock-held')) throw error;
        // The copy of a live restore gives way, or its lease ends, even if its host has missed the request.
        const waits =
          hasAsked &&
          unfinishedRestoreOf(storage.vm(vm)?.spec) !== null &&
          clock.now() - askedAtMs < 2 * timings.leaseDurationMs;
        if (waits) await pause(clock, timings.heartbeatIntervalMs);
        const { epoch } = lock;
        // This host may not have heard of the holder yet.
        lock = await storage.lockStatus(vm).catch(() => views.find(vm).lock);
        const isOvertaken = lock.use === 'serve' && lock.epoch !== epoch;
        const isForGuest = lock.holder !== null && lock.use === undefined;
        if (isForGuest || !(waits || (isOvertaken && attempt < maxLockAttempts))) throw error;
        assertAwakeSince(this.#context, askedAtMs);
      }
    }
  }

  #sendStart(vm: VmId, target: HostId, force: boolean): Promise<Epoch> {
    const { storage } = this.#context;
    const request = { vm, knowledge: storage.exportEntries(vm), ...(force && { force }) };
    const spec = storage.vm(vm)?.spec;
    const saved = savedMemoryOf(spec ?? {});
    const timeoutMs =
      responseTimeoutMs +
      pinningMs(spec ?? {}, spec?.memoryBytes ?? 0) +
      Math.ceil((saved?.sizeBytes ?? 0) / slowestLoadBytesPerMs);
    return this.#peer.ask(target, 'manager.start', request, timeoutMs);
  }

  /** If the holder is down, the lock alone decides. */
  async #makeWay(vm: VmId, holder: HostId): Promise<void> {
    const { ha, storage } = this.#context;
    if (!ha.hosts().some((one) => one.host === holder && isOnline(one))) return;
    try {
      const { knowledge } = await this.#peer.ask(
        holder,
        'manager.makeWay',
        { vm },
        responseTimeoutMs,
      );
      storage.importEntries(knowledge);
    } catch (error) {
      if (isError(error, 'conflict')) throw new HoldfastError('lock-held', error, { hint: error });
    }
  }

  async #admit(view: VmView, host: HostId, place?: Placement): Promise<AdmittedStart> {
    const { ha, clock } = this.#context;
    const askedAtMs = clock.now();
    let admitted: AdmittedStart | undefined;
    try {
      admitted = await this.#admission.admit(view, host, place);
      assertAwakeSince(this.#context, askedAtMs);
      return admitted;
    } catch (error) {
      admitted?.end(false);
      ha.unplace(view.vm);
      throw error;
    }
  }

  /** Returns a VM whose guest `host` has just launched. That host's VM list may still say `starting`, or lack the VM. */
  #started(vm: VmId, host: HostId, epoch: Epoch): VmInfo {
    const { views } = this.#context;
    const { suspended: _, ...info } = views.again(vm);
    const guest = views.running(views.find(vm))?.guest;
    const isReported = guest !== undefined && guest.epoch >= epoch && guest.state !== 'starting';
    if (isReported || info.epoch > epoch) return info;
    const isPending = info.spec.protected && info.protection.status !== 'protected';
    const pending = { status: 'pending', reason: 'the HA master has not recorded it yet' } as const;
    const protection = isPending ? pending : info.protection;
    return { ...info, power: 'running', host, epoch, protection };
  }

  async stop(nameOrId: string, force: boolean): Promise<VmInfo> {
    const { storage, ha, runner, views, clock, timings } = this.#context;
    const { vm } = views.find(nameOrId);
    this.#admission.forget(vm);
    let deadlineMs = Number.POSITIVE_INFINITY; // set at the first failure: a guest may take long before that
    let isCaughtUp = false;
    let mayBeStopped = false; // a host was asked to stop the VM, and the outcome is unknown
    const askedAtMs = clock.now();
    for (;;) {
      assertAwakeSince(this.#context, askedAtMs); // the VM may have been stopped and started again since
      const view = views.find(vm);
      const at = views.running(view);
      // HA may be trying to start the VM. Any host can record that it is to stay off.
      const isProtected = ha.protectionStatus(vm).status === 'protected';
      const host = at?.host ?? (runner.isHere(vm) || isProtected ? this.#peer.self : null);
      if (host === null && !isCaughtUp) {
        // This host may have been down or partitioned until just now, and not know that the VM was powered on.
        await storage.caughtUp();
        isCaughtUp = true;
        continue;
      }
      const isOff = view.accessible.accessible && views.powerWhenNotRunning(view) === 'off';
      if (host === null && mayBeStopped && isOff) return views.info(view);
      if (host === null) throw this.#awaitsDaemon(view) ?? this.#notRunning(view);
      try {
        const timeoutMs = responseTimeoutMs + shutdownGraceOf(view.spec, timings);
        const request = { vm, force, tellKill: true } as const;
        const reported = await this.#peer.ask(host, 'manager.stop', request, timeoutMs);
        // The response is more recent than that host's last VM list.
        const isRecorded = reported === 'stopping' && (await this.#recordElsewhere(vm, host));
        const power = isRecorded || reported === 'killed' ? 'off' : reported;
        if (!this.#isStartedElsewhere(vm, host)) {
          const info = { ...views.again(vm), power };
          const text = `VM ${info.name} did not shut down in time, and was killed`;
          return reported === 'killed' ? warned(info, text, []) : info;
        }
        mayBeStopped = true;
      } catch (error) {
        if (mayBeStopped && isError(error, 'not-running')) return views.info(view);
        // The failure of a host is soon detected, and then its lock is free. A lock that is held for longer belongs to a
        // host that is alive.
        const hasMigrated = isError(error, 'lock-held') && this.#isStartedElsewhere(vm, host);
        if (!isError(error, at === null ? 'lock-held' : 'unreachable') && !hasMigrated) throw error;
        deadlineMs = Math.min(deadlineMs, clock.now() + 2 * timings.leaseDurationMs);
        if (clock.now() > deadlineMs)
          throw this.#awaitsDaemon(view) ?? (at === null ? holderUnreachable(view) : error);
        mayBeStopped ||= at !== null;
      }
      await pause(clock, timings.heartbeatIntervalMs);
    }
  }

  /** Whether HA was starting the VM on another host when `at` stopped it. Then it must be stopped there, too. */
  #isStartedElsewhere(vm: VmId, at: HostId): boolean {
    const { storage, views } = this.#context;
    const view = storage.vm(vm);
    const { holder = null, use } = view?.lock ?? {};
    if (holder !== null && holder !== at && use !== 'repair') return true;
    const place = view === null ? null : views.running(view);
    return place !== null && place.host !== at && place.guest.state !== 'stopping';
  }

  /** Has another host record a power-off that `at` cannot record, because `at` may be shut down next. That succeeds
   * once the lease of `at` has expired. Returns whether the power-off is recorded. */
  async #recordElsewhere(vm: VmId, at: HostId): Promise<boolean> {
    const { ha, clock, timings } = this.#context;
    const askedAtMs = clock.now();
    const deadlineMs = askedAtMs + 2 * timings.leaseDurationMs;
    let isHeld = true;
    while (isHeld && !this.#isStartedElsewhere(vm, at) && clock.now() <= deadlineMs) {
      isHeld = false;
      for (const { host } of ha.hosts().filter((one) => one.host !== at && isOnline(one))) {
        assertAwakeSince(this.#context, askedAtMs);
        try {
          await this.#peer.ask(host, 'manager.stop', { vm, force: true }, responseTimeoutMs);
          return true;
        } catch (error) {
          if (isError(error, 'not-running')) return true; // it is recorded already, or the VM is not protected
          isHeld ||= isError(error, 'lock-held');
        }
      }
      await pause(clock, timings.heartbeatIntervalMs);
    }
    return false;
  }

  #notRunning(view: VmView): HoldfastError {
    const { holder } = view.lock;
    // The record alone tells whether it is off, whatever has become of its disks.
    const record = this.#context.storage.accessibility([view.vm], 'namespace').get(view.vm);
    if (view.spec.protected && record?.accessible === false) {
      const text = `VM ${view.name} cannot be marked as powered off now, so HA may restart it`;
      return new HoldfastError('inaccessible', `${text}: ${record.text}`);
    }
    if (this.#context.views.powerWhenNotRunning(view) === 'off') {
      return new HoldfastError('not-running', `VM ${view.name} is not running`);
    }
    const text =
      holder === null
        ? 'may be running on an unreachable host'
        : `last ran on ${holder}, which is unreachable`;
    return new HoldfastError('unreachable', `VM ${view.name} ${text}`);
  }

  #awaitsDaemon({ name, lock: { holder } }: VmView): HoldfastError | null {
    if (holder === null || !this.#context.storage.graces().has(holder)) return null;
    const text = `VM ${name} waits for the daemon of ${holder}, which has stopped answering`;
    const hint = `Try again when the daemon is back or the grace has ended. ${silentDaemonText.noWait}`;
    return new HoldfastError('unreachable', text, { hint });
  }
}

function holderUnreachable({ name, lock }: VmView): HoldfastError {
  const text = `VM ${name} is locked by ${lock.holder}, which is unreachable from this host`;
  const hint = `Run the command on ${lock.holder}, or on a host that reaches it.`;
  return new HoldfastError('unreachable', text, { hint });
}

/** Adds the hosts that take no VMs to the explanation. */
function withDrains(error: HoldfastError, ha: Ha): HoldfastError {
  const hosts = ha.hosts();
  if (hosts.some(({ drain }) => drain === 'clusterShutdown' || drain === 'clusterStart')) {
    const hint = advise`End it with ${action('DELETE /v1/cluster/shutdown')}.`;
    return new HoldfastError('no-capacity', 'No VM starts during a cluster shutdown', { hint });
  }
  const drains = hosts.flatMap(({ host, drain }) => (drain ? `${host} ${drainText(drain)}` : []));
  if (drains.length === 0) return error;
  return reworded(error, (why) => `${why} (${drains.join(', ')})`);
}

/** Explains why placement has found no host for the VM. */
/** Hosts count a pool's devices by its name, so placement would not notice a pool that is on the other bus now. */
function assertHasPools({ name, spec }: VmView, { settings }: VmContext): void {
  const lack = settings.isDamaged() ? null : poolLackOf(spec, settings);
  if (lack === null || lack.exists) return;
  const hint = advise`${action('GET /v1/vms/:vm/why', { vm: name })} says what you can do.`;
  throw new HoldfastError('no-capacity', aboutVm(name, lack.text), { hint });
}

function noHost(view: VmView, { ha, storage, hostSites }: VmContext): HoldfastError {
  const { vm, name, needs } = view;
  const spec = nextStartSpec(view);
  const obstacle = ha.ruleObstacle(vm);
  if (obstacle !== null) {
    const subjects = ruleSubjects(storage)({ vm, spec });
    return new HoldfastError('rule-violation', aboutVm(name, obstacle), { subjects });
  }
  const online = ha
    .hosts()
    .filter((host) => isOnline(host) && host.memoryBytes > 0 && host.drain === undefined);
  const requires = requirementsOf(spec, needs);
  const noAccess = noAccessText(requires?.images, online);
  if (noAccess !== null) return new HoldfastError('storage-unavailable', aboutVm(name, noAccess));
  const unmet = unmetText(requires, online);
  if (unmet !== null && online.every(({ offer }) => unmetRequirement(requires, offer) !== null)) {
    const hint = '`holdfast host show NAME` lists what a host offers.';
    return new HoldfastError('no-capacity', aboutVm(name, unmet), { hint });
  }
  const but = unmet === null ? '' : `${unmet}, and otherwise `;
  const { affinity } = placeable(spec, hostSites());
  const cpus = spec.cpus > 1 ? ` and ${spec.cpus} CPUs` : '';
  const fits = `that reaches its objects has ${footprintText(spec, hypervisorOf(online), 'of free')}${cpus}${withDevicesText(spec)}`;
  const need = { ...sizingOf(spec), requires, ...(affinity && { affinity }) };
  const noDevice = noDeviceText(
    need,
    ha.targets().filter((it) => isSuited(need, it)),
  );
  if (noDevice !== null) {
    const hint = advise`${action('GET /v1/vms/:vm/why', { vm: name })} says who has the devices, and what you can do.`;
    const within = affinity?.required === true ? 'within its affinity, ' : but;
    return new HoldfastError('no-capacity', aboutVm(name, within + noDevice), { hint });
  }
  if (affinity?.required !== true) {
    const hint = advise`${action('GET /v1/vms/:vm/why', { vm: name })} says what you can do.`;
    return new HoldfastError('no-capacity', aboutVm(name, `${but}no host ${fits}`), { hint });
  }
  const only = `its affinity allows only ${affinityText(affinity)}`;
  const hint = `To start it elsewhere, change its affinity: \`holdfast vm set ${name} --affinity HOST\`.`;
  if (!online.some(({ host }) => affinity.hosts.includes(host))) {
    const which = `which ${affinity.hosts.length === 1 ? 'is' : 'are'} down or unavailable`;
    return new HoldfastError('no-capacity', aboutVm(name, `${only}, ${which}`), { hint });
  }
  return new HoldfastError('no-capacity', aboutVm(name, `${but}${only}, and none ${fits}`), {
    hint,
  });
}

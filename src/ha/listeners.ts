// The events that reach HA from other hosts, the runner and the store. They only mark what is due, for the next turn.

import { pick } from 'es-toolkit/object';
import { HoldfastError } from '../model/errors.ts';
import { haService } from '../model/ha/protection.ts';
import type { HostId, VmId } from '../model/ids.ts';
import { type TypedReply } from '../peer/typed-peer.ts';
import { serveMasterRequests } from './agent/agent.ts';
import type { Heartbeat, ProtectReport, VmList } from './messages.ts';
import type { HaParts } from './parts.ts';

export function listen(ha: HaParts): void {
  listenToHosts(ha);
  listenToRunner(ha);
  listenToStorage(ha);
}

function listenToHosts(ha: HaParts): void {
  const { storage, runner } = ha.options;
  const peer = ha.peer;
  peer.on('ha.heartbeat', (from, beat) => onHeartbeat(ha, from, beat));
  peer.on('ha.vms', (from, list) => onVmList(ha, from, list));
  peer.on('ha.wantVms', (from) => {
    if (ha.turns.isRunning) ha.heartbeats.sendList([from], ha.clock.now());
  });
  peer.on('ha.waiting', (from, list) => ha.waitList.receive(from, list, ha.clock.now()));
  peer.on('ha.protect', (from, report, _payload, reply) =>
    onProtectReport(ha, from, report, reply),
  );
  peer.on('ha.unprotect', (_from, report) => ha.master?.protector.forget(report));
  peer.on('ha.news', (from) => {
    ha.master?.vmAccess.onReportChanged(from);
    ha.turns.schedule();
  });
  serveMasterRequests({
    ...pick(ha, ['peer', 'own', 'reachability', 'clock', 'log']),
    storage,
    ruleRefusal: (vm) => ha.targets.refusalHere(vm, true, ha.clock.now()),
    runner,
    master: () => (ha.isListening(ha.clock.now()) ? ha.election.master() : null),
  });
  peer.onSession((host, isUp, end) => {
    if (end === 'closed') ha.membership.closed(host);
    if (!isUp || !ha.turns.isRunning) return;
    ha.heartbeats.sendList([host], ha.clock.now());
    ha.beat([host], ha.clock.now());
  });
}

function listenToRunner(ha: HaParts): void {
  const { runner } = ha.options;
  runner.onChange(() => {
    if (ha.turns.isRunning) ha.runningChanged();
  });
  runner.onPoweredOn((vm, epoch) => {
    ha.protection.agent.poweredOn(vm, epoch);
    ha.protection.runningChanged();
    ha.turns.schedule();
  });
  runner.checkIncoming?.((vm) => ha.targets.refusalHere(vm, true, ha.clock.now()));
  runner.onPoweredOff((vm, epoch) => ha.protection.agent.poweredOff(vm, epoch));
}

function listenToStorage(ha: HaParts): void {
  const { storage } = ha.options;
  storage.onLease({
    lapsed: (vm) => ha.handovers.evacuation.lapsed(vm, ha.clock.now()),
    // `lost` is also called for VMs that were removed, wherever they ran. A later master has no use for those.
    lost: (vm) => {
      if (storage.vm(vm) !== null) return;
      ha.membership.vms.forgetVm(vm);
      ha.migrations.forgetVm(vm);
      ha.targets.rulesChanged([vm]);
    },
  });
  storage.watchAccessibility((vms) => {
    ha.master?.accessibilityChanged(vms);
    protectionChanged(ha, vms);
    ha.reachability.changed(vms);
  });
  storage.watchMetadata(haService, (vms) => {
    ha.master?.metadataChanged(vms);
    protectionChanged(ha, vms);
    ha.reachability.changed(vms);
  });
}

/** Most changes concern VMs of other hosts, and only the master cares about these. */
function protectionChanged(ha: HaParts, vms: readonly VmId[]): void {
  ha.view.changed();
  ha.targets.rulesChanged(vms);
  if (ha.protection.recordsChanged(vms) || ha.master !== null) ha.turns.schedule();
}

function onHeartbeat(ha: HaParts, from: HostId, beat: Heartbeat): void {
  const nowMs = ha.clock.now();
  if (!ha.isListening(nowMs)) return;
  ha.receiveClock(from, beat.clock, nowMs);
  if (ha.detector.receive(from, beat, nowMs)) ha.turns.schedule();
}

function onVmList(ha: HaParts, from: HostId, list: VmList): void {
  const nowMs = ha.clock.now();
  if (!ha.isListening(nowMs)) return;
  if (!ha.membership.receiveList(from, list, nowMs)) return;
  for (const vm of ha.membership.vms.pausedOn(ha.self)) {
    const row = list.vms.find((one) => one.vm === vm);
    if (row?.state === 'running') ha.options.runner.runsElsewhere(vm, row.epoch);
  }
  // Agents only remember the list: with 64 hosts that are all starting VMs, lists arrive all the time.
  const isAwaited = ha.recoveries.awaited(nowMs).size > 0 || ha.handovers.gathering.isUrgent;
  if (ha.master !== null || isAwaited) ha.turns.schedule();
}

function onProtectReport(
  ha: HaParts,
  from: HostId,
  report: ProtectReport,
  reply: TypedReply<null>,
): void {
  if (ha.master === null) {
    reply.fail(new HoldfastError('no-master', `${ha.self} is not the master`));
    return;
  }
  ha.master.protector.report(from, report);
  ha.turns.schedule();
  reply.ok(null);
}

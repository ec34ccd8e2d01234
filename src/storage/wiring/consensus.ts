// Wires heartbeats, leases, registers and locks. They refer to each other, so the earlier ones get callbacks.

import { HoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import { daemonGraceMs } from '../../model/settings/settings.ts';
import { followTimingProfile } from '../../model/settings/timing-profile.ts';
import { BinHolds } from '../bin/holds.ts';
import { OperationSpace } from '../devices/operation-space.ts';
import { SlowDevices } from '../devices/slow-devices.ts';
import { type DirectoryEntry } from '../directory/directory.ts';
import { Records } from '../directory/records.ts';
import type { Journal } from '../journal/journal.ts';
import { pacedPeer } from '../link/paced-peer.ts';
import { confirmationClient, serveConfirmations } from '../lock/confirm.ts';
import { Heartbeats } from '../lock/heartbeat.ts';
import { LeaseHolder } from '../lock/holder.ts';
import { Locks } from '../lock/locks.ts';
import { Takeovers } from '../lock/takeovers.ts';
import { LeaseVoter } from '../lock/voter.ts';
import { type StoreMember, storeReachability, storeReadability } from '../objects/host-views.ts';
import { createRegisters } from '../register/registers.ts';
import { withShortForms } from '../register/short-forms.ts';
import { loneVoteRefusal } from '../repair/retreat/lone-vote.ts';
import type { Local } from './local-state.ts';

/** A journal that commits faster than this does not report its speed. */
const minReportedCommitMs = 10;

export type WithConsensus = ReturnType<typeof addConsensus>;

export function addConsensus(parts: Local) {
  const { options, peer, timings, journal, longestLease, devices, directory, sync } = parts;
  const inForce =
    options.settings === undefined
      ? () => timings
      : followTimingProfile(timings, options.settings, () => heartbeats.retime());
  const voter = wireVoter(parts, () => heartbeats);
  const holder: LeaseHolder = new LeaseHolder({
    ...parts,
    leaseDurationMs: timings.leaseDurationMs,
    safetyMarginMs: timings.safetyMarginMs,
    confirm: confirmationClient(peer, timings.registerTimeoutMs, parts.topology.isFar),
    reconfirm: (vm, epoch) => locks.reconfirm(vm, epoch),
    beatNow: (hosts) => heartbeats.beatNow(hosts),
  });
  const slowDevices = wireSlowDevices(parts, () => heartbeats);
  const { reportSpace, ...space } = wireSpace(parts, () => heartbeats);
  const heartbeats: Heartbeats = new Heartbeats({
    ...parts,
    inForce,
    holder,
    voter: () => voter,
    store: () => ({
      ...slowDevices.judge(parts.outlooks.addTo(parts.scrubs.addTo(devices.report()))),
      ...commitLatency(journal),
      ...reportSpace(),
      ...parts.formerStores.report(),
      ...faultsOf(options),
      ...(options.isShuttingDown?.() === true && { isShuttingDown: true as const }),
      ...voter.awaitedDaemons(() => directory.namespaces()),
      ...(options.thresholds === undefined ? {} : { thresholds: options.thresholds }),
    }),
    digest: () => directory.digest(),
    allowLease: (leaseMs) => longestLease?.asked(leaseMs),
    onDigest: (host, digest) => sync.onDigest(host, digest),
  });

  const registers = createRegisters({
    ...parts,
    admission: voter,
    far: farVoters(parts),
    commitMs: (host) =>
      heartbeats.isReachable(host) ? (heartbeats.lastFrom(host)?.store.commitMs ?? 0) : null,
    onCommitted: (record, ballot, notified) => {
      const entry = { record, ballot };
      if (directory.update(entry)) sync.announce(entry, notified);
    },
    onLearned: (record, ballot) => directory.update({ record, ballot }),
    onMissed: (host, objects) => sync.want(host, objects),
  });
  for (const accepted of registers.committed()) directory.update(accepted);
  // A voter that missed a commit learns of it here, whichever hosts are down: see register.md, "Learning".
  directory.onChange(({ id }) => {
    const { record, ballot } = directory.get(id) as DirectoryEntry;
    registers.learn(record, ballot);
  });
  serveConfirmations(peer, registers, voter);

  const refusal = loneVoteRefusal({ ...parts, heartbeats, holder });
  const records = new Records({ ...parts, registers, refusal });
  const locks = new Locks({
    ...parts,
    records,
    holder,
    voter,
    accepted: (object) => registers.accepted(object)?.record ?? null,
    isReachable: (host) => heartbeats.isReachable(host),
    commitLatency: () => commitLatency(journal),
    isFar: parts.topology.isFar,
    takeovers: new Takeovers(directory, registers, refusal),
  });
  return {
    ...parts,
    voter,
    holder,
    heartbeats,
    registers,
    records,
    locks,
    isReachable: storeReachability(heartbeats),
    isReadable: storeReadability(heartbeats),
    inForce,
    ...space,
  };
}

function farVoters({ peer, clock, timings, topology, directory }: Local) {
  const { isFar } = topology;
  const maxWaitMs = timings.changeTimeoutMs / 2;
  return {
    isFar,
    peer: withShortForms({
      peer,
      isFar,
      known: (object) => directory.get(object),
      paced: (replyBytes) => pacedPeer({ peer, clock, topology, maxWaitMs, replyBytes }),
      learnTimeoutMs: maxWaitMs,
    }),
  };
}

function wireVoter(parts: Local, heartbeats: () => Heartbeats): LeaseVoter {
  const { options, timings, longestLease } = parts;
  return new LeaseVoter({
    ...parts,
    longestLeaseMs: () => longestLease?.ms ?? timings.leaseDurationMs,
    reachableSince: (host) => heartbeats().reachableSince(host),
    regainMs: 4 * timings.heartbeatIntervalMs,
    graceMs: () => daemonGraceMs(options.settings),
  });
}

function wireSpace(parts: Local, heartbeats: () => Heartbeats) {
  const reports = {
    ...parts,
    reportOf: (host: HostId) =>
      (heartbeats().isReachable(host) && heartbeats().lastFrom(host)?.store) || null,
    announce: () => heartbeats().beatNow(parts.members()),
  };
  const space = new OperationSpace({
    ...reports,
    reportedAtMs: (host) => heartbeats().lastFrom(host)?.receivedAtMs ?? 0,
    diskOf: (object) => parts.directory.disk(object),
  });
  const binHolds = new BinHolds(reports);
  return { space, binHolds, reportSpace: () => ({ ...space.report(), ...binHolds.report() }) };
}

function wireSlowDevices(parts: Local, heartbeats: () => Heartbeats): SlowDevices {
  const { options, timings } = parts;
  const reportOf = ({ host, kind }: StoreMember) =>
    kind === 'full' && heartbeats().isReachable(host) ? heartbeats().lastFrom(host)?.store : null;
  return new SlowDevices({
    ...parts,
    slowAfterMs: timings.slowDeviceAfterMs,
    reports: () => options.members().flatMap((member) => reportOf(member) ?? []),
  });
}

function commitLatency(journal: Journal | HoldfastError): { commitMs?: number } {
  const commitMs = journal instanceof HoldfastError ? 0 : Math.round(journal.commitMs);
  return commitMs < minReportedCommitMs ? {} : { commitMs };
}

function faultsOf(options: Local['options']) {
  const hostFaults = options.hostFaults?.() ?? null;
  return hostFaults === null ? {} : { hostFaults };
}

// Steps that affect Ceph. They need `backend: ceph`.

import { scenarioCeph } from '../cluster.ts';
import { integer, oneOf, oneOrList } from '../fields.ts';
import { itsHost, simulatorStep, step } from './definition.ts';
import { host, type Key, key, optional, vm, word } from './keys.ts';
import type { Done, StageCeph } from './stage.ts';

const osds = key<readonly number[]>(oneOrList(integer(0, scenarioCeph.osds - 1)), (ids) =>
  ids.length === 1 ? ids[0] : ids,
);

/** A file names the storage. There is only one, so the step does not keep it. */
const storage: Key<undefined> = {
  field: () => (place) => oneOf(scenarioCeph.storage)(place) && null,
  write: () => scenarioCeph.storage,
};

/** The last one holds no data. */
const group = key<number>(integer(0, 8), (number) => number);

const partTexts = { monitors: "Ceph's monitors", osds: "Ceph's OSDs", all: 'Ceph' };

function osdStep(done: string, apply: (ceph: StageCeph, osds: readonly number[]) => Done) {
  return step({
    keys: { osds },
    text: ({ osds }) =>
      `${osds.map((id) => `osd.${id}`).join(', ')} ${osds.length === 1 ? 'is' : 'are'} ${done}`,
    apply: ({ osds }, stage) => apply(stage.ceph(), osds),
  });
}

function wholeStep(text: string, apply: (ceph: StageCeph) => Done) {
  return step({ keys: { storage }, text: () => text, apply: (_, stage) => apply(stage.ceph()) });
}

export const cephSteps = {
  /** Affects the host's daemon and its guests. */
  cutFromCeph: step({
    keys: { host, only: optional(word('monitors', 'osds')) },
    text: ({ host, only }) => `${host} is cut off from ${partTexts[only ?? 'all']}`,
    affects: itsHost,
    apply: ({ host, only }, stage) => stage.ceph().cut(host, only),
  }),
  reconnectToCeph: step({
    keys: { host },
    text: ({ host }) => `${host} reaches Ceph again`,
    apply: ({ host }, stage) => stage.ceph().reconnect(host),
  }),
  stopOsd: osdStep('killed', (ceph, osds) => ceph.stopOsds(...osds)),
  startOsd: osdStep('started', (ceph, osds) => ceph.startOsds(...osds)),
  freezeOsd: osdStep('frozen', (ceph, osds) => ceph.freezeOsds(...osds)),
  thawOsd: osdStep('thawed', (ceph, osds) => ceph.thawOsds(...osds)),
  stopMonitors: wholeStep("Ceph's monitors are killed", (ceph) => ceph.setMonitors(false)),
  startMonitors: wholeStep("Ceph's monitors are started", (ceph) => ceph.setMonitors(true)),
  replaceMonitors: simulatorStep({
    keys: { storage },
    text: () => "Ceph's monitors are replaced by others at new addresses",
    apply: (_, { cephFaults }) => cephFaults.replaceMonitors(),
  }),
  silenceGroup: simulatorStep({
    keys: { group },
    text: ({ group }) => `placement group 1.${group} falls silent`,
    apply: ({ group }, { cephFaults }) => cephFaults.setGroupSilent(group, true),
  }),
  reviveGroup: simulatorStep({
    keys: { group },
    text: ({ group }) => `placement group 1.${group} answers again`,
    apply: ({ group }, { cephFaults }) => cephFaults.setGroupSilent(group, false),
  }),
  useSecondPool: simulatorStep({
    keys: { use: word('data', 'parent') },
    text: ({ use }) => `the images have their ${use} in a second pool`,
    apply: ({ use }, { cephFaults }) => cephFaults.useSecondPool(use),
  }),
  silenceSecondPool: simulatorStep({
    keys: { storage },
    text: () => "Ceph's second pool falls silent",
    apply: (_, { cephFaults }) => cephFaults.setSecondPoolSilent(true),
  }),
  reviveSecondPool: simulatorStep({
    keys: { storage },
    text: () => "Ceph's second pool answers again",
    apply: (_, { cephFaults }) => cephFaults.setSecondPoolSilent(false),
  }),
  fillSecondPool: simulatorStep({
    keys: { storage },
    text: () => "Ceph's second pool is full",
    apply: (_, { cephFaults }) => cephFaults.setSecondPoolFull(true),
  }),
  freeSecondPool: simulatorStep({
    keys: { storage },
    text: () => "Ceph's second pool has free space again",
    apply: (_, { cephFaults }) => cephFaults.setSecondPoolFull(false),
  }),
  fillPool: wholeStep("Ceph's pool is full", (ceph) => ceph.setFull(true)),
  freePool: wholeStep("Ceph's pool has free space again", (ceph) => ceph.setFull(false)),
  openForeignWriter: simulatorStep({
    keys: { vm },
    text: ({ vm }) => `a client outside the cluster opens the images of ${vm} for writing`,
    apply: ({ vm }, stage) => stage.setForeignWriter(vm, true),
  }),
  closeForeignWriter: simulatorStep({
    keys: { vm },
    text: ({ vm }) => `the client outside the cluster closes the images of ${vm}`,
    apply: ({ vm }, stage) => stage.setForeignWriter(vm, false),
  }),
  revokeKey: wholeStep("Holdfast's Ceph key is revoked", (ceph) => ceph.setKeyRevoked(true)),
  restoreKey: wholeStep("Holdfast's Ceph key is valid again", (ceph) => ceph.setKeyRevoked(false)),
};

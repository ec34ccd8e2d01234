// Wires the components on this host's devices, and the creation, removal, metadata and watches of VMs.

import { typedPeer } from '../../peer/typed-peer.ts';
import { createBin } from '../bin/bin.ts';
import { BinExpiry } from '../bin/expiry.ts';
import { BinItems } from '../bin/items.ts';
import { BinSpace } from '../bin/space.ts';
import type { ComponentMessages } from '../block/messages.ts';
import { type MakeRoom } from '../component/requests/inventory-server.ts';
import { createComponentStore } from '../component/store.ts';
import { deviceWith } from '../devices/report.ts';
import { AccessibleVms } from '../directory/accessible-vms.ts';
import { isSupported } from '../directory/needs.ts';
import { VmCreator } from '../objects/create.ts';
import { Janitor } from '../objects/janitor.ts';
import { createMetadata } from '../objects/metadata.ts';
import { VmRemover } from '../objects/remove.ts';
import { createSpareDisks } from '../objects/spare-disks.ts';
import { Watches } from '../objects/watches.ts';
import { availableBytesOn, lessAwaited } from '../placement/offers.ts';
import { firstReachableVoter } from '../repair/idle-vms.ts';
import type { WithViews } from './views.ts';

export type WithVmObjects = ReturnType<typeof addVmObjects>;

export function addVmObjects(parts: WithViews) {
  const { options, timings, members, isReachable, directory, sync } = parts;
  const { accessibleVms, vmViews, hostViews, absence } = parts;
  const components = wireComponents(parts, (...demand) => binSpace.makeRoom(...demand));
  const remover = new VmRemover({
    ...parts,
    fetchFromAll: (objects) => sync.fetchFrom(members(), objects),
    isGone: ({ host, store }) => absence.isGone(host, store),
    isRemoved: ({ host }) => options.isRemoved(host),
    isReplaced: ({ host, store }) => absence.isReplaced(host, store),
  });
  const creator = new VmCreator({
    ...parts,
    remover,
    caughtUp: () => sync.caughtUp(),
    placementHosts: () => hostViews.placementHosts(),
    members: options.members,
  });
  const janitor = new Janitor({ ...parts, creator, remover, intervalMs: timings.directorySyncMs });

  // Most hosts never need this second index, so it is built on first use.
  let namespaces: AccessibleVms | null = null;
  function accessibleNamespaces(): AccessibleVms {
    namespaces ??= new AccessibleVms(directory, isReachable, 'namespace');
    return namespaces;
  }
  const metadata = createMetadata({
    ...parts,
    accessibleVms: (scope) => (scope === 'vm' ? accessibleVms : accessibleNamespaces()),
    accessibility: (vms, scope) => vmViews.accessibilityAmong(vms, scope),
  });
  const watches = new Watches({ ...parts, accessibleNamespaces });
  const { binSpace, ...bin } = wireBin({ ...parts, creator, remover });
  return { ...parts, ...bin, components, creator, remover, janitor, metadata, watches };
}

function wireBin(parts: WithViews & { readonly creator: VmCreator; readonly remover: VmRemover }) {
  const binItems = new BinItems(parts.directory, parts.clock);
  const spareDisks = createSpareDisks(parts);
  const bin = createBin({ ...parts, binItems, spareDisks });
  const all = { ...parts, binItems, bin };
  const binSpace = new BinSpace(all);
  return { bin, binItems, spareDisks, binSpace, binUpkeep: [new BinExpiry(all), binSpace] };
}

/** The server side: the replicas on this host's devices. */
function wireComponents(parts: WithViews, makeRoom: MakeRoom) {
  const { peer, timings, emit, directory, devices, fullAtPercent } = parts;
  return createComponentStore({
    ...parts,
    pool: devices,
    makeRoom,
    owner: parts.workers?.components,
    scrubIntervalMs: timings.scrubIntervalMs,
    timeoutMs: timings.componentTimeoutMs,
    onBadBlock(block, text) {
      const vm = directory.disk(block.object)?.vm;
      const namespace = vm === undefined ? null : directory.namespace(vm);
      if (text !== null) emit('storage.badBlock', text, namespace ?? undefined);
      const repairer = namespace && firstReachableVoter(namespace, parts.isReachable);
      if (repairer) typedPeer<ComponentMessages>(peer).send(repairer, 'component.bad', block);
    },
    isDeleted: (object) => directory.isDeleted(object),
    diskOf(object) {
      // Components that seem orphaned may be named in fields that this build does not know.
      const record = directory.disk(object);
      return record !== null && isSupported(record) ? record : null;
    },
    freeBytesForReplicas(store) {
      const report = devices.report();
      const device = store === undefined ? report : deviceWith(report, store);
      return device === null ? 0 : availableBytesOn({ ...lessAwaited(device), fullAtPercent });
    },
  });
}

// Turns the request of an import into that of its trial's copy, as the origin `importTest` says.

import { hostSourcesOf } from '../../../model/images/image.ts';
import { withoutSecurity } from '../../../model/network/card-security.ts';
import { testBridge } from '../../../model/network/private-networks.ts';
import { isCommandCheck } from '../../../model/vm/service-checks.ts';
import type { NicRequestBody } from '../../../schema/vm/devices.ts';
import { testNotes } from '../../cluster/pools/supply.ts';
import { refused } from '../../refused.ts';
import type { VmRequest } from '../../requests.ts';
import type { Draft } from '../../vms/definition/create.ts';
import { type Aspect, keeps, origins } from '../../vms/definition/origins.ts';
import { withoutGroups } from '../../vms/definition/parts/rules.ts';

const origin = 'importTest';

/** `network` is the random id of the test's networks. `notes` are sentences without a full stop. */
export function isolated(
  original: VmRequest,
  name: string,
  network: string,
): Draft & { readonly notes: readonly string[] } {
  if (original.disks.some(({ path, image }) => (path ?? image) !== undefined)) {
    const hint = 'Give the size of the disk instead, and write a copy of its content.';
    throw refused('disks', 'a trial adopts no disk, because its guest would write to it', hint);
  }
  if (hostSourcesOf(original).size > 0)
    throw refused('from', 'the client writes all disks of a trial');
  const notes = testNotes(original);
  const { uuid, nics = [], checks = [], ...rest } = withoutGroups(original, []);
  const kept = Object.entries(rest).filter(([key]) => keeps(origin, key as Aspect));
  if (original.bootOrder?.every((device) => /^(net|nic\d+)$/.test(device)) === true)
    notes.push('The VM boots only from the network, where a trial has no boot server');
  // Only a card on a test's network tells the hosts that a VM merely borrows its identity.
  if (uuid && nics.length === 0) notes.push('The copy has another UUID, because it has no card');
  const request: VmRequest = {
    ...(Object.fromEntries(kept) as typeof rest),
    ...origins[origin].sets,
    ...(uuid && nics.length > 0 && { uuid }),
    name,
    removalLock: false,
    nics: nics.map((card, index) => isolatedCard(card, network, `${name}/${index}`)),
    checks: checks.filter(isCommandCheck),
  };
  return { origin, request, notes };
}

/** A card with user networking has had a network to itself, for which `own` stands. */
function isolatedCard(card: NicRequestBody, network: string, own: string): NicRequestBody {
  const {
    bridge,
    privateNetwork,
    vlan = 0,
    vlans,
    user,
    forwards: _f,
    restrict: _r,
    ...rest
  } = card;
  // Nobody has checked the privileges that these settings need on a bridge.
  return {
    ...(user ? withoutSecurity(rest) : rest),
    bridge: testBridge(
      network,
      `${bridge ?? privateNetwork ?? own}:${[vlan, ...(vlans ?? [])].join()}`,
    ),
  };
}

// Cards on private networks. A request names the network; the card stores its bridge, which is its identity.

import { HoldfastError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import {
  isPrivateBridge,
  isTestBridge,
  mayJoin,
  privateMtu,
} from '../../../model/network/private-networks.ts';
import type { ClusterSettings } from '../../../model/settings/settings.ts';
import { isBridged } from '../../../model/vm/nic.ts';
import type { VmSpec } from '../../../model/vm/vm.ts';
import { pause } from '../../../ports/clock.ts';
import type { NicRequestBody } from '../../../schema/vm/devices.ts';
import type { HostContext } from '../../context/host.ts';
import { refused } from '../../refused.ts';

const offerWaitMs = 4000;
const offerPollMs = 100;

type Owner = Pick<VmSpec, 'project' | 'nics'>;

export function unknownNetwork(name: string): HoldfastError {
  return new HoldfastError('unknown-private-network', `There is no private network ${name}`);
}

/** Hosts that could not reach each other may both have given the name out. */
export function severalNetworks(name: string, bridges: readonly string[]): HoldfastError {
  return new HoldfastError('conflict', `Several private networks are named ${name}`, {
    hint: `Name the bridge instead: ${bridges.join(' or ')}.`,
    subjects: [],
  });
}

/** Returns the request with both `bridge` and `privateNetwork`, if it means a private network. One that has both already
 * is from a stored card, whose network this cluster need not know. */
export function withPrivateBridge(
  request: NicRequestBody,
  vm: Owner,
  settings: ClusterSettings,
  isTest = false,
): NicRequestBody {
  const { privateNetwork: name, user, vlan, vlans, mtu = 0 } = request;
  if (name === undefined && !isPrivateBridge(request.bridge ?? '')) return request;
  if (user === true || (request.bridge !== undefined && !isPrivateBridge(request.bridge)))
    throw refused('privateNetwork', 'it excludes `user` and a bridge of the hosts');
  if ((vlan ?? vlans) !== undefined)
    throw refused(
      vlans ? 'vlans' : 'vlan',
      'a private network has no VLANs',
      'Create one network for each.',
    );
  if (mtu > privateMtu) throw refused('mtu', `a private network carries at most ${privateMtu}`);
  const bridge = request.bridge ?? bridgeNamed(name ?? '', vm, settings);
  if (isTestBridge(bridge)) {
    if (isTest) return request;
    throw refused('bridge', `${bridge} belongs to a test`);
  }
  const own = cardsOf(vm).find((nic) => nic.bridge === bridge);
  const known = settings.get('privateNetwork', bridge)?.name ?? own?.privateNetwork ?? name;
  // The project's limits refuse it, in the same words as one that exists.
  if (known === undefined && vm.project === undefined) throw unknownNetwork(bridge);
  return { ...request, bridge, privateNetwork: known ?? bridge };
}

/** The same card on another bridge, where the name of its private network would be wrong. */
export function onBridge(card: NicRequestBody, bridge: string): NicRequestBody {
  const { privateNetwork: _, ...rest } = card;
  return bridge === card.bridge ? card : { ...rest, bridge };
}

const cardsOf = ({ nics = [] }: Owner) => nics.filter(isBridged);

export function bridgeNamed(name: string, vm: Owner, settings: ClusterSettings): string {
  const project = settings.get('project', vm.project ?? '');
  const own = cardsOf(vm).find(({ privateNetwork }) => privateNetwork === name)?.bridge;
  const bridges = [...settings.all('privateNetwork')].flatMap(([bridge, network]) =>
    network.name === name && (project === null || mayJoin(project, bridge, network)) ? bridge : [],
  );
  // A VM stays where it is: on its one of two networks of this name, or on an orphan.
  if (own !== undefined && (bridges.length === 0 || bridges.includes(own))) return own;
  if (bridges.length > 1) throw severalNetworks(name, bridges);
  if (bridges[0] !== undefined) return bridges[0];
  if (project === null) throw unknownNetwork(name);
  const text = `Project ${vm.project} has no private network ${name}`;
  throw new HoldfastError('unknown-private-network', text, {
    hint: advise`${action('GET /v1/private-networks')} shows the networks and their projects.`,
  });
}

/** Gives the hosts a moment to create these bridges, so that a start which follows finds them. */
export async function untilOffered(
  { ha, clock }: Pick<HostContext, 'ha' | 'clock'>,
  bridges: readonly string[],
): Promise<void> {
  const having = (): boolean[] =>
    ha
      .hosts()
      .flatMap(({ offer }) => (offer ? bridges.every((it) => offer.bridges.includes(it)) : []));
  const deadlineMs = clock.now() + offerWaitMs;
  while (having().includes(false) && clock.now() < deadlineMs) await pause(clock, offerPollMs);
}

// Merges the change of a network card into the card, in the manner of a JSON merge patch (RFC 7386).

import { withoutNulls } from '../../../model/json.ts';
import {
  type CardSecurity,
  securityOf,
  withoutSecurity,
} from '../../../model/network/card-security.ts';
import { isPrivateBridge } from '../../../model/network/private-networks.ts';
import type { NicChangeBody, NicRequestBody } from '../../../schema/vm/devices.ts';
import { refused } from '../../refused.ts';
import { changedSecurity } from './security.ts';

type Card = NicRequestBody & { readonly name: string };

/** A change that has one of these replaces all three. */
const networkKeys = ['bridge', 'privateNetwork', 'user'];
/** A definition without them keeps them too. */
const lastingKeys = ['mac', 'label', 'guestName'];
const securityKeys = ['filter', 'addresses', 'floating', 'allow', 'firewall'];

const without = (values: object, keys: readonly string[]) =>
  Object.fromEntries(Object.entries(values).filter(([key]) => !keys.includes(key)));

/** The request that would give this card. Without `addresses`, a filter would get the card's cloud-init address. */
function requestOf({ name: _, ...card }: Card): NicRequestBody {
  return { ...(card.filter === 'ip' && { addresses: [] }), ...card };
}

export function mergedCard(card: Card | undefined, change: NicChangeBody): NicRequestBody {
  if (card === undefined) return withoutNulls<unknown>(change);
  const present = requestOf(card);
  const hasNetwork = (change.bridge ?? change.privateNetwork ?? (change.user || null)) !== null;
  const { bridge = '', privateNetwork, user } = hasNetwork ? change : present;
  const isPrivate = privateNetwork !== undefined || isPrivateBridge(bridge);
  // What means nothing to the new network or model goes with the old one. A filter or a firewall never does.
  const obsolete = [
    ...(hasNetwork ? networkKeys : []),
    ...(user ? ['vlan', 'vlans', 'queues'] : ['forwards', 'restrict']),
    ...(isPrivate ? ['vlan', 'vlans'] : []),
    ...(change.model === 'e1000e' ? ['queues'] : []),
  ];
  const plain = without(change, securityKeys);
  const merged: NicRequestBody = withoutNulls<unknown>({
    ...without(withoutSecurity(present), obsolete),
    ...plain,
    ...(change.label === null && { label: '' }),
    ...changedSecurity(securityOf(present as CardSecurity), without(change, Object.keys(plain))),
  });
  assertNoExemptionMoves(card, change, merged);
  return merged;
}

/** An exemption was granted for one network. To take it along would open another, and to drop it would break the guest. */
function assertNoExemptionMoves(card: Card, change: NicChangeBody, merged: NicRequestBody): void {
  const key = merged.bridge === undefined ? 'privateNetwork' : 'bridge';
  const isSame = merged[key] === card[key] && merged.vlan === card.vlan;
  if (isSame || merged.user === true) return;
  const unnamed = (['allow', 'floating'] as const).find(
    (one) => merged[one]?.length && change[one] === undefined,
  );
  if (unnamed === undefined) return;
  throw refused(
    card.name,
    `its \`${unnamed}=${merged[unnamed]?.join(', ')}\` was given for its present network`,
    `Repeat that for the new network, or remove it with \`${unnamed}=none\`.`,
  );
}

/** The change that turns the card into `wanted`. */
export function replacingCard(card: Card | undefined, wanted: NicChangeBody): NicChangeBody {
  if (card === undefined) return wanted;
  const { model, firewall, ...others } = requestOf(card);
  const lacked = Object.keys(without(others, [...networkKeys, ...lastingKeys]));
  const defaults = { groups: [], in: 'drop', out: 'allow' } as const;
  return {
    ...Object.fromEntries(lacked.map((key) => [key, null])),
    ...(model !== 'virtio' && { model: 'virtio' }),
    ...wanted,
    ...(firewall && { firewall: wanted.firewall ? { ...defaults, ...wanted.firewall } : null }),
  };
}

// Steps that cut and repair the networks of a host's guests.

import { networkText } from '../../model/network/guest-networks.ts';
import { integer, line } from '../fields.ts';
import { simulatorStep } from './definition.ts';
import { host, key, optional } from './keys.ts';

export const uplinkSteps = {
  cutUplink: simulatorStep({
    keys: { host, bridge: optional(key(line), 'br0'), vlan: optional(key(integer(0, 4094))) },
    text: (step) => `${networkText(step)} is cut off on ${step.host}`,
    apply: ({ host, bridge, vlan }, stage) => stage.uplinks(host).cut(bridge, vlan),
  }),
  repairUplink: simulatorStep({
    keys: { host, bridge: optional(key(line)) },
    text: ({ host, bridge }) =>
      bridge === undefined
        ? `the uplinks of ${host} are repaired`
        : `the uplink of ${bridge} on ${host} is repaired`,
    apply: ({ host, bridge }, stage) => stage.uplinks(host).repair(bridge),
  }),
};

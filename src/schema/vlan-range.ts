// The schema of a tagged VLAN or a range of them, for the hosts' bridges and for trunks.

import { Type } from 'typebox';
import { vlanLimits } from '../model/network/vlan-ranges.ts';
import { between } from './common.ts';

export const VlanId = between(vlanLimits.first, vlanLimits.last, 'a VLAN');

export const VlanRange = Type.Union([VlanId, Type.String({ pattern: '^\\d{1,4}(-\\d{1,4})?$' })], {
  description: `a VLAN from ${vlanLimits.first} to ${vlanLimits.last}, or a range such as 100-199`,
});

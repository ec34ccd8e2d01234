// Steps that pull the PCI and USB devices of pools out of their hosts, and put them back.

import { label } from '../fields.ts';
import { simulatorStep } from './definition.ts';
import { host, key } from './keys.ts';

const keys = { host, pool: key(label) };

export const poolSteps = {
  pullPoolDevice: simulatorStep({
    keys,
    text: ({ host, pool }) => `a device of pool ${pool} is pulled out of ${host}`,
    apply: ({ host, pool }, stage) => stage.poolDevices(host, pool).pullOne(),
  }),
  plugPoolDevice: simulatorStep({
    keys,
    text: ({ host, pool }) => `a device of pool ${pool} is put back into ${host}`,
    apply: ({ host, pool }, stage) => stage.poolDevices(host, pool).plugOne(),
  }),
};

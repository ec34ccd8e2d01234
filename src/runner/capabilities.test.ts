// The faults of guest networks in a host's offer.

import { expect, test } from 'vitest';
import { createOffer } from './capabilities.ts';

const firewall = { bridge: 'br0', cause: 'firewall' };
const smallUplink = { bridge: 'br0', cause: 'mtu', mtu: 1501 };
const unheard = { bridge: 'br0', vlan: 20, cause: 'unheard' };

test('partial faults hide no lost probes', () => {
  const capabilities = { networkFaults: [firewall, smallUplink] };
  const offer = createOffer({
    guests: { capabilities: () => capabilities },
    cephPools: { states: () => undefined },
    networkProbes: { faults: [unheard, { ...smallUplink, vlan: 0, mtu: 9000 }] },
  });
  expect(offer().networkFaults).toEqual([firewall, smallUplink, unheard]);
});

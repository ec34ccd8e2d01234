// A simulated cluster whose hosts have networks that Holdfast can change, and network files for it.

import { VirtualHostNetwork } from '../../src/simulator/world/host-network.ts';
import { Cluster } from './cluster.ts';

export function networkedCluster(hosts = 3) {
  const cluster = new Cluster({ hosts });
  const networks = cluster.machines.map((it) => new VirtualHostNetwork(it.virtual, cluster.world));
  /** What the hosts have at first, but for these VLANs and a bond of these ports. Line 4 names the ports. */
  const fileWith = (vlans = '', ports = '') =>
    [
      'interfaces:',
      `  br0: {type: bridge, uplink: ${ports ? 'bond0' : 'eno1'}, vlans: [${vlans}], gateways: [192.0.2.1]}`,
      ...(ports ? ['  bond0:', `    ports: [${ports}]`, '    type: bond'] : []),
      'hosts:',
      ...networks.map(({ address }, at) => `  host-${at + 1}: {br0: {addresses: [${address}]}}`),
      '',
    ].join('\n');
  const bridges = () =>
    networks.map(({ live: { br0 } }) =>
      br0?.type === 'bridge' ? `${br0.uplink} ${br0.vlans?.join(',')}`.trim() : '',
    );
  return { cluster, networks, fileWith, bridges };
}

import { expect, it } from 'vitest';
import type { HostNetworkReply } from '../../../../../src/schema/network/host-network.ts';
import { interfaceRows, planGroups } from './rows.ts';

it('finds interfaces by each word, and a host by its whole name', () => {
  const hosts = ['h1', 'h10'].map((name, at) => ({
    name,
    interfaces: [
      { name: 'eno1', addresses: [], vlans: [], neighbour: { name: 'Leaf1', port: `Eth1/${at}` } },
      { name: 'br0', addresses: [`192.0.2.${at}/24`], vlans: [], neighbour: null },
    ],
  })) as unknown as HostNetworkReply[];
  const found = (search: string) =>
    interfaceRows(hosts, search).map(({ host, name }) => `${host} ${name}`);
  expect(found('h1')).toEqual(['h1 eno1', 'h1 br0']);
  expect(found('leaf1 eth1/1')).toEqual(['h10 eno1']);
  expect(found('192.0.2')).toEqual(['h1 br0', 'h10 br0']);
});

it('joins equal turns of a plan, and keeps their order', () => {
  const hosts = ['a', 'a', 'b', 'a'].map((change, at) => {
    return { name: `h${at}`, changes: [change], warnings: [], isEmptied: true, vms: 2 };
  });
  expect(planGroups({ hosts }).map(({ names, vms }) => [names.join(), vms])).toEqual([
    ['h0,h1', 4],
    ['h2', 2],
    ['h3', 2],
  ]);
});

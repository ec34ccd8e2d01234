// `holdfast cluster address set|show|remove`.

import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from '@commander-js/extra-typings';
import { isRemote } from '../../api/client/remote/transport.ts';
import type { ClusterAddressReply } from '../../schema/cluster/address.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { columns, pairs } from '../shell/tables.ts';

const pollMs = 250;
const maxPolls = 40;

export function addAddress(cluster: Command, session: Session): void {
  const print = (reply: ClusterAddressReply): void =>
    session.print(reply, () => addressText(session.io, reply));
  const group = cluster
    .command('address')
    .description('Serve the API and the web UI at one address, whichever hosts are up')
    .examples('holdfast cluster address set 192.0.2.10/24');

  group
    .command('show')
    .description('Show the address, its holder, and which hosts can take it over')
    .examples('holdfast cluster address show')
    .action(async () => print(await session.call('GET /v1/cluster/address')));

  group
    .command('set')
    .description('Set or change the address')
    .argument('<address>', "a free IP address, with the prefix length of the hosts' subnet")
    .examples('holdfast cluster address set 192.0.2.10/24')
    .action(async (address) => {
      const isLocal = !isRemote(await (await session.client()).answeringSocket());
      const before = await session.call('GET /v1/cluster/address');
      let reply = await session.call('PUT /v1/cluster/address', { body: { address } });
      // This command may be connected through the former address, which is about to go.
      const polls = isLocal || before.holder === null ? maxPolls : 0;
      for (let poll = 0; poll < polls && reply.holder === null; poll++) {
        await sleep(pollMs);
        reply = await session.call('GET /v1/cluster/address');
      }
      print(reply);
    });

  group
    .command('remove')
    .description('Remove the address; each host still serves at its own')
    .examples('holdfast cluster address remove')
    .action(async () => print(await session.call('DELETE /v1/cluster/address')));
}

function addressText(io: Io, { address, url, holder, hosts }: ClusterAddressReply): string {
  if (address === null) return 'The cluster has no address.\n';
  const facts = pairs(io, [
    ['Address', address],
    ['Held by', holder ?? io.style('yellow', 'no host yet')],
    ['URL', url ?? 'none until you run `holdfast cluster remote-access on`'],
  ]);
  const rows = hosts.map((host) => [host.name, host.interface ?? '-', host.problem ?? '-']);
  return `${facts}\n${columns(io, ['HOST', 'INTERFACE', 'PROBLEM'], rows)}`;
}

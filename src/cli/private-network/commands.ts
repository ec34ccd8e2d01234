// `holdfast private-network ...`: networks that join VMs across hosts, and nothing else.

import { Command } from '@commander-js/extra-typings';
import type {
  PrivateNetworkDetail,
  PrivateNetworkReply,
} from '../../schema/network/private-networks.ts';
import { namesCell } from '../shell/cells.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { pairs, tableOf, withNotes } from '../shell/tables.ts';
import { showReply } from '../shell/watch.ts';
import { changeText, printSaved } from '../tables/pending.ts';

export function privateNetworkCommands(session: Session): Command {
  const { io } = session;
  const group = new Command('private-network')
    .description('Manage networks that join VMs across hosts, and nothing else')
    .examples('holdfast private-network create backend', 'holdfast private-network show backend');
  const forNetwork = (verb: string) =>
    group.command(verb).argument('<private-network>', 'name or bridge of the network');

  group
    .command('list')
    .description('List the private networks')
    .examples('holdfast private-network list')
    .action(() => showReply(session, { text: networkTable }, 'GET /v1/private-networks'));

  forNetwork('show')
    .description('Show a private network with its VMs, and its state on each host')
    .examples('holdfast private-network show backend')
    .action((network) =>
      showReply(session, { text: networkText }, 'GET /v1/private-networks/:network', { network }),
    );

  group
    .command('create')
    .description('Create a private network on all hosts')
    .argument('<name>', 'name of the network')
    .option('--project <project>', "this project's VMs may use it, and its operators remove it")
    .option(
      '--bridge <bridge>',
      'define the orphaned network with this bridge, instead of a new one',
    )
    .note('It has no DHCP and no gateway. A VM with a second card on a bridge can be its router.')
    .examples('holdfast private-network create backend --project shop')
    .action(async (name, options) => {
      const saved = await session.call('POST /v1/private-networks', { body: { name, ...options } });
      const text = `Created private network ${name} with the bridge ${saved.bridge}. Give a VM a card on it with \`holdfast vm set VM --add-nic private=${name}\`.`;
      const lacking = saved.hosts.flatMap(({ host, problem }) =>
        problem === null ? [] : `It is not ready on ${host}: ${problem}.`,
      );
      session.print(saved, () => withNotes(changeText(io, text, saved), lacking));
    });

  forNetwork('remove')
    .description('Remove a private network on which no VM has a card')
    .examples('holdfast private-network remove backend')
    .action(async (network) => {
      const saved = await session.call('DELETE /v1/private-networks/:network', { network });
      printSaved(session, saved, `Removed private network ${saved.name}.`);
    });
  return group;
}

function orphanNotes(networks: readonly PrivateNetworkReply[]): string[] {
  return networks
    .filter(({ kind }) => kind === 'orphan')
    .map(
      ({ name, bridge }) =>
        `Only its VMs know ${name}, and it goes with the last of them. To keep it: \`holdfast private-network create NAME --bridge ${bridge}\`.`,
    );
}

function networkTable(io: Io, networks: readonly PrivateNetworkReply[]): string {
  if (networks.length === 0)
    return 'There are no private networks. Create one with `holdfast private-network create`.\n';
  const table = tableOf(io, networks, ({ name, kind, bridge, project, vms }) => ({
    NAME: kind === 'defined' ? name : `${name} (${kind})`,
    BRIDGE: bridge,
    PROJECT: project ?? '-',
    VMS: namesCell(vms),
  }));
  return withNotes(table, orphanNotes(networks));
}

function networkText(io: Io, network: PrivateNetworkDetail): string {
  const { name, bridge, vni, project, vms, hosts } = network;
  const users = vms.map((vm) => `${vm.name} (${vm.cards.join(', ')})`);
  const head = pairs(io, [
    ['Name', name],
    ['Bridge', `${bridge} (VNI ${vni})`],
    ['Project', project],
    ['VMs', users.length === 0 ? 'none' : users],
  ]);
  const table = tableOf(io, hosts, ({ host, state, problem }) => ({
    HOST: host,
    STATE: problem === null ? state : `${state}: ${problem}`,
  }));
  return `${head}\n${withNotes(table, orphanNotes([network]))}`;
}

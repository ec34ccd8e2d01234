// `holdfast pool ...`: pools of PCI and USB devices.

import { Command } from '@commander-js/extra-typings';
import type { DevicePoolSaved } from '../../schema/cluster/device-pools.ts';
import { describeError, UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { textLines } from '../shell/tables.ts';
import { showReply, watchOption } from '../shell/watch.ts';
import { changeText } from '../tables/pending.ts';
import { hostDeviceTable, poolTable, poolText } from '../tables/pools.ts';

function poolCommand(parent: Command, verb: string) {
  return parent.command(verb).argument('<pool>', 'name of the pool');
}

function report(session: Session, saved: DevicePoolSaved, text: string): void {
  session.print(saved, () => changeText(session.io, text, saved) + textLines(saved.notes));
}

export function poolCommands(session: Session): Command {
  const pools = new Command('pool')
    .description('Manage pools of PCI and USB devices for guests')
    .note(
      'A device pool holds interchangeable devices of several hosts, such as GPUs. For a group of VMs see `holdfast project`, and for a Ceph pool `holdfast storage`.',
    )
    .examples('holdfast pool create gpu --pci', 'holdfast pool add gpu h1 0000:01:00.0');
  addViewCommands(pools, session);

  poolCommand(pools, 'create')
    .description('Create an empty device pool')
    .option('--pci', 'for PCI devices')
    .conflicts('usb')
    .option('--usb', 'for USB devices')
    .option('--description <text>', 'a note for people')
    .examples('holdfast pool create gpu --pci')
    .action(async (name, { pci, usb, description }) => {
      if (!pci && !usb) throw new UsageError('Give --pci or --usb.', '');
      const body = { name, bus: pci ? 'pci' : 'usb', description } as const;
      const saved = await session.call('POST /v1/device-pools', { body });
      const text = `Created device pool ${name}. Add devices with \`holdfast pool add ${name} HOST ADDRESS\`.`;
      report(session, saved, text);
    });

  poolCommand(pools, 'set')
    .description('Change the description of a device pool')
    .requiredOption('--description <text>', 'a note for people')
    .examples("holdfast pool set gpu --description 'For inference'")
    .action(async (pool, body) => {
      const saved = await session.call('PATCH /v1/device-pools/:pool', { pool, body });
      report(session, saved, `Changed device pool ${pool}.`);
    });

  addMemberCommands(pools, session);

  poolCommand(pools, 'remove')
    .description('Remove a device pool that no VM names')
    .examples('holdfast pool remove gpu')
    .action(async (pool) => {
      const saved = await session.call('DELETE /v1/device-pools/:pool', { pool });
      report(session, saved, `Removed device pool ${pool}.`);
    });
  return pools;
}

function addViewCommands(pools: Command, session: Session): void {
  pools
    .command('devices')
    .description('List the PCI and USB devices of hosts, and whether each can be passed')
    .argument('[hosts...]', 'names of hosts (default: all)')
    .option('--all', 'also list bridges, hubs and other parts of the machine itself')
    .examples('holdfast pool devices', 'holdfast pool devices h1 --all')
    .action(async (named, { all = false }) => {
      const known = named.length > 0 ? [] : await session.call('GET /v1/hosts');
      const hosts = [...named, ...known.map(({ name }) => name)];
      const silent: string[] = [];
      async function devicesOf(host: string) {
        const devices = await session
          .call('GET /v1/hosts/:host/passthrough-devices', { host, query: { all } })
          .catch((error: unknown) => {
            const { code } = describeError(error);
            if (named.length > 0 || (code !== 'unreachable' && code !== 'timeout')) throw error;
            silent.push(host);
            return [];
          });
        return devices.map((device) => ({ host, ...device }));
      }
      const devices = (await Promise.all(hosts.map(devicesOf))).flat();
      session.print(devices, () => hostDeviceTable(session.io, devices, silent.sort()));
    });

  pools
    .command('list')
    .description('List the device pools')
    .addOption(watchOption())
    .examples('holdfast pool list')
    .action(({ watch }) => showReply(session, { watch, text: poolTable }, 'GET /v1/device-pools'));

  poolCommand(pools, 'show')
    .description("Show a pool's devices, and the VMs that have them")
    .addOption(watchOption())
    .examples('holdfast pool show gpu')
    .action((pool, { watch }) =>
      showReply(session, { watch, text: poolText }, 'GET /v1/device-pools/:pool', { pool }),
    );
}

function addMemberCommands(pools: Command, session: Session): void {
  poolCommand(pools, 'add')
    .alias('add-device')
    .description('Add a device of a host to a pool')
    .argument('<host>', 'name of the host')
    .argument('<address>', 'its PCI address or USB port, from `pool devices`')
    .option('--force', 'add it despite an obstacle that can be cured, such as a missing IOMMU')
    .examples('holdfast pool add gpu h1 0000:01:00.0', 'holdfast pool add dongle h2 1-1.2')
    .action(async (pool, host, address, { force }) => {
      const body = { host, address, force };
      const saved = await session.call('POST /v1/device-pools/:pool/devices', { pool, body });
      report(session, saved, `Added device ${address} of ${host} to pool ${pool}.`);
    });

  poolCommand(pools, 'remove-device')
    .description('Take a device out of a pool')
    .argument('<host>', 'name of the host, which may be down')
    .argument('<address>', 'its PCI address, USB port or serial number, from `pool show`')
    .note('A guest that has the device keeps it until it stops.')
    .examples('holdfast pool remove-device gpu h1 0000:01:00.0')
    .action(async (pool, host, address) => {
      const route = 'DELETE /v1/device-pools/:pool/devices/:host/:address';
      const saved = await session.call(route, { pool, host, address });
      report(session, saved, `Removed device ${address} of ${host} from pool ${pool}.`);
    });
}

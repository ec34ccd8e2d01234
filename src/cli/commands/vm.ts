// `holdfast vm ...`: starting, stopping, showing and removing VMs.

import { Command } from '@commander-js/extra-typings';
import type { VmReply } from '../../api/schema/vm.ts';
import { roundSize } from '../../model/quantities.ts';
import type { OpenSession } from '../shell/command.ts';
import { confirm, isInteractive } from '../shell/confirm.ts';
import { Interrupted } from '../shell/failure.ts';
import type { Io } from '../shell/io.ts';
import { vmTable, vmText } from '../shell/tables.ts';
import { addConsoleCommands } from './console.ts';
import { assertUnused } from './existing-disks.ts';
import { metadataCommands } from './metadata.ts';
import { addCreate } from './vm-create.ts';
import { addSet } from './vm-set.ts';

export function vmCommands(open: OpenSession): Command {
  const vm = new Command('vm').description('virtual machines');
  addCreate(vm, open);

  vm.command('start')
    .description('start a VM; done when its guest runs')
    .argument('<name>', 'name or id of the VM')
    .option('--on <host>', 'start it on this host (default: where it fits best)')
    .action(async (name, { on }, command) => {
      const session = open(command);
      const client = await session.client();
      const { power, spec } = await client.vm(name);
      if (power === 'off') await assertUnused(pathsOf(spec));
      const work = client.startVm(name, on === undefined ? {} : { on });
      const info = await session.during(`starting ${name}`, work);
      session.print(info, () => `${info.name} is ${info.power} on ${info.host ?? 'no host'}.\n`);
    });

  vm.command('stop')
    .description('switch a VM off; asks the guest first')
    .argument('<name>', 'name or id of the VM')
    .option('--force', 'end it at once, as if its power was cut')
    .action(async (name, { force }, command) => {
      const session = open(command);
      const client = await session.client();
      const work = client.stopVm(name, force === undefined ? {} : { force });
      const info = await session.during(`stopping ${name}`, work);
      session.print(info, () => `${info.name} is ${info.power}.\n`);
    });

  addRestarts(vm, open);

  vm.command('list')
    .description('all VMs that this part of the cluster knows')
    .action(async (_options, command) => {
      const session = open(command);
      const vms = await (await session.client()).vms();
      session.print(vms, () => vmTable(session.io, vms));
    });

  vm.command('show')
    .description('one VM, its objects and copies, and why it does not run if it does not')
    .argument('<name>', 'name or id of the VM')
    .action(async (name, _options, command) => {
      const session = open(command);
      const detail = await (await session.client()).vm(name);
      session.print(detail, () => vmText(session.io, detail));
    });

  addSet(vm, open);
  vm.addCommand(cdromCommands(open));
  addConsoleCommands(vm, open);
  vm.addCommand(metadataCommands(open));

  vm.command('remove')
    .description('remove a VM that is switched off, with its disk objects')
    .argument('<name>', 'name or id of the VM')
    .option('-y, --yes', 'do not ask for confirmation at a terminal')
    .action(async (name, { yes }, command) => {
      const session = open(command);
      const client = await session.client();
      const info = await client.vm(name);
      const asks = yes !== true && isInteractive(session.io);
      if (asks) await confirmRemoval(session.io, info);
      // The name may belong to another VM by the time somebody has answered.
      await session.during(`removing ${name}`, client.removeVm(asks ? info.id : name));
      const kept = pathsOf(info.spec);
      const rest = kept.length === 0 ? '' : ` ${kept.join(' and ')} stays as it is.`;
      session.print({ removed: name }, () => `${name} is removed.${rest}\n`);
    });
  return vm;
}

/** Paths of the VM's disks that are not objects. */
const pathsOf = ({ disks }: VmReply['spec']): string[] =>
  disks.flatMap((disk) => ('path' in disk ? [disk.path] : []));

/** A VM that runs is refused by its host, so there is nothing to ask. */
async function confirmRemoval(io: Io, { name, power, spec }: VmReply): Promise<void> {
  const disks = spec.disks.flatMap((disk) =>
    'path' in disk ? [] : [`${disk.name} (${roundSize(disk.sizeBytes)})`],
  );
  if (disks.length === 0 || power === 'running' || power === 'paused') return;
  if (await confirm(io, `Remove VM ${name} and destroy all data on ${disks.join(', ')}?`)) return;
  throw new Interrupted('The removal was not confirmed.', `VM ${name} is unchanged.`);
}

function addRestarts(vm: Command, open: OpenSession): void {
  vm.command('reboot')
    .description('shut the guest down and start it again; pending changes take effect')
    .argument('<name>', 'name or id of the VM')
    .addHelpText('after', '\nExample:\n  holdfast vm reboot web')
    .action(async (name, _options, command) => {
      const session = open(command);
      const client = await session.client();
      const info = await session.during(`rebooting ${name}`, client.rebootVm(name));
      session.print(info, () => `${info.name} was rebooted on ${info.host ?? 'no host'}.\n`);
    });

  vm.command('reset')
    .description('press the reset button; the guest loses what it has not saved')
    .argument('<name>', 'name or id of the VM')
    .addHelpText('after', '\nExample:\n  holdfast vm reset web')
    .action(async (name, _options, command) => {
      const session = open(command);
      const info = await (await session.client()).resetVm(name);
      session.print(info, () => `${info.name} was reset.\n`);
    });
}

function cdromCommands(open: OpenSession): Command {
  const cdrom = new Command('cdrom').description("a VM's CD-ROM drive");
  const actions = [
    ['eject', 'empty the drive, now and for later starts', true],
    ['insert', "put the VM's ISO image back", false],
  ] as const;
  for (const [action, description, ejected] of actions) {
    cdrom
      .command(action)
      .description(description)
      .argument('<name>', 'name or id of the VM')
      .addHelpText('after', `\nExample:\n  holdfast vm cdrom ${action} web`)
      .action(async (name, _options, command) => {
        const session = open(command);
        const info = await (await session.client()).setCdromEjected(name, ejected);
        session.print(info, () => `The CD-ROM of ${info.name} is ${action}ed.\n`);
      });
  }
  return cdrom;
}

// `holdfast inventory`: the VMs as a dynamic inventory, in the protocol of Ansible's inventory scripts.

import { Command } from '@commander-js/extra-typings';
import { resultText } from '../shell/formats.ts';
import type { Session } from '../shell/session.ts';
import { canRun, hasReservedName, inventoryOf, variablesOf } from './inventory.ts';

export function inventoryCommand(session: Session): Command {
  return new Command('inventory')
    .description('Print the VMs as an inventory for Ansible')
    .option('--list', 'print all groups and VMs (the default)')
    .option('--host <vm>', 'print only the variables of this VM')
    .conflicts('list')
    .note(
      'Give Ansible an executable file that runs this command with its arguments. The groups are holdfast_vms, no_address, tag_TAG, project_PROJECT, host_HOST and power_STATE, with _ for every character but letters and digits. Templates and standby VMs are left out.',
    )
    .examples('holdfast inventory --list', 'holdfast inventory --host web')
    .action(async ({ host }) => {
      const client = await session.client();
      const localHost = (await session.isRemote()) ? null : (await client.cluster()).answeredBy;
      const print = (value: object): void => session.print(value, () => resultText('json', value));
      if (host !== undefined) return print(variablesOf(await client.vm(host), localHost));
      const vms = (await client.vms()).filter(canRun);
      for (const { name } of vms.filter(hasReservedName)) {
        session.io.err(`warning: VM ${name} is left out, because Ansible reserves its name.\n`);
      }
      const listed = vms.filter((vm) => !hasReservedName(vm));
      print(inventoryOf(listed, localHost));
    });
}

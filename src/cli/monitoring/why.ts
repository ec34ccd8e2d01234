// `holdfast vm why` and `holdfast host why`.

import type { Command } from '@commander-js/extra-typings';
import type { OpenSession } from '../shell/command.ts';
import { examples } from '../shell/help.ts';
import { hostExplanationText, vmExplanationText } from '../tables/explanation.ts';

export function addVmWhy(vm: Command, open: OpenSession): void {
  vm.command('why')
    .description('Explain why a VM is or is not running, and what you can do')
    .argument('<name>', 'name or id of the VM')
    .addHelpText('after', examples('holdfast vm why web', 'holdfast vm why web -o json'))
    .action(async (name, _options, command) => {
      const session = open(command);
      const answer = await session.call('GET /v1/vms/:vm/why', { vm: name });
      session.print(answer, () => vmExplanationText(session.io, answer));
    });
}

export function addHostWhy(host: Command, open: OpenSession): void {
  host
    .command('why')
    .description('Explain whether a host takes VMs and data, and what you can do')
    .argument('<host>', 'name of the host')
    .addHelpText('after', examples('holdfast host why h2'))
    .action(async (name, _options, command) => {
      const session = open(command);
      const answer = await session.call('GET /v1/hosts/:host/why', { host: name });
      session.print(answer, () => hostExplanationText(session.io, answer));
    });
}

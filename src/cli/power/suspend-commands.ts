// `holdfast vm suspend|resume`.

import type { Command } from '@commander-js/extra-typings';
import { printable } from '../../model/text/printable.ts';
import type { Session } from '../shell/session.ts';
import { resultOf } from '../tasks/wait-for-task.ts';
import { forEachVm } from './power-commands.ts';

export function addSuspendCommands(vm: Command, session: Session): void {
  vm.command('suspend')
    .description("Save VMs' memory in the cluster, and power them off")
    .argument('<name...>', 'names or ids of the VMs, which are suspended in this order')
    .note(
      'A suspended VM uses no memory or CPU, and HA leaves it alone. `vm resume` or `vm start` lets it continue on any host; `vm stop --force` discards the saved memory. If the suspend fails, the guest keeps running.',
    )
    .examples('holdfast vm suspend web')
    .action(async (names) => {
      const client = await session.client();
      await forEachVm(session, names, {
        doing: 'suspending',
        concurrency: 1,
        showsProgress: true,
        async act(name) {
          const begun = await client.call('POST /v1/vms/:vm/suspend', { vm: name });
          const result = await resultOf(session, begun);
          // The result is more recent than what the asked host knows of the VM.
          return { ...(await client.vm(name)), ...result };
        },
        text: ({ name }) => `VM ${name} is suspended.\n`,
      });
    });

  vm.command('resume')
    .description('Let suspended VMs continue from their saved memory')
    .argument('<name...>', 'names or ids of the VMs, which resume in this order')
    .option('--on <host>', 'host to resume them on (default: chosen automatically)')
    .option('--force', 'go ahead even if another Ceph client has an RBD image of the VM open')
    .examples('holdfast vm resume web', 'holdfast vm resume web --on h2')
    .action(async (names, { on, force }) => {
      const client = await session.client();
      await forEachVm(session, names, {
        doing: 'resuming',
        concurrency: 1,
        showsProgress: true,
        async act(name) {
          const begun = await client.call('POST /v1/vms/:vm/resume', {
            vm: name,
            body: { ...(on !== undefined && { on }), ...(force && { force }) },
          });
          const result = await resultOf(session, begun);
          if (result.warning !== undefined) session.tell(`warning: ${printable(result.warning)}.`);
          return { ...(await client.vm(name)), ...result };
        },
        text: ({ name, power, host }) => `VM ${name} is ${power} on ${host ?? 'no host'}.\n`,
      });
    });
}

// `holdfast vm clone`: a copy of a VM, template or snapshot.

import type { Command } from '@commander-js/extra-typings';
import { limits } from '../../model/limits.ts';
import { cloudInitOf } from '../create/vm-create.ts';
import { wholeNumber } from '../shell/arguments.ts';
import { vmName } from '../shell/names.ts';
import type { Session } from '../shell/session.ts';
import { defined } from '../shell/settings.ts';
import { resultOf } from '../tasks/wait-for-task.ts';
import { each, filterIpArgument, ipArgument } from '../values/device-arguments.ts';
import { memorySize } from '../values/quantity-arguments.ts';
import { tagsArgument } from '../values/setting-options.ts';

export function addClone(vm: Command, session: Session): void {
  vm.command('clone')
    .description('Create a copy of a VM, template or snapshot')
    .argument('<vm>', 'name or id of the source, which may be running')
    .argument('<new-name>', 'name of the clone', vmName)
    .option('--snapshot <snapshot>', 'clone the source as it was at this snapshot')
    .option('--project <project>', "its project (default: the source's)")
    .option(
      '--cpus <number>',
      "number of vCPUs (default: the source's)",
      wholeNumber(1, limits.maxCpus),
    )
    .option('--memory <size>', "memory size, such as 4GiB (default: the source's)", memorySize)
    .option('--storage <storage>', "the storage for its disks, or builtin (default: the source's)")
    .option('--policy <name>', "storage policy of its disks (default: the source's)")
    .option('--full', 'copy all data (default: disks that stay in their Ceph storage are linked)')
    .option(
      '--ip <address>',
      'address set by cloud-init, as for `vm create`; once per network card, in order (default: DHCP)',
      each(ipArgument),
    )
    .option(
      '--ssh-key <file>',
      "public SSH keys instead of the source's (repeatable)",
      each(String),
    )
    .option('--user-data <file>', "user data for cloud-init instead of the source's")
    .option('--unattend <file>', "answer file for Windows Setup instead of the source's")
    .option(
      '--filter-ip <addresses>',
      'IP addresses that the filter of a card allows: [nicN,]ADDRESS[,ADDRESS...] (repeatable; default: that of --ip)',
      filterIpArgument,
    )
    .option('--keep-tpm', "copy the TPM's state, for a guest whose disks are sealed to it")
    .option('--tags <tags>', "tags instead of the source's, such as test,team=web", tagsArgument)
    .option('--description <text>', "notes instead of the source's")
    .option('--template', 'mark the clone as a template')
    .option('--start', 'start the clone when it is complete')
    .conflicts('template')
    .option('--skip-unreadable', 'copy around blocks that no replica can read, and list them')
    .option('--no-wait', 'return when the task has begun')
    .note(
      'The clone gets new MAC addresses, a new UUID and a new cloud-init identity, and outlives its source, also if it is linked. Ctrl-C ends only the wait; `holdfast task cancel` ends the task.',
    )
    .examples(
      'holdfast vm clone debian web1 --ip 192.0.2.51/24,gateway=192.0.2.1 --start',
      'holdfast vm clone db db-test --snapshot before-upgrade --policy single',
      'holdfast vm clone debian db --project shop --cpus 4 --memory 8GiB',
      'holdfast vm clone web web-template --template',
    )
    .action(
      async (
        source,
        name,
        { wait, sshKey, ip, userData, unattend, filterIp, memory, ...plain },
      ) => {
        const cloudInit = await cloudInitOf(defined({ sshKey, ip, userData, unattend }));
        const begun = await session.call('POST /v1/vms/:vm/clone', {
          vm: source,
          body: { name, ...plain, memoryBytes: memory, cloudInit, addresses: filterIp },
        });
        if (!wait) return session.print(begun, () => `Cloning ${source}: task ${begun.id}.\n`);
        const { vm: id, host, notes, lacks, linked } = await resultOf(session, begun);
        const off = plain.template === true ? 'a template' : 'powered off';
        const state = host === null ? off : `running on ${host}`;
        const text = `Cloned ${source} as ${linked ? 'linked ' : ''}VM ${name} (id ${id}). It is ${state}.\n`;
        session.print({ id, name, host, notes, ...defined({ lacks, linked }) }, () => text);
        for (const one of notes) session.tell(`note: ${one}.`);
      },
    );
}

// `holdfast share create`, which waits until NFS answers.

import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from '@commander-js/extra-typings';
import { HoldfastError } from '../../model/errors.ts';
import { imagePrefix, isImageName } from '../../model/images/image.ts';
import { limits } from '../../model/limits.ts';
import { clientSyntax } from '../../model/vm/share-clients.ts';
import type { Share } from '../../schema/vm/shares.ts';
import { readSshKeys, readUserData } from '../create/cloud-init-files.ts';
import { wholeNumber } from '../shell/arguments.ts';
import { UsageError } from '../shell/failure.ts';
import { vmName } from '../shell/names.ts';
import type { Session } from '../shell/session.ts';
import { defined } from '../shell/settings.ts';
import { withNotes } from '../shell/tables.ts';
import { progressLine, resultOrCancel } from '../tasks/wait-for-task.ts';
import { each, ipArgument, nicArgument } from '../values/device-arguments.ts';
import { diskSize, memorySize } from '../values/quantity-arguments.ts';
import { clientNotes } from './share-text.ts';

const pollMs = 500;
/** A guest that keeps resetting itself would be `starting` forever. */
const patienceMs = 10 * 60_000;

export function addCreate(group: Command, session: Session): void {
  group
    .command('create')
    .description('Create an NFS share, start it, and print the line for fstab')
    .argument('<name>', 'name of the share, and of its VM', vmName)
    .requiredOption('--size <size>', 'size of the disk for its files', diskSize)
    .requiredOption(
      '--nic <card>',
      'its network: bridge=NAME[,vlan=N] or private=NAME',
      nicArgument,
    )
    .requiredOption(
      '--ip <address>',
      'its address: ADDRESS/PREFIX[,gateway=..][,dns=..]',
      ipArgument,
    )
    .option('--client <client>', `who may mount it: ${clientSyntax} (repeatable)`, each(String))
    .option('--image <image>', 'a cloud image of Debian in the library', 'debian-13')
    .option('--policy <name>', "storage policy (default: the cluster's default policy)")
    .option('--storage <storage>', 'a Ceph storage, or `builtin` (default: the default storage)')
    .option('--project <project>', "its project (default: none, or a member's only one)")
    .option('--memory <size>', 'memory of its VM (default: 1GiB)', memorySize)
    .option('--cpus <number>', 'vCPUs of its VM (default: 1)', wholeNumber(1, limits.maxCpus))
    .option('--ssh-key <file>', 'public SSH keys for the user debian (repeatable)', each(String))
    .option('--user-data <file>', 'user data for cloud-init, such as the address of a mirror')
    .option('--no-wait', 'return when its guest has begun to boot')
    .note(
      'Unless the image has nfs-kernel-server and qemu-guest-agent, the guest installs them, and needs a gateway and a name server for that.',
    )
    .examples(
      'holdfast share create files --size 100GiB --nic bridge=br0 \\',
      '    --ip 192.0.2.60/24,gateway=192.0.2.1,dns=192.0.2.1 --client 192.0.2.0/24',
    )
    .action(async (name, { size, ip, client, image, memory, sshKey, userData, wait, ...rest }) => {
      if (ip === 'dhcp') throw new UsageError('A share needs a static address.');
      const body = {
        name,
        sizeBytes: size,
        ip,
        image: isImageName(image) ? image : imagePrefix + image,
        ...rest,
        ...defined({
          clients: client,
          memoryBytes: memory,
          sshKeys: sshKey && (await Promise.all(sshKey.map(readSshKeys))).flat(),
          userData: userData === undefined ? undefined : await readUserData(userData),
        }),
      };
      const { vm } = await resultOrCancel(session, await session.call('POST /v1/shares', { body }));
      const share = await (wait
        ? untilReady(session, vm)
        : session.call('GET /v1/shares/:vm', { vm }));
      const text = `Created share ${name}. It is ${share.state}. The line for a client's /etc/fstab:\n${share.fstab}\n`;
      session.print(share, () => withNotes(text, clientNotes(share)));
    });
}

async function untilReady(session: Session, vm: string): Promise<Share> {
  using line = progressLine(session);
  const untilMs = performance.now() + patienceMs;
  for (;;) {
    const share = await session.call('GET /v1/shares/:vm', { vm });
    const { name, state, problem } = share;
    if (state === 'ready') return share;
    if ((state !== 'starting' && state !== 'down') || performance.now() > untilMs) {
      const text = `Share ${name} was created, but is not ready: ${problem ?? `it is ${state}`}`;
      const hint = `Its guest keeps trying. \`holdfast vm logs ${name}\` shows whether it can install its packages, and \`holdfast share remove ${name}\` gives up.`;
      throw new HoldfastError('timeout', text, { hint });
    }
    line.show(`Waiting until NFS answers on ${name} ...`);
    await sleep(pollMs);
  }
}

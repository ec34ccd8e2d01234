// `holdfast policy ...`: the named storage policies of the cluster.

import { Command } from '@commander-js/extra-typings';
import { deviceClasses } from '../../model/device.ts';
import { type LimitKey, storedLimits } from '../../model/disk-limits.ts';
import { limits } from '../../model/limits.ts';
import { plainName, wholeNumber } from '../shell/arguments.ts';
import { UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { defined } from '../shell/settings.ts';
import { showReply, watchOption } from '../shell/watch.ts';
import { warnOf } from '../tables/pending.ts';
import { policyTable, policyText } from '../tables/policy.ts';
import { limitArgument } from '../values/disk-options.ts';

export function policyCommands(session: Session): Command {
  const policy = new Command('policy')
    .description('Manage storage policies: replicas, striping, provisioning, I/O limits')
    .examples('holdfast policy list');

  addCreate(policy, session);

  policy
    .command('list')
    .description('List the storage policies')
    .examples('holdfast policy list')
    .addOption(watchOption())
    .action(({ watch }) => showReply(session, { watch, text: policyTable }, 'GET /v1/policies'));

  policy
    .command('show')
    .description('Show a storage policy')
    .argument('<name>', 'name of the policy, or `default`')
    .examples('holdfast policy show default')
    .action(async (name) => {
      const found = await session.call('GET /v1/policies/:policy', { policy: name });
      session.print(found, () => `Policy ${policyText(found)}.\n`);
    });

  policy
    .command('default')
    .description('Set the default storage policy')
    .argument('<name>', 'name of the policy')
    .examples('holdfast policy default mirror-3')
    .action(async (name) => {
      const found = await session.call('POST /v1/policies/:policy/default', { policy: name });
      session.print(found, () => `Policy ${policyText(found)}.\n`);
      warnOf(session, found);
    });

  policy
    .command('remove')
    .description('Remove a storage policy; existing disks keep its settings')
    .argument('<name>', 'name of the policy')
    .examples('holdfast policy remove gold')
    .action(async (name) => {
      await session.call('DELETE /v1/policies/:policy', { policy: name });
      session.print({ removed: name }, () => `Removed policy ${name}.\n`);
    });
  return policy;
}

const limit = (key: LimitKey) => (text: string) => limitArgument(key, text);

function addCreate(policy: Command, session: Session): void {
  policy
    .command('create')
    .description('Create a storage policy')
    .argument('<name>', 'name of the policy: lower-case letters, digits, hyphens', plainName)
    .option(
      '--failures-to-tolerate <number>',
      `host failures to survive, 0 to ${limits.maxFailuresToTolerate}; f failures take f+1 replicas and 2f+1 hosts`,
      wholeNumber(0, limits.maxFailuresToTolerate),
    )
    .option(
      '--replicas <number>',
      'copies of the data, from f+1 (the default) to 2f+1; given alone, it chooses the lowest f that fits',
      wholeNumber(1, 2 * limits.maxFailuresToTolerate + 1),
    )
    .option(
      '--stripes <number>',
      'least number of stripes of each replica',
      wholeNumber(1, limits.maxStripes),
      1,
    )
    .option('--thick', 'allocate all space at creation (default: thin)')
    .choiceOption(
      '--class <class>',
      'use only this device class; without it, large devices are used first',
      deviceClasses,
    )
    .option('--iops <number>', 'requests per second on each disk', limit('iops'))
    .option('--read-iops <number>', 'reads per second', limit('readIops'))
    .option('--write-iops <number>', 'writes per second', limit('writeIops'))
    .option(
      '--bandwidth <size>',
      'data per second on each disk, such as 100MiB',
      limit('bandwidth'),
    )
    .option('--read-bandwidth <size>', 'data read per second', limit('readBandwidth'))
    .option('--write-bandwidth <size>', 'data written per second', limit('writeBandwidth'))
    .note(
      'With --replicas 3, data survives two lost devices, but a VM still needs two of the three hosts to run.',
    )
    .examples(
      'holdfast policy create triple --replicas 3',
      'holdfast policy create gold --failures-to-tolerate 2 --stripes 2 --thick',
      'holdfast policy create bronze --failures-to-tolerate 1 --iops 500 --bandwidth 50MiB',
    )
    .action(async (name, { replicas, stripes, thick, class: deviceClass, ...given }) => {
      const failuresToTolerate = given.failuresToTolerate ?? (replicas && Math.floor(replicas / 2));
      if (failuresToTolerate === undefined)
        throw new UsageError('Give --failures-to-tolerate or --replicas.');
      const body = {
        name,
        failuresToTolerate,
        stripes,
        thick: thick === true,
        ...defined({ replicas, deviceClass }),
        ...storedLimits(given),
      };
      const made = await session.call('POST /v1/policies', { body });
      session.print(made, () => `Created policy ${policyText(made)}.\n`);
    });
}

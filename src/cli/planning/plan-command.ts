// `holdfast cluster plan`.

import type { Command } from '@commander-js/extra-typings';
import { limits } from '../../model/limits.ts';
import {
  hostMemoryRange,
  hostStorageRange,
  maxVcpuRatio,
  minHosts,
  planPolicies,
  powerChoices,
} from '../../planning/choices.ts';
import { wholeNumber } from '../shell/arguments.ts';
import { UsageError } from '../shell/failure.ts';
import { type Session, withJson } from '../shell/session.ts';
import { accumulated } from '../values/option-rules.ts';
import { sizeIn } from '../values/quantity-arguments.ts';

export function addPlan(cluster: Command, shell: Session): void {
  cluster
    .command('plan')
    .description('Plan a move from vSphere with an RVTools export, or from a datastore')
    .argument(
      '<files...>',
      'the .xlsx files of exports, their CSV files, or folders of either; or datastores, as folders or ssh:// URLs',
    )
    .option(
      '--cluster <name>',
      'only this vSphere cluster, as NAME or VCENTER/NAME; repeatable',
      accumulated((name) => [name]),
    )
    .choiceOption('--power <state>', 'only the VMs in this power state', powerChoices, 'all')
    .option(
      '--host-cpus <count>',
      'CPUs (threads) of each new host',
      wholeNumber(1, limits.maxHostCpus),
    )
    .option('--host-memory <size>', 'memory of each new host', sizeIn(hostMemoryRange))
    .option(
      '--host-storage <size>',
      'space for replicas in each new host (default: as much as is needed)',
      sizeIn(hostStorageRange),
    )
    .option(
      '--hosts <count>',
      'judge this number of hosts instead of finding one',
      wholeNumber(minHosts, limits.maxHosts),
    )
    .choiceOption('--policy <name>', 'storage policy of all disks (default: mirror)', planPolicies)
    .option(
      '--vcpu-ratio <count>',
      'the most vCPUs for each CPU after a failure',
      wholeNumber(1, maxVcpuRatio),
    )
    .option('--include-blocked', 'also make room for the VMs that cannot be imported yet')
    .option(
      '--rehearse <cases>',
      'none, or cases of `cluster rehearse`, separated by commas (default: the loss of the busiest host)',
      accumulated((text) => text.split(',')),
    )
    .option('--move-file <file>', 'write a new move file for `vm import --file`')
    .option('--ssh-config <file>', 'configuration file for ssh:// (default: ~/.ssh/config)')
    .option('--details', 'list every VM')
    .option('--json', 'the same as --output json')
    .note('This needs no cluster, and sends the export nowhere.')
    .examples(
      'holdfast cluster plan export.xlsx --details',
      'holdfast cluster plan export.xlsx --host-cpus 64 --host-memory 512G',
      'holdfast cluster plan ssh://root@esxi1/vmfs/volumes/ds1 --move-file move.yaml',
    )
    .action(
      async (
        paths,
        {
          cluster: clusters,
          power,
          details = false,
          json,
          rehearse,
          moveFile,
          sshConfig,
          ...sizing
        },
      ) => {
        const session = withJson(shell, json);
        const { hostCpus: cpus, hostMemory: memoryBytes, hostStorage: storageBytes } = sizing;
        const { policy = 'mirror', hosts, vcpuRatio, includeBlocked } = sizing;
        const design =
          cpus && memoryBytes
            ? { host: { cpus, memoryBytes, storageBytes }, policy, hosts, vcpuRatio }
            : undefined;
        const cases = rehearse?.filter((it) => it !== 'none');
        if (design === undefined && (Object.keys(sizing).length > 0 || cases?.length))
          throw new UsageError('To size a cluster, give both --host-cpus and --host-memory.');
        const { runPlan } = await import('./plan-run.ts');
        await runPlan(session, paths, {
          clusters,
          power,
          includeBlocked,
          design,
          cases,
          details,
          moveFile,
          sshConfig,
        });
      },
    );
}

// `holdfast vm top`: the busiest VMs.

import { type Command, Option } from '@commander-js/extra-typings';
import { measureNames, measures } from '../../model/monitoring/busiest.ts';
import type { VmLoad } from '../../schema/monitoring/stats.ts';
import { wholeNumber } from '../shell/arguments.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { tableOf } from '../shell/tables.ts';
import { showView, watchOption } from '../shell/watch.ts';
import { measureCell } from './measure-cell.ts';

export function addTop(vm: Command, session: Session): void {
  vm.command('top')
    .description('List the busiest VMs by CPU, IOPS, throughput, disk latency or network')
    .addOption(
      new Option('--sort <by>', 'put the highest first').choices(measureNames).default('cpu'),
    )
    .option('-n, --limit <count>', 'show at most this many VMs', wholeNumber(1, 100_000), 20)
    .addOption(watchOption())
    .note(
      'The figures are means of the last 10 seconds. LATENCY is that of reads, writes or flushes, whichever is highest.',
    )
    .examples('holdfast vm top', 'holdfast vm top --sort latency --watch')
    .action(async ({ sort, limit, watch }) => {
      const { of } = measures[sort];
      await showView(session, {
        watch,
        async load(client) {
          const { vms } = await client.call('GET /v1/cluster/load');
          return vms
            .map((load) => ({ load, value: of(load) ?? -1 }))
            .sort((a, b) => b.value - a.value || (a.load.name < b.load.name ? -1 : 1))
            .slice(0, limit)
            .map(({ load }) => load);
        },
        text: (vms) => topTable(session.io, vms),
      });
    });
}

function topTable(io: Io, vms: readonly VmLoad[]): string {
  if (vms.length === 0) return 'No running VM has been measured yet.\n';
  return tableOf(io, vms, (vm) => ({
    NAME: vm.name,
    HOST: vm.host,
    ...Object.fromEntries(measureNames.map((name) => [name.toUpperCase(), measureCell(name, vm)])),
  }));
}

// `holdfast demo`: shows a failover on this machine, with real daemons and guests.

import { Command } from '@commander-js/extra-typings';
import { wholeNumber } from '../shell/arguments.ts';
import { AlreadyReported, UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';

export function demoCommand(session: Session): Command {
  return new Command('demo')
    .description(
      'Start a cluster on this machine, kill a host, and watch its VMs restart on the others',
    )
    .option('--hosts <number>', 'Number of hosts', wholeNumber(3, 9), 3)
    .option('--vms <number>', 'Number of VMs (default: 2, or 1 with --debian)', wholeNumber(1, 20))
    .option('--debian', 'Run Debian guests, from an image that is built in a source checkout')
    .option('--ceph', "Start a small Ceph cluster too, and put the VMs' disks on it")
    .option('--json', 'Print the result as one line of JSON, and progress to standard error')
    .option('--keep', 'Leave the cluster running afterwards')
    .option(
      '--dir <dir>',
      'Working directory, which must be new or empty (default: a temporary one)',
    )
    .option('--stop', 'Stop a cluster left by --keep and remove its directory; needs --context')
    .examples(
      'holdfast demo',
      '# Keep the cluster to try commands on it, then remove it',
      'holdfast demo --keep --dir /tmp/demo',
      'holdfast demo --stop --context /tmp/demo/context.yaml',
    )
    .action(async (options) => {
      const { io } = session;
      const json = session.json || options.json === true;
      if (options.stop) {
        const file = session.options.context ?? io.env['HOLDFAST_CONTEXT'];
        if (!file)
          throw new UsageError(
            '--stop needs --context FILE, with the file that `demo --keep` printed.',
          );
        const { stopDemo } = await import('./stop.ts');
        const folder = await stopDemo(file);
        session.print({ stopped: folder }, () => `Stopped the demo and removed ${folder}.\n`);
        return;
      }
      const { runDemo } = await import('./demo.ts');
      const { vms = options.debian ? 1 : 2 } = options;
      const done = await runDemo(session, { ...options, vms, json });
      if (!done) throw new AlreadyReported();
    });
}

// `holdfast cluster qualify`, and `holdfast host accept-device` for a drive that has failed its power test.

import { type Command, InvalidArgumentError } from '@commander-js/extra-typings';
import { HoldfastError } from '../../model/errors.ts';
import { networkSyntax, parseNetworks } from '../../model/qualification/networks.ts';
import { qualificationLimits, type StepName, stepNames } from '../../model/qualification/steps.ts';
import { formatDuration } from '../../model/quantities.ts';
import {
  acceptanceWarning,
  cutWarning,
  disruptionWarning,
  missingText,
} from '../../report/words.ts';
import { assertConfirmed, isInteractive } from '../shell/confirm.ts';
import { UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { hostCommand } from '../shell/subjects.ts';
import { accumulated, refuseForeignOptions } from '../values/option-rules.ts';
import { durationBetween } from '../values/quantity-arguments.ts';
import { follow } from './follow.ts';
import { assertWritable, deliver, type OutputOptions } from './output.ts';
import { listText } from './report-text.ts';

const { loadMs } = qualificationLimits;

const outputNote =
  'The report has numbers in place of names, so that it can be shared. The names go to standard error. The exit status is 0 only if the cluster has passed.';

const withOutputs = (command: Command) =>
  command
    .option('--html <file>', 'also write the report as a page with plots')
    .option('--json <file>', 'also write the report as JSON')
    .option('--details', 'also print all names, and the exact words of doctor and of errors')
    .option('--strict', 'exit with status 1 also if there is a warning');

export function addQualify(cluster: Command, session: Session): void {
  const qualify = withOutputs(cluster.command('qualify'))
    .description('Test the hardware of the cluster, and report what falls short')
    .option('--disruptive', 'also run load and a drill of each host; all VMs must be off')
    .option(
      '--load <duration>',
      `how long the load of --disruptive lasts (default: ${formatDuration(loadMs.default)})`,
      durationBetween(loadMs.min, loadMs.max),
    )
    .option('--pull-power <host>', "test this host's drives while you pull its plug")
    .option(
      '--network <network>',
      'also probe BRIDGE[:VLANS][,mtu=N] from each host; repeatable',
      accumulated(networksIn),
    )
    .option(
      '--only <steps>',
      `only these steps, separated by commas: ${stepNames.join(', ')}`,
      accumulated(stepsIn),
    )
    .option('-y, --yes', 'do not ask for confirmation')
    .option('--no-wait', 'return when the task has begun')
    .conflicts('html', 'json', 'strict', 'details', 'pullPower')
    .note(
      'Without options, only the harmless steps run. --pull-power alone runs only the power test. Ctrl-C cancels the run, and prints what it has found.',
    )
    .note(outputNote)
    .examples(
      'holdfast cluster qualify --network br0:10,20-23 --html report.html',
      'holdfast cluster qualify --disruptive --load 1h',
      'holdfast cluster qualify --pull-power h2',
    )
    .action(async (options) => {
      const { disruptive, pullPower, only, load } = options;
      if (load !== undefined && !disruptive) throw new UsageError('--load needs --disruptive.');
      if (only?.includes('power') && !pullPower)
        throw new UsageError('The step power needs --pull-power.');
      assertWritable(options);
      const risks = [disruptive && disruptionWarning, pullPower && cutWarning(pullPower)].filter(
        Boolean,
      );
      if (risks.length > 0)
        await confirmRisk(session, risks.join(' '), 'The qualification', options.yes);
      const body = { disruptive, pullPower, only, loadMs: load, networks: options.network };
      const begun = await session.call('POST /v1/qualifications', { body });
      const line = `Qualifying the cluster: task ${begun.id}.`;
      if (!options.wait)
        return session.print(
          begun,
          () =>
            `${line}\nSee its report with \`holdfast cluster qualify show\`, or end it with \`holdfast task cancel ${begun.id}\`.\n`,
        );
      session.tell(line);
      const { run, warnings } = await follow(session, begun, options);
      deliver(session, run, options, warnings);
    });
  qualify.hook('preAction', refuseForeignOptions);
  addViews(qualify, session, () => qualify.opts());
}

/** Commander gives the options of `show` to its parent, which has the same. */
function addViews(qualify: Command, session: Session, options: () => OutputOptions): void {
  async function list() {
    const found = await session.call('GET /v1/qualifications');
    if (found.missing.length > 0) session.io.err(`warning: ${missingText(found.missing)}\n`);
    return found;
  }
  qualify
    .command('list')
    .description('List the qualifications')
    .examples('holdfast cluster qualify list')
    .action(async () => session.print(await list(), (found) => listText(session.io, found)));
  withOutputs(qualify.command('show'))
    .description("Show a qualification's report")
    .argument('[id]', 'id of the qualification (default: the latest)')
    .note(outputNote)
    .examples('holdfast cluster qualify show --html report.html')
    .action(async (given) => {
      assertWritable(options());
      const id = given ?? (await list()).qualifications[0]?.id;
      const hint = 'Run `holdfast cluster qualify`.';
      if (id === undefined)
        throw new HoldfastError('unknown-task', 'No qualification was found', { hint });
      deliver(session, await session.call('GET /v1/qualifications/:id', { id }), options());
    });
}

export function addAcceptDevice(group: Command, session: Session): void {
  hostCommand(group, 'accept-device')
    .description('End the warning about a device that lost writes in a power test')
    .argument('<device>', 'path or id of the device, or "main"')
    .option('-y, --yes', 'do not ask for confirmation')
    .note(`${acceptanceWarning} The warning returns if the device fails another test.`)
    .examples('holdfast host accept-device h2 /mnt/nvme1')
    .action(async (host, device, { yes }) => {
      await confirmRisk(session, acceptanceWarning, 'Accepting the device', yes);
      const written = await session.call('POST /v1/hosts/:host/devices/:device/accept', {
        host,
        device,
      });
      session.print(
        { host, device, ...written },
        () => `Accepted the device ${device} of ${host}.\n`,
      );
    });
}

async function confirmRisk(
  session: Session,
  risk: string,
  what: string,
  yes = false,
): Promise<void> {
  if (yes) return session.tell(risk);
  if (!isInteractive(session.io)) throw new UsageError(risk, 'Add --yes to confirm.');
  await assertConfirmed(session.io, `${risk} Go on?`, what, 'Nothing was changed.');
}

function networksIn(text: string) {
  const networks = parseNetworks(text);
  if (networks === null) throw new InvalidArgumentError(`Expected ${networkSyntax}.`);
  return networks;
}

function stepsIn(text: string): StepName[] {
  return [...new Set(text.split(','))].map((name) => {
    const step = stepNames.find((it) => it === name.trim());
    if (step !== undefined) return step;
    throw new InvalidArgumentError(`"${name}" is not one of ${stepNames.join(', ')}.`);
  });
}

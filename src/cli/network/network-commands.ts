// `holdfast network ...`: the ports, bonds, bridges and VLANs of the hosts.

import { Command } from '@commander-js/extra-typings';
import { HoldfastError } from '../../model/errors.ts';
import { isChanging } from '../../model/network/host-change.ts';
import { vlanBounds, vlanLimits } from '../../model/network/vlan-ranges.ts';
import { counted } from '../../model/text/counted.ts';
import type {
  NetworkChangeReply,
  NetworkPlan,
  NetworkRequest,
} from '../../schema/network/host-network.ts';
import { followRollout } from '../maintenance/follow-rollout.ts';
import { assertConfirmed, isInteractive } from '../shell/confirm.ts';
import { AlreadyReported, Refusals, UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { defined } from '../shell/settings.ts';
import { showReply, showView, watchOption } from '../shell/watch.ts';
import { accumulated } from '../values/option-rules.ts';
import { currentText, networksText, planText, statusText } from './network-text.ts';

const names = accumulated((text: string) => text.split(','));
const goesOn =
  'The change goes on after Ctrl-C. The exit status is 1 if it is refused or stops early.';

interface ChangeOptions {
  readonly dryRun?: true;
  readonly hosts?: string[];
  readonly yes?: true;
  readonly wait: boolean;
}

function changeCommand(parent: Command, verb: string) {
  return parent
    .command(verb)
    .option('--dry-run', 'only show the plan')
    .option('--hosts <names>', 'only these hosts, in this order, separated by commas', names)
    .option('-y, --yes', 'do not ask for confirmation')
    .option('--no-wait', 'return at once');
}

export function networkCommands(session: Session): Command {
  const network = new Command('network')
    .description('Manage the ports, bonds, bridges and VLANs of the hosts')
    .examples('holdfast network show', 'holdfast network apply network.yaml');
  addViews(network, session);
  addChanges(network, session);
  return network;
}

function addViews(network: Command, session: Session): void {
  network
    .command('show')
    .description("Show each host's interfaces, with their links and neighbour switches")
    .argument('[host]', 'only this host')
    .addOption(watchOption())
    .note('A host knows its neighbour switches if it runs lldpd.')
    .examples('holdfast network show', 'holdfast network show h2')
    .action(async (host, { watch }) => {
      await showView(session, {
        watch,
        async load(client) {
          const hosts = (await client.call('GET /v1/network')).filter(
            ({ name }) => name === (host ?? name),
          );
          if (hosts.length === 0)
            throw new HoldfastError('unknown-host', `There is no host ${host}`);
          return hosts;
        },
        text: (hosts) => networksText(session.io, hosts),
      });
    });
  network
    .command('export')
    .description('Print a network file that describes the hosts as they are')
    .examples('holdfast network export > network.yaml')
    .action(async () => {
      const { networkFileText } = await import('../../yaml/network-file.ts');
      const file = await session.call('GET /v1/network/file');
      session.print(file, networkFileText);
      for (const { name } of await session.call('GET /v1/hosts'))
        if (!Object.hasOwn(file.hosts, name))
          session.tell(`${name} is left out, because it does not answer.`);
    });
  network
    .command('status')
    .description('Show the progress of the last change')
    .addOption(watchOption())
    .examples('holdfast network status')
    .action(({ watch }) =>
      showReply(session, { watch, text: statusText }, 'GET /v1/network/change'),
    );
}

function addChanges(network: Command, session: Session): void {
  changeCommand(network, 'apply')
    .description('Give the hosts the networks of a file, one host at a time')
    .argument('<file>', 'the network file, or - for standard input')
    .option(
      '--take-over',
      'take over interfaces that another program manages, or that were set up by hand',
    )
    .option('--allow-downtime', 'go on although a host cannot be emptied, or the cluster needs it')
    .note(
      `A host that no longer hears all it heard before rolls back, and the change stops there. ${goesOn}`,
    )
    .examples(
      'holdfast network apply network.yaml --dry-run',
      'holdfast network apply network.yaml',
    )
    .action(async (path, { takeOver, allowDowntime, ...options }) => {
      const { networkFileKind, readNetworkFile } = await import('../../yaml/network-file.ts');
      const { readYamlText } = await import('../../yaml/text-file.ts');
      const { file, located } = readNetworkFile(await readYamlText(path, networkFileKind), path);
      await change(session, defined({ file, takeOver, allowDowntime }), options, located);
    });
  for (const [verb, description] of [
    ['add', 'Add VLANs for guests to a bridge on all hosts'],
    ['remove', 'Remove VLANs that no VM uses from a bridge on all hosts'],
  ] as const) {
    changeCommand(network, `${verb}-vlan`)
      .description(description)
      .argument('<bridge>', 'name of the bridge')
      .argument('<vlans...>', 'VLANs, such as 20 or 100-199')
      .note(`No guest is moved. ${goesOn}`)
      .examples(`holdfast network ${verb}-vlan br0 20`)
      .action(async (bridge, words, options) => {
        const ranges = words.flatMap((word) => word.split(','));
        const bad = ranges.find((range) => vlanBounds(range) === null);
        if (bad !== undefined)
          throw new UsageError(
            `${bad} is no VLAN from ${vlanLimits.first} to ${vlanLimits.last}, and no range of them.`,
            '',
          );
        await change(session, { vlans: { bridge, [verb]: ranges } }, options, ({ text }) => text);
      });
  }
  network
    .command('cancel')
    .description('Stop a change, or give up one that has failed')
    .note('A host that is trying the change rolls back. Those that have kept it stay changed.')
    .examples('holdfast network cancel')
    .action(() => showReply(session, { text: statusText }, 'POST /v1/network/change/cancel'));
}

async function change(
  session: Session,
  wanted: NetworkRequest,
  { hosts, dryRun, yes, wait }: ChangeOptions,
  located: (refusal: NetworkPlan['refusals'][number]) => string,
): Promise<void> {
  const { io } = session;
  const body = { ...wanted, ...defined({ hosts }) };
  const plan = await session.during(
    'asking the hosts',
    session.call('POST /v1/network/plan', { body }),
  );
  const isIdle = plan.hosts.length === 0 && plan.refusals.length === 0;
  const shown = isIdle ? 'The hosts have these networks already.\n' : planText(plan);
  if (dryRun) session.print(plan, () => shown);
  else if (!session.json) io.out(shown);
  if (plan.refusals.length > 0) throw new Refusals(plan.refusals.map(located));
  if (dryRun) return;
  const what = `${counted(plan.hosts.length, 'host')} will be changed.`;
  if (!yes && !isIdle && !isInteractive(io)) throw new UsageError(what, 'Add --yes to confirm.');
  if (!yes && !isIdle)
    await assertConfirmed(io, `${what} Go on?`, 'The change', 'Nothing was changed.');
  const first = await session.call('POST /v1/network/change', { body: { ...body, plan: plan.id } });
  const status = wait && !isIdle ? await follow(session, first) : first;
  session.print(status, () => (isIdle ? '' : statusText(io, status)));
  if (wait && status.state !== 'done') throw new AlreadyReported();
}

function follow(session: Session, first: NetworkChangeReply): Promise<NetworkChangeReply> {
  session.tell('The change goes on if this command ends. `holdfast network status` shows it.');
  return followRollout(session, first, {
    async load() {
      const status = await session.call('GET /v1/network/change');
      if (status.id === first.id) return status;
      throw new HoldfastError(
        'conflict',
        'Another change of the network has taken the place of this one',
        { hint: '' },
      );
    },
    isAtWork: ({ state }) => isChanging(state),
    text: currentText,
  });
}

// `holdfast host fence-agent ...`: the agent with which HA switches a silent host off.

import { type Command, Option } from '@commander-js/extra-typings';
import { fencePrograms, optionsText, parseOptions } from '../../model/ha/fence-agent.ts';
import type { FenceAgentReply, FenceAgentTestReply } from '../../schema/cluster/fence-agents.ts';
import { passwordFileOption, readPassword } from '../access/prompts.ts';
import { AlreadyReported, UsageError } from '../shell/failure.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { pairs } from '../shell/tables.ts';
import { changeText } from '../tables/pending.ts';

export function addFenceAgent(parent: Command, session: Session): void {
  const group = parent
    .command('fence-agent')
    .description('Let HA switch a silent host off, so that its VMs on NFS 3 or a SAN can restart')
    .examples('holdfast host fence-agent show h1');

  group
    .command('set')
    .description("Set a host's fence agent, and test it")
    .argument('<host>', 'name of the host')
    .addOption(
      new Option('--agent <program>', "the agent, from Debian's fence-agents")
        .choices(fencePrograms)
        .default('fence_redfish' as const),
    )
    .requiredOption('--address <address>', "name or IP address of the host's controller (BMC)")
    .requiredOption('--username <name>', 'the account on the controller')
    .addOption(passwordFileOption())
    .option('--option <name=value...>', 'more options of the agent, such as ssl_insecure=1')
    .note(
      'It replaces the whole setting, and switches nothing off. If the test fails, the agent stays set and the exit status is 1.',
    )
    .examples('holdfast host fence-agent set h1 --address 10.0.9.1 --username fence')
    .action(async (host, { agent, address, username, passwordFile, option = [] }) => {
      const password = await readPassword(session.io, 'Password', passwordFile);
      if (password === '') throw new UsageError('The password is empty.', '');
      const body = { agent, address, username, password, options: parseOptions(option) };
      const saved = await session.call('PUT /v1/hosts/:host/fence-agent', { host, body });
      const text = `Set the fence agent of ${saved.host}.\n${testText(session.io, saved)}`;
      session.print(saved, () => changeText(session.io, text.trimEnd(), saved));
      if (hasFailed(saved)) throw new AlreadyReported();
    });

  group
    .command('show')
    .description("Show a host's fence agent, without its password")
    .argument('<host>', 'name of the host')
    .examples('holdfast host fence-agent show h1')
    .action(async (host) => {
      const shown = await session.call('GET /v1/hosts/:host/fence-agent', { host });
      session.print(shown, () => agentText(session.io, shown));
    });

  group
    .command('test')
    .description("Ask a host's fence agent for the power state, from other hosts")
    .argument('<host>', 'name of the host')
    .note('Nothing is switched off. The exit status is 1 if the agent does not work.')
    .examples('holdfast host fence-agent test h1')
    .action(async (host) => {
      const test = await session.call('POST /v1/hosts/:host/fence-agent/test', { host });
      session.print(test, () => testText(session.io, test));
      if (hasFailed(test)) throw new AlreadyReported();
    });

  group
    .command('remove')
    .description("Forget a host's fence agent, so that HA never switches the host off")
    .argument('<host>', 'name of the host')
    .examples('holdfast host fence-agent remove h1')
    .action(async (host) => {
      const saved = await session.call('DELETE /v1/hosts/:host/fence-agent', { host });
      session.print(saved, () => changeText(session.io, `${host} has no fence agent now.`, saved));
    });
}

function hasFailed({ problem, results }: FenceAgentTestReply): boolean {
  return problem !== null || results.length === 0 || results.some((it) => it.problem !== null);
}

function testText(io: Io, { problem, results }: FenceAgentTestReply): string {
  const rows = results.map(
    (it) => [`From ${it.from}`, it.problem ?? `the power is ${it.power}`] as const,
  );
  if (results.some((it) => it.problem !== null)) return pairs(io, rows);
  const rest = problem ?? (rows.length === 0 ? 'No other host is up to test it' : null);
  return pairs(io, rows) + (rest === null ? '' : `${rest}.\n`);
}

function agentText(io: Io, { host, fenceAgent, problem }: FenceAgentReply): string {
  if (fenceAgent === null) return `${host} has no fence agent.\n`;
  return pairs(io, [
    ['Agent', fenceAgent.agent],
    ['Address', fenceAgent.address],
    ['User name', fenceAgent.username],
    ['Options', optionsText(fenceAgent.options) || 'none'],
    ['Problem', problem ?? 'none known'],
  ]);
}

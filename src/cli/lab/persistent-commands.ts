// `holdfast lab up|status|exec`: a persistent lab, which keeps running until `lab down`.

import { spawnSync } from 'node:child_process';
import type { Command } from '@commander-js/extra-typings';
import { createClient } from '../../api/client/client.ts';
import { inHost } from '../../lab/infra/namespaces.ts';
import { isCreatorRunning, type LabRecord, labs, registerLab, remove } from '../../lab/labs.ts';
import { bringUp, contextOf, socketOf } from '../../lab/persistent-lab.ts';
import { holdfast } from '../../lab/program.ts';
import { AlreadyReported, UsageError } from '../shell/failure.ts';
import { startReaper } from '../shell/process/reaper.ts';
import { interruption } from '../shell/process/signals.ts';
import type { Session } from '../shell/session.ts';
import { millisecondsUpTo } from '../values/quantity-arguments.ts';
import { readLabScenario } from './lab-scenario.ts';

export function addUp(command: Command, session: Session): void {
  command
    .command('up')
    .description("Start a scenario's cluster and VMs and leave them running")
    .argument('<file>', 'Scenario file; its steps and checks are ignored')
    .option(
      '--guest-interval <ms>',
      "Milliseconds between a guest's writes; 0 for no pause",
      millisecondsUpTo(3_600_000),
    )
    .option('--ui', 'Turn remote access on, and relay a loopback port to each host')
    .examples('holdfast lab up scenarios/failover/3-failover-a-host-dies.yaml')
    .action(async (file, options) => {
      const { io } = session;
      const scenario = await readLabScenario(io, file);
      const hosts = scenario.cluster.hosts.map(({ name }) => name);
      const lab = registerLab({ kind: 'up', scenario: scenario.name, hosts });
      const reaper = startReaper(holdfast, ['lab', 'down', lab.id]);
      const stop = interruption('The lab');
      const say = (text: string): void => io.err(`${text}\n`);
      const guestIntervalMs = options.guestInterval ?? null;
      const work = bringUp({
        lab,
        scenario,
        guestIntervalMs,
        ui: options.ui === true,
        signal: stop.signal,
        say,
      });
      try {
        await Promise.race([work, stop.promise]);
      } catch (error) {
        stop.abort(new Error('the lab is shutting down'));
        await work.catch(() => undefined);
        await remove(lab);
        throw error;
      } finally {
        stop.release();
        await reaper.dismiss();
      }
      const urls = await work;
      session.print(
        { ...lab, context: contextOf(lab), urls },
        () => explain(lab) + explainUi(lab, urls),
      );
    });
}

function explain(lab: LabRecord): string {
  const host = lab.hosts[0] ?? 'h1';
  return `Lab ${lab.id} is running. Connect to it with:
  holdfast --context ${contextOf(lab)} cluster status
Run a command on a host, for example to disconnect it:
  holdfast lab exec ${host} -- ip link set storage0 down
  holdfast lab exec ${host} -- holdfast vm list
Show it, or remove it, with:
  holdfast lab status
  holdfast lab down
`;
}

function explainUi(lab: LabRecord, urls: Readonly<Record<string, string>>): string {
  const lines = Object.entries(urls).map(([host, url]) => `  ${host}  ${url}\n`);
  if (lines.length === 0) return '';
  const login = `For a login link, run:\n  holdfast --context ${contextOf(lab)} ui\n`;
  return `The hosts serve the web UI at:\n${lines.join('')}${login}`;
}

export function addStatus(command: Command, session: Session): void {
  command
    .command('status')
    .description('List the labs on this machine, with their hosts and VMs')
    .examples('holdfast lab status')
    .action(async () => {
      const found = await Promise.all(
        labs().map(async (lab) => ({ ...lab, ...(await look(lab)) })),
      );
      session.print(found, () => (found.length === 0 ? 'No labs.\n' : found.map(text).join('')));
    });
}

interface Look {
  /** `left`: the command that made the lab was killed; `lab down` removes what is left. */
  readonly state: 'running' | 'standing' | 'left';
  readonly answering: readonly string[];
  readonly vms: readonly { name: string; power: string; host: string | null }[];
}

async function look(lab: LabRecord): Promise<Look> {
  const state = lab.kind === 'up' ? 'standing' : isCreatorRunning(lab) ? 'running' : 'left';
  const asked = lab.hosts.map(async (host) => {
    const client = createClient([socketOf(lab, host)], { questionTimeoutMs: 1000 });
    return { host, vms: await client.vms() };
  });
  const answers = (await Promise.allSettled(asked)).flatMap((one) =>
    one.status === 'fulfilled' ? [one.value] : [],
  );
  const vms = answers[0]?.vms.map(({ name, power, host }) => ({ name, power, host })) ?? [];
  return { state, answering: answers.map(({ host }) => host), vms };
}

function text({ id, scenario, folder, hosts, state, answering, vms }: LabRecord & Look): string {
  const lines = [
    `${id}  ${state}  ${scenario}`,
    `  folder ${folder}`,
    `  hosts ${hosts.map((host) => (answering.includes(host) ? host : `${host} (not responding)`)).join(', ')}`,
    ...vms.map(
      ({ name, power, host }) => `  ${name} ${power}${host === null ? '' : ` on ${host}`}`,
    ),
  ];
  return `${lines.join('\n')}\n`;
}

export function addExec(command: Command): void {
  command
    .command('exec')
    .description("Run a command in a lab host's network namespace")
    .argument('<host>', 'Host name, such as h1')
    .argument('<command...>', "Command, after `--`; `holdfast` connects to this host's daemon")
    .option('--lab <lab>', 'Lab ID; needed if several labs are running')
    .examples(
      'holdfast lab exec h1 -- holdfast vm list',
      '# Disconnect h1 from the storage network',
      'holdfast lab exec h1 -- ip link set storage0 down',
    )
    .action((host, words, options) => {
      const lab = theOne(options.lab);
      if (!lab.hosts.includes(host)) {
        throw new UsageError(
          `The lab has no host ${host}.`,
          `Its hosts are ${lab.hosts.join(', ')}.`,
        );
      }
      const [first = '', ...rest] = words;
      const inner = first === 'holdfast' ? [process.execPath, holdfast, ...rest] : words;
      const [program = '', ...args] = [...inHost(lab.id, host), ...inner];
      const context = `${lab.folder}/${host}/context.yaml`;
      const { status, error } = spawnSync(program, args, {
        stdio: 'inherit',
        env: { ...process.env, HOLDFAST_CONTEXT: context },
      });
      if (error !== undefined) throw error;
      if (status !== 0) throw new AlreadyReported();
    });
}

function theOne(id: string | undefined): LabRecord {
  const found = labs().filter((lab) => (id === undefined ? lab.kind === 'up' : lab.id === id));
  const [lab, ...others] = found;
  if (lab === undefined)
    throw new UsageError('No such lab is running.', 'See `holdfast lab status`.');
  if (others.length > 0)
    throw new UsageError('Several labs are running.', 'Choose one with --lab.');
  return lab;
}

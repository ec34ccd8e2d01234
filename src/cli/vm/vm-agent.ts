// `holdfast vm agent`: commands for a guest's agent. The VM comes before the action, so the actions are not subcommands.

import { Argument, type Command } from '@commander-js/extra-typings';
import { agentLimits } from '../../model/vm/guest-agent.ts';
import { passwordFileOption, readNewPassword } from '../access/prompts.ts';
import { AlreadyReported, UsageError } from '../shell/failure.ts';
import { readInput } from '../shell/input.ts';
import type { Session } from '../shell/session.ts';
import { vmCommand } from '../shell/subjects.ts';
import { durationUpTo } from '../values/quantity-arguments.ts';

interface Invocation {
  readonly vm: string;
  readonly words: readonly string[];
  readonly timeoutMs: number;
  readonly inputFile?: string;
  readonly passwordFile?: string;
}

const actions = { ping, exec, 'set-password': setPassword };

export function addAgent(parent: Command, session: Session): void {
  const { defaultTimeoutMs, maxTimeoutMs } = agentLimits;
  vmCommand(parent, 'agent')
    .description('Run a program or set a password in a guest, through its agent')
    .addArgument(
      new Argument('<action>', 'what to do').choices(['ping', 'exec', 'set-password'] as const),
    )
    .argument('[words...]', 'exec: the program and its arguments, after --; set-password: the user')
    .option(
      '--timeout <duration>',
      `how long to wait (default: ${defaultTimeoutMs / 1000}s)`,
      durationUpTo(maxTimeoutMs),
    )
    .option(
      '--input-file <file>',
      "with exec, a text file for the program's input, or - for standard input",
    )
    .addOption(passwordFileOption())
    .note('The guest must run qemu-guest-agent. The exit status is 1 if the program fails.')
    .examples(
      'holdfast vm agent web ping',
      'holdfast vm agent web exec -- df -h',
      'holdfast vm agent web set-password root',
    )
    .action(async (vm, action, words, { timeout = defaultTimeoutMs, ...files }) => {
      if (files.inputFile !== undefined && action !== 'exec')
        throw new UsageError('--input-file is only for exec.');
      if (files.passwordFile !== undefined && action !== 'set-password')
        throw new UsageError('--password-file is only for set-password.');
      await actions[action](session, { vm, words, timeoutMs: timeout, ...files });
    });
}

async function ping(session: Session, { vm, words, timeoutMs }: Invocation): Promise<void> {
  if (words.length > 0) throw new UsageError('ping takes no arguments.');
  const info = await session.call('POST /v1/vms/:vm/agent/ping', { vm, body: { timeoutMs } });
  session.print(info, () => `The guest agent of VM ${vm} answers (version ${info.version}).\n`);
}

async function exec(session: Session, invocation: Invocation): Promise<void> {
  const { vm, words, timeoutMs, inputFile } = invocation;
  const [program, ...args] = words;
  if (program === undefined) throw new UsageError('exec needs a program.');
  const input = inputFile === undefined ? '' : await readInput('The input file', inputFile);
  const body = { program, args, input, timeoutMs };
  const end = await session.call('POST /v1/vms/:vm/agent/exec', { vm, body });
  session.print(end, () => withUnixLines(end.stdout));
  if (!session.json) {
    const { io } = session;
    const cut = `was truncated to ${agentLimits.maxOutputBytes / 1024} KiB`;
    if (end.stderr !== '') io.err(withUnixLines(end.stderr).replace(/\n?$/, '\n'));
    if (end.stdoutTruncated) io.err(`warning: Standard output ${cut}.\n`);
    if (end.stderrTruncated) io.err(`warning: Standard error ${cut}.\n`);
    if (end.exitCode === null) io.err(`error: ${program} was ended by signal ${end.signal}.\n`);
    else if (end.exitCode !== 0) io.err(`error: ${program} exited with code ${end.exitCode}.\n`);
  }
  if (end.exitCode !== 0) throw new AlreadyReported();
}

/** The carriage returns of a Windows guest would be printed as escapes, like all control characters. */
function withUnixLines(text: string): string {
  return text.replaceAll('\r\n', '\n');
}

async function setPassword(session: Session, invocation: Invocation): Promise<void> {
  const { vm, words, timeoutMs, passwordFile } = invocation;
  const [user] = words;
  if (user === undefined || words.length > 1) {
    throw new UsageError(
      'set-password takes one argument: the user.',
      'It asks for the password, or reads it from --password-file.',
    );
  }
  const body = { user, password: await readNewPassword(session.io, passwordFile), timeoutMs };
  await session.call('POST /v1/vms/:vm/agent/set-password', { vm, body });
  session.print({ vm, user }, () => `Set the password of ${user} in VM ${vm}.\n`);
}

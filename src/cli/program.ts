// The command tree, the global options, and the mapping from outcomes to exit statuses. Nothing here exits the process,
// so tests can call it.

import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { Command, CommanderError, type CommandUnknownOpts } from '@commander-js/extra-typings';
import { capitalised } from '../model/text/state-words.ts';
import { version } from '../model/version.ts';
import { headingOf, loadGroups } from './command-groups.ts';
import { addCompletion } from './completion/completion-command.ts';
import { outlineOf } from './loading/outline.ts';
import type { CommandGroup } from './loading/parts.ts';
import { withCsv } from './shell/csv-output.ts';
import { exitStatus, printFailure, UsageError } from './shell/failure.ts';
import { isStructured, loadFormat } from './shell/formats.ts';
import { helpConfiguration } from './shell/help.ts';
import type { Io } from './shell/io.ts';
import { createSession } from './shell/session.ts';
import { guarded } from './shell/terminal.ts';
import { addAliases } from './syntax/aliases.ts';
import { outputOption, withOutputFirst } from './syntax/output-option.ts';
import { scanLine } from './syntax/scan-line.ts';
import { addOptionRules } from './values/option-rules.ts';

/** Runs one command; resolves with its exit status and never rejects. */
export async function runCli(args: readonly string[], rawIo: Io): Promise<number> {
  const io = guarded(rawIo);
  const program = createProgram(io, await loadGroups(args), args);
  const { args: line, format } = withOutputFirst(program, args);
  await loadFormat(format);
  try {
    assertUtf8(args);
    await program.parseAsync(line, { from: 'user' });
    return exitStatus.done;
  } catch (error) {
    if (!(error instanceof CommanderError)) return printFailure(io, error, format);
    // Commander reports help and version as errors, too. Unrequested help means that the command is missing.
    if (error.exitCode === 0) return exitStatus.done;
    if (error.code === 'commander.help') {
      if (!isStructured(format)) return exitStatus.wrongUsage;
      return printFailure(io, new UsageError('The command is missing.'), format);
    }
    return printFailure(io, new UsageError(sentence(error.message)), format);
  }
}

export function createProgram(
  io: Io,
  groups: readonly CommandGroup[],
  args: readonly string[] = [],
): Command {
  const program = new Command('holdfast')
    .description('Keeps virtual machines running when hosts, networks or disks fail.')
    .version(version, '-V, --version', 'print the version')
    .option(
      '--context <file>',
      'file that lists the API sockets of hosts (default: $HOLDFAST_CONTEXT)',
    )
    .option('--socket <path>', 'API socket of one host, instead of a context file')
    .addOption(outputOption())
    .examples('holdfast cluster status', 'holdfast vm list -o json');
  const session = createSession(withCsv(program, io), () => program.opts());
  for (const group of groups) program.addCommand(group(session));
  addCompletion(program, io);
  program
    .command('__outline', { hidden: true })
    .action(() => io.out(JSON.stringify(groups.map((group) => outlineOf(group(session))))));
  for (const command of program.commands) command.helpGroup(headingOf(command.name()));
  program.commandsGroup(headingOf('help')).helpCommand(true);
  addAliases(program);
  // `disk serve` has its own `--socket`, so the other global options must come before the command.
  if (scanLine(program, args).command.name() === 'serve') program.enablePositionalOptions();
  prepare(program, io);
  return program;
}

/** Applies the settings that commander does not pass on to commands added with `addCommand`. */
function prepare(command: CommandUnknownOpts, io: Io): void {
  addOptionRules(command, io);
  command.configureHelp(helpConfiguration);
  command.exitOverride().configureOutput({
    writeOut: (text) => io.out(text),
    writeErr: (text) => io.err(text),
    outputError: () => undefined,
  });
  for (const inner of command.commands) prepare(inner, io);
}

function sentence(message: string): string {
  // oxlint-disable-next-line holdfast/no-message-matching -- Commander's message
  const text = message.replace(/^error: /, '').trim();
  const ended = /[.)?]$/.test(text) ? text : `${text}.`;
  return capitalised(ended);
}

/** Refuses a command line that is not UTF-8. Node has already replaced its invalid bytes with U+FFFD, which would then
 * be stored in a path or a value. */
function assertUtf8(args: readonly string[]): void {
  const garbled = args.find((arg) => arg.includes('\ufffd'));
  // The user may have typed that very character.
  if (garbled === undefined || isUtf8(readFileSync('/proc/self/cmdline'))) return;
  throw new UsageError(
    `The argument "${garbled}" is not UTF-8.`,
    'Use a UTF-8 locale, or rename the file.',
  );
}

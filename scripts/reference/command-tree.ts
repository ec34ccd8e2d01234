// Walks the CLI's command tree and reads back what its help says.

import type { CommandUnknownOpts } from '@commander-js/extra-typings';
import { loadGroups } from '../../src/cli/command-groups.ts';
import { createProgram } from '../../src/cli/program.ts';

export type AnyCommand = CommandUnknownOpts;

const groups = await loadGroups();

/** The real command tree, with its output discarded. */
export function silentProgram(args: readonly string[] = []): AnyCommand {
  const closed = new AbortController().signal;
  const io = { out() {}, err() {}, closed, errIsTerminal: false, env: {} };
  return createProgram({ ...io, style: (_format, text) => text }, groups, args);
}

/** The command and all visible commands below it, depth first. */
export function commandsOf(command: AnyCommand): AnyCommand[] {
  const visible = command.createHelp().visibleCommands(command);
  return [command, ...command.commands.filter((one) => visible.includes(one)).flatMap(commandsOf)];
}

export function fullName(command: AnyCommand): string {
  return command.parent === null ? command.name() : `${fullName(command.parent)} ${command.name()}`;
}

/** Splits what follows the options in `--help` into notes and the lines of the examples. */
export function helpEpilogue(command: AnyCommand): { notes: string; examples: string } {
  let help = '';
  command.configureOutput({ writeOut: (text) => (help += text) }).outputHelp();
  const [notes = '', examples = ''] = help
    .slice(command.helpInformation().length)
    .split(/^Examples?:\n/m);
  return { notes: notes.trim(), examples: examples.replace(/^ {2}/gm, '').trim() };
}

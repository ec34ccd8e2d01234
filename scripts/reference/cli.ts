// docs/reference/cli.md: every command with its arguments, options and examples, as `--help` has them.

import { defaultSocket } from '../../src/cli/shell/context.ts';
import { irreversible } from '../../src/model/irreversible.ts';
import { exitStatusTable } from './catalogues.ts';
import {
  type AnyCommand,
  commandsOf,
  fullName,
  helpEpilogue,
  silentProgram,
} from './command-tree.ts';
import { valueTypes } from './keys.ts';
import { block, code, link, page, table } from './markdown.ts';

const shortName = (command: AnyCommand): string => fullName(command).replace('holdfast ', '');

function parameterTable(command: AnyCommand): string {
  const help = command.createHelp();
  const args = command.registeredArguments.map((one) => [
    code(one.name()),
    help.argumentDescription(one),
  ]);
  const options = command.options
    .filter(({ hidden }) => !hidden)
    .map((one) => [code(one.flags), help.optionDescription(one)]);
  const rows = [...args, ...options].map(([term = '', text = '']) => [
    term,
    text.replace(/\((?:choices|default): .*\)/, (part) => part.replace(/"([^" ]+)"/g, '`$1`')),
  ]);
  return table([args.length === 0 ? 'Option' : 'Argument or option', 'Meaning'], rows);
}

function commandSection(command: AnyCommand): string[] {
  const isTop = command.parent?.parent === null;
  const title = [
    `${isTop ? '##' : '###'} ${shortName(command)}`,
    `${command.description().replace(/\.$/, '')}.`,
  ];
  const { notes, examples } = helpEpilogue(command);
  const isPreformatted = /^ /m.test(notes);
  const noteText = isPreformatted ? block('text', notes) : notes;
  if (command.commands.length > 0 && command.options.length === 0) return [...title, noteText];
  return [
    ...title,
    code(command.createHelp().commandUsage(command)),
    parameterTable(command),
    noteText,
    block('sh', examples),
  ];
}

export function cliPage(): string {
  const program = silentProgram();
  const commands = commandsOf(program).slice(1);
  const index = commands
    .filter(({ parent }) => parent === program)
    .map((group) => {
      const leaves = commandsOf(group).filter((one) => one !== group && one.commands.length === 0);
      const links = leaves.map((one) =>
        link(shortName(one).slice(group.name().length + 1), shortName(one)),
      );
      return [link(group.name()), links.join(', ')];
    });
  return page('Command line', 'src/cli', [
    '`holdfast COMMAND --help` prints the same as this page.',
    table(['Command', 'Subcommands'], index),
    `${valueTypes.size}\n${valueTypes.duration}`,
    '## Global options',
    'They may appear anywhere on the command line, except that `--context` and `--socket` must come before `disk serve`. See also [Using the command line](../operating/command-line.md).',
    parameterTable(program),
    'Scripts should use `-o json` or `-o yaml`: the wording of tables and messages may change between releases. `-o csv` is for [spreadsheets](../operating/history.md#csv-for-a-spreadsheet). Progress and [errors](errors.md) go to standard error. `NO_COLOR` turns colours off.',
    '## Finding a host',
    'A command talks to the API socket of a host. It uses the first of these that is set or exists:',
    [
      '1. `--socket PATH`, or the [context file](configuration.md#context-file) in `--context FILE`',
      '2. the context file in `$HOLDFAST_CONTEXT`',
      '3. the context file `$XDG_CONFIG_HOME/holdfast/context`, by default in `~/.config`',
      `4. the socket ${code(defaultSocket)}`,
      '5. the socket that the configuration in `/var/lib/holdfast` names',
    ].join('\n'),
    '## Commands that ask first',
    'These commands cannot be undone. At a terminal they say what will be lost, and ask; `--yes`, or the option that accepts the loss, skips the question. A script without a terminal is never asked. The web UI asks too.',
    table(
      ['command', 'what is lost'],
      Object.entries(irreversible).map(([command, entry]) => [
        code('option' in entry ? `${command} ${entry.option}` : command),
        entry.loss,
      ]),
    ),
    '## Exit status',
    exitStatusTable(),
    ...commands.flatMap(commandSection),
  ]);
}

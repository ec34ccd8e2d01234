// The command tree as data, without actions. The build writes it beside the program, so that completion and
// `holdfast --help` load no command.

import { existsSync, readFileSync } from 'node:fs';
import { Argument, Command, type CommandUnknownOpts, Option } from '@commander-js/extra-typings';
import type { CommandGroup } from './parts.ts';

interface Outline {
  readonly name: string;
  readonly aliases: readonly string[];
  readonly description: string;
  readonly operands: readonly (Pick<Argument, 'required' | 'variadic'> &
    Choices & { readonly name: string })[];
  readonly options: readonly (Pick<Option, 'flags' | 'description' | 'hidden' | 'mandatory'> &
    Choices)[];
  readonly commands: readonly Outline[];
}

interface Choices {
  readonly argChoices: readonly string[] | undefined;
}

export function outlineOf(command: CommandUnknownOpts): Outline {
  const visible = command.createHelp().visibleCommands(command);
  return {
    name: command.name(),
    aliases: command.aliases(),
    description: command.description(),
    operands: command.registeredArguments.map((one) => {
      const { required, variadic, argChoices } = one;
      return { name: one.name(), required, variadic, argChoices };
    }),
    options: command.options.map(({ flags, description, hidden, mandatory, argChoices }) => ({
      flags,
      description,
      hidden,
      mandatory,
      argChoices,
    })),
    commands: command.commands.filter((one) => visible.includes(one)).map(outlineOf),
  };
}

/** Has subcommands only where `words` lead. Null if the program runs from its sources. */
export function outlinedGroups(words: readonly string[]): CommandGroup[] | null {
  const file = new URL('./outline.json', import.meta.url);
  if (!existsSync(file)) return null;
  const groups = JSON.parse(readFileSync(file, 'utf8')) as Outline[];
  return groups.map((group) => () => commandOf(group, words.join(' ')));
}

function commandOf(outline: Outline, line: string): CommandUnknownOpts {
  const { name, aliases, description, operands, options, commands } = outline;
  const command = new Command(name).aliases(aliases).description(description);
  for (const { name: operand, ...rest } of operands)
    command.addArgument(Object.assign<Argument, object>(new Argument(operand), rest));
  for (const option of options)
    command.addOption(Object.assign<Option, object>(new Option(option.flags), option));
  if ([name, ...aliases].some((word) => line.includes(word))) {
    for (const inner of commands) command.addCommand(commandOf(inner, line));
  }
  return command;
}

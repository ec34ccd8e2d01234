// The parts of `--help` that all commands share: notes, examples, and the mark on required options.

import { Help, type HelpConfiguration } from '@commander-js/extra-typings';

const plain = new Help();

/**
 * Formats the examples of a command, for `.addHelpText('after', examples(...))`. Each line is a shell command that
 * runs `holdfast`, its indented continuation, or a `# comment` on the next one.
 * A test parses every example against the command tree.
 */
export function examples(...lines: readonly string[]): string {
  const count = lines.filter((line) => /^[^# ]/.test(line)).length;
  return `\n${count === 1 ? 'Example' : 'Examples'}:\n${lines.map((line) => `  ${line}`).join('\n')}`;
}

/** Formats a paragraph that follows the options, for `.addHelpText('after', note(...))`. */
export function note(text: string): string {
  return `\n${plain.boxWrap(text, 80)}`;
}

const capital = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

/** The program applies this to every command. It also capitalises descriptions, commander's own among them. */
export const helpConfiguration: HelpConfiguration = {
  optionDescription(option) {
    const text = capital(plain.optionDescription(option));
    return option.mandatory && option.defaultValue === undefined ? `${text} (required)` : text;
  },
  argumentDescription: (argument) => capital(plain.argumentDescription(argument)),
  subcommandDescription: (command) => capital(plain.subcommandDescription(command)),
};

// The parts of `--help` that all commands share: a section of examples, and the mark on required options.

import { Help, type HelpConfiguration } from '@commander-js/extra-typings';

/**
 * Formats the examples of a command, for `.addHelpText('after', examples(...))`. Each line is a shell command that
 * runs `holdfast`, or a `# comment` on the next one. A test parses every example against the command tree.
 */
export function examples(...lines: readonly string[]): string {
  const count = lines.filter((line) => !line.startsWith('#')).length;
  return `\n${count === 1 ? 'Example' : 'Examples'}:\n${lines.map((line) => `  ${line}`).join('\n')}`;
}

/** Marks an option that its action requires. One declared with `.requiredOption()` is marked automatically. */
export function required(description: string): string {
  return `${description} (required)`;
}

/** The program applies this to every command. */
export const helpConfiguration: HelpConfiguration = {
  optionDescription(option) {
    const text = new Help().optionDescription(option);
    return option.mandatory && option.defaultValue === undefined ? required(text) : text;
  },
};

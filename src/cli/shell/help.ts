// What all commands share beyond Commander's own methods: notes and examples in `--help`, the mark on required options,
// and options with choices or conflicts.

import {
  Command,
  Help,
  type HelpConfiguration,
  type InferOptions,
  Option,
} from '@commander-js/extra-typings';
import { capitalised } from '../../model/text/state-words.ts';

// Commander's typed methods return its own class, so a chain of them would lose the methods of a subclass.
declare module '@commander-js/extra-typings' {
  interface Command<Args, Opts, GlobalOpts> {
    /** Adds a paragraph that follows the options. */
    note(text: string): this;
    /** Each line is a shell command that runs `holdfast`, its indented continuation, or a `# comment` on the next one.
     * A test parses every example against the command tree. */
    examples(...lines: readonly string[]): this;
    /** Adds an option whose value is one of `choices`. */
    choiceOption<
      Usage extends string,
      Choice extends string,
      Default extends Choice | undefined = undefined,
    >(
      usage: Usage,
      description: string,
      choices: readonly Choice[],
      defaultValue?: Default,
    ): Command<
      Args,
      InferOptions<Opts, Usage, Default, undefined, false, undefined, Choice>,
      GlobalOpts
    >;
    /** The option that was added last excludes these others. */
    conflicts(...names: string[]): this;
  }
}

const plain = new Help();

Command.prototype.note = function (text) {
  return this.addHelpText('after', `\n${plain.boxWrap(text, 80)}`);
};

Command.prototype.examples = function (...lines) {
  const count = lines.filter((line) => /^[^# ]/.test(line)).length;
  const title = count === 1 ? 'Example' : 'Examples';
  return this.addHelpText('after', `\n${title}:\n${lines.map((line) => `  ${line}`).join('\n')}`);
};

Command.prototype.choiceOption = function (usage, description, choices, defaultValue) {
  return this.addOption(
    new Option(usage, description).choices(choices).default(defaultValue),
  ) as never;
};

Command.prototype.conflicts = function (...names) {
  this.options.at(-1)?.conflicts(names);
  return this;
};

/** The program applies this to every command. It also capitalises descriptions, commander's own among them. */
export const helpConfiguration: HelpConfiguration = {
  optionDescription(option) {
    const text = capitalised(plain.optionDescription(option));
    return option.mandatory && option.defaultValue === undefined ? `${text} (required)` : text;
  },
  argumentDescription: (argument) => capitalised(plain.argumentDescription(argument)),
  subcommandDescription: (command) => capitalised(plain.subcommandDescription(command)),
};

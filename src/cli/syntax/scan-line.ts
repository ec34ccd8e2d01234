// Splits a command line into commands, options and operands without running anything. Commander only does that while it
// parses, and it gives up on a line that is still being typed.

import type { CommandUnknownOpts, Option } from '@commander-js/extra-typings';

export type Token =
  | { readonly kind: 'command' | 'operand'; readonly words: readonly [string] }
  | { readonly kind: 'separator'; readonly words: readonly ['--'] }
  | OptionToken;

export interface OptionToken {
  readonly kind: 'option';
  readonly words: readonly string[];
  /** Undefined if no command on the line has such an option. */
  readonly option: Option | undefined;
  /** Undefined for a switch, and if the line ends before the value. */
  readonly value: string | undefined;
}

export interface ScannedLine {
  /** The innermost command. */
  readonly command: CommandUnknownOpts;
  readonly tokens: readonly Token[];
}

export function scanLine(program: CommandUnknownOpts, words: readonly string[]): ScannedLine {
  const tokens: Token[] = [];
  let command = program;
  let isLiteral = false;
  for (let index = 0; index < words.length;) {
    const word = words[index] ?? '';
    const inner = command.commands.find((one) => [one.name(), ...one.aliases()].includes(word));
    let token: Token;
    if (!isLiteral && word === '--') {
      isLiteral = true;
      token = { kind: 'separator', words: [word] };
    } else if (!isLiteral && /^-./.test(word)) {
      token = optionToken(command, word, words[index + 1]);
    } else {
      token = { kind: inner === undefined ? 'operand' : 'command', words: [word] };
      command = inner ?? command;
    }
    tokens.push(token);
    index += token.words.length;
  }
  return { command, tokens };
}

/** The options that may follow a command: its own, and then those of the commands above it. */
export function optionsOf(command: CommandUnknownOpts): Option[] {
  return [...command.options, ...(command.parent === null ? [] : optionsOf(command.parent))];
}

function optionToken(
  command: CommandUnknownOpts,
  word: string,
  next: string | undefined,
): OptionToken {
  const [, flag = word, attached] =
    /^(--[^=]+)=(.*)$/s.exec(word) ?? /^(-\w)(.+)$/s.exec(word) ?? [];
  const option = optionsOf(command).find(({ short, long }) => flag === short || flag === long);
  if (option?.required === true && attached === undefined && next !== undefined) {
    return { kind: 'option', words: [word, next], option, value: next };
  }
  return { kind: 'option', words: [word], option, value: attached };
}

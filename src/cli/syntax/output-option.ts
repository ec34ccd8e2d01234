// `-o` and `--output` may stand anywhere on the line, and the format must be known even if the line cannot be parsed.

import { type CommandUnknownOpts, Option } from '@commander-js/extra-typings';
import { type OutputFormat, outputFormats } from '../shell/formats.ts';
import { type OptionToken, scanLine, type Token } from './scan-line.ts';

export function outputOption() {
  return new Option('-o, --output <format>', 'output format')
    .choices(outputFormats)
    .default('table' as const);
}

/** Returns the line with the output option moved to the front, where every command takes it, and the format. */
export function withOutputFirst(
  program: CommandUnknownOpts,
  args: readonly string[],
): { readonly args: string[]; readonly format: OutputFormat } {
  const { tokens } = scanLine(program, args);
  // `-o=json` is how kubectl's users write it.
  const given = tokens.filter(isOutput).map(({ value }) => value.replace(/^=/, ''));
  const rest = tokens.filter((token) => !isOutput(token)).flatMap(wordsOf);
  return {
    args: [...given.map((format) => `--output=${format}`), ...rest],
    format: outputFormats.find((format) => format === given.at(-1)) ?? 'table',
  };
}

function isOutput(token: Token): token is OptionToken & { readonly value: string } {
  return token.kind === 'option' && token.option?.long === '--output' && token.value !== undefined;
}

/** Commander looks for global options first, and would take the value in `--anti-affinity -old` for `-o ld`. */
function wordsOf(token: Token): readonly string[] {
  if (token.kind !== 'option' || token.value?.startsWith('-o') !== true) return token.words;
  return token.option?.required === true ? [`${token.option.long}=${token.value}`] : token.words;
}

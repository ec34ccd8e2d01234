// Finds what the last word of a command line may become: a command, an option, a value or a name from the cluster.

import type { CommandUnknownOpts } from '@commander-js/extra-typings';
import type { ContextOptions } from '../shell/context.ts';
import type { Io } from '../shell/io.ts';
import { withHome } from '../shell/settings.ts';
import { optionsOf, type ScannedLine, scanLine } from '../syntax/scan-line.ts';
import { clusterNames } from './names.ts';
import { argumentKind, optionKind, type ValueKind } from './value-kinds.ts';

export interface Candidate {
  readonly word: string;
  readonly description: string;
}

/** `files`: the shell completes a file name. */
export type Completion = readonly Candidate[] | 'files';

/** `typed` are the words after `holdfast`; the last one is being completed, and may be empty. */
export async function complete(
  program: CommandUnknownOpts,
  typed: readonly string[],
  env: Io['env'],
): Promise<Completion> {
  const words = typed.map(unquoted);
  const current = words.pop() ?? '';
  // `holdfast help vm` names a command, too.
  const line = scanLine(program, words[0] === 'help' ? words.slice(1) : words);
  const found = await candidates(line, current, env);
  return found === 'files' ? found : found.filter(({ word }) => word.startsWith(current));
}

async function candidates(line: ScannedLine, current: string, env: Io['env']): Promise<Completion> {
  const { command, tokens } = line;
  const values = async (kind: ValueKind, prefix: string, used: readonly string[] = []) => {
    if (kind === 'file' || /(^|[,=])(from|path)=[^,]*$/.test(current)) return 'files';
    if (kind === null) return [];
    if ('choices' in kind) return plain(kind.choices.map((choice) => prefix + choice));
    if (kind.names === 'repository' && /[./~]/.test(current)) return 'files';
    const head = kind.isList ? current.slice(prefix.length).replace(/[^,]*$/, '') : '';
    const vm = tokens.find((token) => token.kind === 'operand')?.words[0]?.split('/')[0];
    const names = await clusterNames(kind.names, contextOf(line), env, vm);
    const unused = names.filter((name) => ![...used, ...head.split(',')].includes(name));
    return plain(unused.map((name) => prefix + head + name));
  };

  const last = tokens.at(-1);
  if (last?.kind === 'option' && last.option?.required === true && last.value === undefined) {
    return values(optionKind(last.option), '');
  }
  if (current.startsWith('-') && !tokens.some(({ kind }) => kind === 'separator')) {
    const assigned = optionsOf(command).find(({ long }) => current.startsWith(`${long}=`));
    if (assigned === undefined) return optionCandidates(command);
    return values(optionKind(assigned), `${assigned.long}=`);
  }
  const operands = tokens.flatMap(({ kind, words }) => (kind === 'operand' ? words : []));
  if (command.commands.length > 0) {
    return operands.length === 0 ? commandCandidates(command, current) : [];
  }
  const open = tokens.findLast((token) => token.kind === 'option')?.option;
  if (open?.variadic === true) return values(optionKind(open), '');
  const { registeredArguments: expected } = command;
  const argument = expected.find((one, index) => index === operands.length || one.variadic);
  if (argument === undefined) return current === '' ? optionCandidates(command) : [];
  return values(argumentKind(command, argument), '', operands.slice(expected.indexOf(argument)));
}

/** An alias is offered only if no command begins as typed: `vm l` gives `list` and `logs`, `vm del` gives `delete`. */
function commandCandidates(command: CommandUnknownOpts, current: string): Candidate[] {
  const visible = command.createHelp().visibleCommands(command);
  const isNamed = visible.some((one) => one.name().startsWith(current));
  return visible.flatMap((one) =>
    (isNamed ? [one.name()] : one.aliases()).map((word) => ({
      word,
      description: one.description(),
    })),
  );
}

function optionCandidates(command: CommandUnknownOpts): Candidate[] {
  const own = optionsOf(command).filter(
    ({ hidden, long }, index, all) =>
      !hidden && all.findIndex((one) => one.long === long) === index,
  );
  return [
    ...own.map(({ long = '', description }) => ({ word: long, description })),
    { word: '--help', description: 'display help for command' },
  ];
}

/** The cluster that the finished command would talk to. */
function contextOf({ tokens }: ScannedLine): ContextOptions {
  const given = (flag: string): string | undefined => {
    // `disk serve` has a required --socket of its own, which is no API socket.
    const found = tokens
      .filter((token) => token.kind === 'option')
      .findLast(({ option }) => option?.long === flag && !option.mandatory);
    return found?.value === undefined ? undefined : withHome(found.value);
  };
  return { socket: given('--socket'), context: given('--context') };
}

const plain = (words: readonly string[]): Candidate[] =>
  words.map((word) => ({ word, description: '' }));

/** Shells pass the words as they were typed. */
const unquoted = (word: string): string => word.replace(/\\(.)|['"]/g, '$1');

// The help of every command describes its parameters, marks required options, and has examples that parse.

import { describe, expect, it } from 'vitest';
import {
  commandsOf,
  fullName,
  helpEpilogue,
  silentProgram,
} from '../../../scripts/reference/command-tree.ts';
import { loadGroups } from '../../../src/cli/command-groups.ts';
import { createProgram } from '../../../src/cli/program.ts';
import { type Io } from '../../../src/cli/shell/io.ts';

/** The arguments of each `holdfast` invocation in some lines of shell. */
function invocations(script: string): string[][] {
  return script
    .replaceAll('\\\n', ' ')
    .split('\n')
    .filter((line) => line !== '' && !line.startsWith('#'))
    .map((line) => {
      const words: string[] = line.match(/'[^']*'|"[^"]*"|\S+/g) ?? [];
      expect(words).toContain('holdfast');
      const rest = words.slice(words.indexOf('holdfast') + 1);
      const end = rest.findIndex((word) => ['|', '>', '<', '&&', '#'].includes(word));
      return (end === -1 ? rest : rest.slice(0, end)).map((word) =>
        word.replace(/^(['"])(.*)\1$/, '$2'),
      );
    });
}

const closed = new AbortController().signal;
const io: Io = {
  out() {},
  err() {},
  closed,
  errIsTerminal: false,
  env: {},
  style: (_, text) => text,
};

/** Parses against the commands that the program loads for this line, with every action replaced. Returns the command
 * that would have run. */
async function parse(args: readonly string[]): Promise<string> {
  const program = createProgram(io, await loadGroups(args), args);
  let reached = '';
  for (const command of commandsOf(program)) {
    const isGroup = command.commands.length > 0 && command.options.length === 0;
    if (command !== program && !isGroup) command.action(() => void (reached = fullName(command)));
  }
  await program.parseAsync(args, { from: 'user' });
  return reached;
}

describe.each(commandsOf(silentProgram()).map((one) => [fullName(one), one] as const))(
  '%s',
  (name, command) => {
    it('has examples of its own use that parse', async () => {
      const examples = invocations(helpEpilogue(command).examples);
      expect(examples, 'add `.examples(...)`').not.toEqual([]);
      for (const args of examples) expect(`${await parse(args)} `).toMatch(new RegExp(`^${name} `));
    });

    it('describes its parameters and marks required options', () => {
      const options = command.options.filter(({ hidden }) => !hidden);
      for (const part of [command, ...command.registeredArguments, ...options]) {
        expect(
          typeof part.description === 'string' ? part.description : part.description(),
        ).not.toBe('');
      }
      const help = command.createHelp();
      for (const option of options.filter(({ mandatory }) => mandatory)) {
        expect(help.optionDescription(option)).toMatch(/\(required\)$/);
      }
    });
  },
);

it.each([
  ['holdfast vm lst', /unknown command/],
  ['holdfast vm start web --host h1', /unknown option/],
  ['holdfast vm set web --memory 1X', /is invalid/],
  ['holdfast host run', /required option/],
])('the check would reject `%s`', async (line, error) => {
  await expect(Promise.all(invocations(line).map(parse))).rejects.toThrow(error);
});

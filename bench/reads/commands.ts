// The reading commands of the command tree. The first word of its description tells that a command only reads.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { CommandUnknownOpts } from '@commander-js/extra-typings';
import { loadGroups } from '../../src/cli/command-groups.ts';
import { createProgram } from '../../src/cli/program.ts';
import { processIo } from '../../src/cli/shell/io.ts';
import type { Estate } from './estate.ts';
import type { Read } from './read.ts';

const readingVerb = /^(List|Show|Print|Explain|Read|Report|Check)\b/;
/** These ask no cluster, or change something in it. */
const otherCommand = /^(installer|lab|doctor|completion|ui|host invite|backup verify)\b/;

/** Lines in place of the shortest one. They also name the commands that read although their description does not say so. */
const ownLines: Readonly<Record<string, readonly string[]>> = {
  'vm list': ['', '-o json'],
  'vm export': ['v0', '--select tag:tier0'],
  'vm start': ['--select tag:tier0 --dry-run'],
  apply: ['-f vms.yaml --dry-run'],
  'cluster apply': ['cluster.yaml --dry-run'],
  'cluster balance': [''],
  'cluster update': ['--dry-run'],
  'backup list': ['--from nas'],
  events: ['--no-follow', '--no-follow --since 30d'],
  'api get': ['/v1/cluster'],
};

/** Files that those lines read, and the commands that print them. */
const files = { 'vms.yaml': 'vm export --select tag:tier0', 'cluster.yaml': 'cluster export' };

function* commandsBelow(
  parent: CommandUnknownOpts,
  words: string[],
): Generator<[string, CommandUnknownOpts]> {
  for (const command of parent.commands) {
    const path = [...words, command.name()];
    yield [path.join(' '), command];
    yield* commandsBelow(command, path);
  }
}

export async function readingCommands({ cluster, names, holdfast }: Estate): Promise<Read[]> {
  const { host, group, network } = names;
  const values: Record<string, string | undefined> = {
    ...names,
    hosts: host,
    'firewall-group': group,
    'private-network': network,
  };
  const written = new Set<string>();
  async function call(line: string): Promise<void> {
    if (line.includes('<')) throw new Error('not called: the estate has no such thing');
    for (const [file, printer] of Object.entries(files)) {
      if (!line.includes(file) || written.has(file)) continue;
      writeFileSync(join(cluster.folder, file), await holdfast(printer));
      written.add(file);
    }
    await holdfast(line);
  }
  function linesOf(path: string, command: CommandUnknownOpts): readonly string[] {
    const isGroup = command.commands.length > 0;
    if (isGroup || otherCommand.test(path) || !readingVerb.test(command.description())) return [];
    const needed = command.registeredArguments.filter(({ required }) => required);
    // `<name>` names the subject of the command's group.
    const keys = needed.map((one) => one.name().replace(/^name$/, path.split(' ')[0] ?? ''));
    return [keys.map((key) => values[key] ?? `<${key}>`).join(' ')];
  }
  const program = createProgram(processIo(), await loadGroups());
  return [...commandsBelow(program, [])].flatMap(([path, command]) =>
    (ownLines[path] ?? linesOf(path, command)).map((rest): Read => {
      const line = `${path} ${rest}`.trim();
      // Ids differ between the estates.
      const name = ['task', 'backup', 'object'].reduce(
        (text, key) => text.replace(String(names[key]), key.toUpperCase()),
        line,
      );
      return { kind: 'command', name, call: () => call(line) };
    }),
  );
}

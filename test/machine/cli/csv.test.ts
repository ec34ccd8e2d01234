// `--output csv`, for all commands.

import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { CommandUnknownOpts } from '@commander-js/extra-typings';
import { parse } from 'csv-parse/sync';
import { expect, it, onTestFinished } from 'vitest';
import { loadGroups } from '../../../src/cli/command-groups.ts';
import { createProgram } from '../../../src/cli/program.ts';
import { tabularCommands, tabularOptions } from '../../../src/cli/shell/csv-output.ts';
import type { Io } from '../../../src/cli/shell/io.ts';
import { twoProjects } from './projects/two-projects.ts';
import { served } from './served-cluster.ts';

const coloured: Partial<Io> = { style: (_format, text) => `\u001b[31m${text}\u001b[39m` };
const recordsOf = (out: string): Record<string, string>[] =>
  parse(out, { bom: true, columns: true });

function withPaths(
  command: CommandUnknownOpts,
  path: string[] = [],
): [string, CommandUnknownOpts][] {
  const inner = command.commands.flatMap((it) => withPaths(it, [...path, it.name()]));
  return '_actionHandler' in command && command._actionHandler
    ? [[path.join(' '), command], ...inner]
    : inner;
}

it('gives each command that has a table plain data, and lets all others refuse before they act', async () => {
  const { run, runVm, manager } = await twoProjects();
  await runVm('web');
  for (const line of [
    'snapshot create web one --expires 3d',
    'project create web --memory 1G',
    'firewall create web',
    'vm clone web gone',
    'vm migrate web',
  ])
    expect(await run(line), line).toMatchObject({ status: 0 });
  const io = { out() {}, err() {}, env: {} } as unknown as Io;
  const commands = new Map(withPaths(createProgram(io, await loadGroups())));
  for (const path of tabularCommands) expect(commands.keys()).toContain(path);
  for (const [path, keys] of Object.entries(tabularOptions))
    for (const key of keys)
      expect(commands.get(path)?.options.map((it) => it.attributeName())).toContain(key);

  let requests = 0;
  const count = () => void (requests += 1);
  subscribe('http.server.request.start', count);
  onTestFinished(() => void unsubscribe('http.server.request.start', count));
  const printed: string[] = [];
  for (const [path, command] of commands) {
    const operands = command.registeredArguments
      .filter(({ required }) => required)
      .map((it) => it.argChoices?.[0] ?? (it.name().startsWith('host') ? 'host-1' : 'web'));
    const line = [path, ...operands].join(' ');
    if (command.name() !== 'list' && !tabularCommands.includes(path)) {
      const before = requests;
      const { status, out } = await run(`${line} -o csv`);
      expect([status, out, requests], line).toEqual([2, '', before]);
      // These only read, so it is safe to look whether they have a table after all.
      if (/ (show|status)$/.test(path) && !path.startsWith('lab'))
        expect((await run(line)).out, line).not.toMatch(/^[A-Z]{2,} {2,}[A-Z]{2,}/m);
      continue;
    }
    // These take long, or look at this machine.
    if (/^(drill (vm|host)|cluster rehearse|installer)/.test(path)) continue;
    const { out } = await run(`${line} -o csv`, coloured);
    if (out === '') continue;
    printed.push(path);
    expect(out[0], line).toBe('\ufeff');
    for (const table of out.split('\n\n')) {
      const cells = recordsOf(table).flatMap(({ TEXT: _, ...record }) => Object.values(record));
      const unfit =
        /(?![\r\n\t])\p{Cc}|\\u001b|\d [KMGT]?i?B(\/s)?$| ago\b|^in \d+ |\d more$|`holdfast|^'?-$/u;
      expect(
        cells.filter((cell) => unfit.test(cell)),
        line,
      ).toEqual([]);
    }
  }
  expect(printed.length).toBeGreaterThan(20);
  expect(
    manager
      .vms()
      .map(({ name }) => name)
      .sort(),
  ).toEqual(['gone', 'web']);
});

it('keeps text as text, and has sizes in bytes', async () => {
  const { run, addVm } = await served();
  await addVm('web', { memoryBytes: 97 * 2 ** 20 });
  const texts = {
    '=1+1': "'=1+1",
    '-2+3': "'-2+3",
    ' @SUM(A1)': "' @SUM(A1)",
    'a;=1+1': "a;'=1+1",
    'say "größe",\r\n日本': 'say "größe",\n日本',
  };
  for (const [index, text] of Object.keys(texts).entries())
    await run(['snapshot', 'create', 'web', `s${index}`, `--description=${text}`]);
  const listed = recordsOf((await run('snapshot list -o csv')).out);
  expect(listed.map((it) => it['DESCRIPTION'])).toEqual(Object.values(texts));
  expect(recordsOf((await run('vm list -o csv')).out)).toMatchObject([
    { NAME: 'web', HOST: '', 'MEMORY (bytes)': String(97 * 2 ** 20) },
  ]);
  expect(await run('bin list -o csv')).toMatchObject({ status: 0, out: '', err: /empty/ });
  expect((await run('vm list --watch -o csv')).status).toBe(2);
  expect((await run('vm show none -o csv')).err).toMatch(/^error: There is no VM none/);
});

it('prints all events under one head, and ends', async () => {
  const { run, emit } = await served();
  for (let index = 0; index < 1100; index += 1) emit(`e${index}`);
  const records = recordsOf((await run('events -o csv')).out);
  expect(records.filter((it) => it['TYPE'] === 'vm.ready')).toHaveLength(1100);
});

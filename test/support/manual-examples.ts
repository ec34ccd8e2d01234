// Runs the examples of a page of the manual, and compares what they print with the page. An example is a line of an
// indented block that begins with `$ holdfast`; the lines up to the next example or the block's end are its output.
// With UPDATE_GOLDEN=1 (`make examples`) an output that differs is written into the page.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';

export const docsFolder = join(import.meta.dirname, '../../docs');
const indent = '    ';
const prompt = `${indent}$ `;

/** Runs `holdfast` with these arguments. `printed`: both streams, as a terminal shows them. */
export type Runner = (args: string[]) => Promise<{ status: number; printed: string }>;

interface Example {
  readonly command: string;
  /** The lines of its output in the page. */
  readonly from: number;
  readonly to: number;
}

export function examplesIn(lines: readonly string[]): Example[] {
  return lines.flatMap((line, at) => {
    if (!line.startsWith(prompt)) return [];
    let from = at + 1;
    while (lines[from - 1]?.endsWith('\\')) from += 1;
    let to = from;
    for (let next = from; next < lines.length && !lines[next]?.startsWith(prompt); next += 1) {
      if (lines[next]?.startsWith(indent)) to = next + 1;
      else if (lines[next] !== '') break;
    }
    const command = lines.slice(at, from).join(' ').slice(prompt.length).replaceAll('\\ ', '');
    return [{ command, from, to }];
  });
}

/** The words of each command of a pipeline. It knows quotes and comments, and nothing else of a shell. */
function pipelineOf(line: string): string[][] {
  const commands: string[][] = [[]];
  for (const [word] of line.matchAll(/(?:'[^']*'|"[^"]*"|[^\s'"])+/g)) {
    if (word.startsWith('#')) break;
    if (word === '|') commands.push([]);
    else commands.at(-1)?.push(word.replace(/'([^']*)'|"([^"]*)"/g, '$1$2'));
  }
  return commands;
}

/** `head -n N`, `tail -n N` and `grep [-E] PATTERN` shorten an output. */
function filtered(lines: string[], [program, ...args]: string[]): string[] {
  const last = args.at(-1) ?? '';
  if (program === 'head') return lines.slice(0, Number(last));
  if (program === 'tail') return lines.slice(-Number(last));
  if (program === 'grep') return lines.filter((line) => new RegExp(last).test(line));
  throw new Error(`An example cannot pipe into ${program}`);
}

/** Without ids, times and durations, which an unrelated change may shift, and without the widths of columns. */
function stable(lines: readonly string[]): string[] {
  return lines.map((line) =>
    line
      .replace(/\b(?=[a-f]*\d)[0-9a-f]{8,}(-[0-9a-f]{4,})*\b|\b([0-9A-F]{2}:){7,}\w\w/g, 'ID')
      .replace(/\bhfn[0-9a-f]{12}\b( \(VNI \d+\))?/g, 'BRIDGE')
      .replace(/\b([0-9a-f]{2}:){5}[0-9a-f]{2}\b/g, 'MAC')
      .replace(/(\d{4}-\d\d-\d\d[ T])?\d\d:\d\d(:\d\d(\.\d+)?)?Z?|\d{8}T\d{6}Z?/g, 'TIME')
      .replace(/\b([\d.]+ ?(ms|s|min|m|h|d)\b ?)+/g, 'DURATION ')
      .replace(/(?<=\S) +/g, ' ')
      .trimEnd(),
  );
}

export interface ExampleOptions {
  /** The exit status, if it is not 0. */
  readonly status?: number;
  /** Replaces the page's runner, as for a command on another host or cluster. */
  readonly on?: Runner;
}

export interface PageOptions {
  /** For each path or address in the page, the one that stands for it in the test. */
  readonly paths?: Readonly<Record<string, string>>;
  /** What else differs from run to run. */
  readonly varying?: RegExp;
}

/** The examples of a page, such as `operating/clones.md`. The test fails unless it runs them all, in their order. */
export function examplesOf(page: string, runner: Runner, options: PageOptions = {}) {
  const file = join(docsFolder, page);
  const read = () => readFileSync(file, 'utf8').split('\n');
  const total = examplesIn(read()).length;
  const paths = Object.entries(options.paths ?? {});
  const toReal = (word: string) => paths.reduce((it, [a, b]) => it.replaceAll(a, b), word);
  const toShown = (text: string) => paths.reduce((it, [a, b]) => it.replaceAll(b, a), text);
  const comparable = (lines: string[]) =>
    stable(lines.map((line) => (options.varying ? line.replace(options.varying, '*') : line)));
  let done = 0;
  onTestFinished(({ task }) => {
    if (task.result?.state !== 'fail') expect(done, `examples run of ${page}`).toBe(total);
  });

  async function printedBy(line: string, { status = 0, on = runner }: ExampleOptions) {
    const [[program, ...args] = [], ...filters] = pipelineOf(line);
    expect(program, line).toBe('holdfast');
    const outcome = await on(args.map(toReal));
    expect(outcome.status, `${line}\n${outcome.printed}`).toBe(status);
    const text = toShown(outcome.printed).trimEnd();
    const lines = filters.reduce(filtered, text === '' ? [] : text.split('\n'));
    return lines.join('\n').trimEnd();
  }

  /** Runs the next example. `start`: how it begins after `holdfast`, so that test and page cannot drift apart. */
  async function next(start: string, given: ExampleOptions = {}): Promise<void> {
    const lines = read();
    const example = examplesIn(lines)[done];
    done += 1;
    if (example?.command.startsWith(`holdfast ${start}`) !== true)
      throw new Error(`Example ${done} of ${page} is not "holdfast ${start}": ${example?.command}`);
    const { command, from, to } = example;
    const text = await printedBy(command, given);
    const printed = text === '' ? [] : text.split('\n').map((it) => (indent + it).trimEnd());
    const [actual, shown] = [comparable(printed), comparable(lines.slice(from, to))];
    if (process.env['UPDATE_GOLDEN'] !== '1')
      expect(actual, `${page}: ${command} (\`make examples\` rewrites it)`).toEqual(shown);
    else if (actual.join('\n') !== shown.join('\n'))
      writeFileSync(file, lines.toSpliced(from, to - from, ...printed).join('\n'));
  }

  return {
    next,
    /** Runs the examples that are left. */
    async rest(): Promise<void> {
      while (done < total) await next('');
    },
    /** Runs a command that the page does not show, without the word `holdfast`, and returns its output. */
    prepare: (line: string, given: ExampleOptions = {}) => printedBy(`holdfast ${line}`, given),
  };
}

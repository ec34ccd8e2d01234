// The dialogs of the console, drawn by whiptail. They fit a serial terminal of 80 by 24 characters.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Readable } from 'node:stream';
import { text as readAll } from 'node:stream/consumers';
import { capitalised } from '../../model/text/state-words.ts';
import type { Rule } from './values.ts';

/** The user wants the previous question. */
export class Back extends Error {}

export type Choice<Key extends string = string> = readonly [key: Key, text: string];

const width = 76;
const maxListed = 10;

const linesOf = (text: string): number =>
  text.split('\n').reduce((sum, line) => sum + Math.ceil((line.length || 1) / (width - 10)), 0);

/** Resolves with the answer; null for the second button. `rows` is the height of what follows the text. */
async function show(
  title: string,
  options: readonly string[],
  text: string,
  rows: number,
  ...rest: string[]
): Promise<string | null> {
  const frame = ['--backtitle', 'Holdfast installer', '--title', title, '--cancel-button', 'Back'];
  const size = [`${Math.min(22, linesOf(text) + rows + 7)}`, `${width}`];
  const args = [...frame, '--output-fd', '3', ...options, '--', text, ...size, ...rest];
  const child = spawn('whiptail', args, { stdio: ['inherit', 'inherit', 'inherit', 'pipe'] });
  const [answer, [status]] = await Promise.all([
    readAll(child.stdio[3] as Readable),
    once(child, 'close'),
  ]);
  return status === 0 ? answer : null;
}

function orBack(answer: string | null): string {
  if (answer === null) throw new Back();
  return answer;
}

/** A monitor keeps showing the last dialog, as if it still waited for a key. */
export function clearScreen(): void {
  process.stdout.write('\u001b[H\u001b[J');
}

export async function inform(title: string, text: string): Promise<void> {
  await show(title, ['--msgbox'], text, 0);
}

export const complain = (title: string, problem: string): Promise<void> =>
  inform(title, `${capitalised(problem)}.`);

/** The button that goes back has the focus. */
export async function confirm(title: string, text: string, button: string): Promise<void> {
  const buttons = ['--defaultno', '--yes-button', button, '--no-button', 'Back'];
  orBack(await show(title, [...buttons, '--yesno'], text, 0));
}

/** Asks until the answer keeps the rule. */
export async function ask(title: string, text: string, given: string, rule: Rule): Promise<string> {
  for (let answer = given; ;) {
    answer = orBack(await show(title, ['--inputbox'], text, 1, answer)).trim();
    const problem = rule(answer);
    if (problem === null) return answer;
    await complain(title, problem);
  }
}

export async function askSecret(title: string, text: string, rule: Rule): Promise<string> {
  const type = async (prompt: string) => orBack(await show(title, ['--passwordbox'], prompt, 1));
  for (;;) {
    const secret = await type(`${text}\n\nThe keyboard has the layout of the USA.`);
    const problem =
      rule(secret) ?? ((await type('Type it again.')) === secret ? null : 'the two differ');
    if (problem === null) return secret;
    await complain(title, problem);
  }
}

export async function chooseOne<Key extends string>(
  title: string,
  text: string,
  choices: readonly Choice<Key>[],
  given: Key,
): Promise<Key> {
  const options = ['--notags', '--default-item', given, '--menu'];
  const { length } = choices;
  return orBack(
    await show(title, options, text, length + 1, `${length}`, ...choices.flat()),
  ) as Key;
}

export async function chooseSome(
  title: string,
  text: string,
  choices: readonly Choice[],
  given: readonly string[],
): Promise<string[]> {
  const items = choices.flatMap(([key, shown]) => [
    key,
    shown.slice(0, width - 14),
    given.includes(key) ? 'on' : 'off',
  ]);
  const rows = Math.min(maxListed, choices.length);
  const options = ['--notags', '--separate-output', '--checklist'];
  const help = `${text}\n\nSpace marks an entry, and Enter continues.`;
  const answer = orBack(await show(title, options, help, rows + 1, `${rows}`, ...items));
  return answer.split('\n').filter(Boolean);
}

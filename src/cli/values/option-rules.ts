// Rules for the options of every command, so that a new option gets them without asking: a repeated option loses no
// value, `~` is expanded in paths, and a size that could be misunderstood is printed as it was taken. An option's
// placeholder, such as `<file>`, says what kind of value it has.

import { isDeepStrictEqual } from 'node:util';
import type { CommandUnknownOpts, Option } from '@commander-js/extra-typings';
import { sizeNote } from '../../model/quantities.ts';
import { UsageError } from '../shell/failure.ts';
import { isStructured } from '../shell/formats.ts';
import type { Io } from '../shell/io.ts';
import { withHome } from '../shell/settings.ts';
import { diskSizeTexts } from './disk-argument.ts';

/** The last value wins, so that a command line can override a shell alias. */
const overridable = ['output', 'context', 'socket'];

export function addOptionRules(command: CommandUnknownOpts, io: Io): void {
  const notes = new Set<string>();
  for (const option of command.options) {
    if (!option.required && !option.optional) continue;
    const isGlobal = command.parent === null && overridable.includes(option.name());
    const assertKept = isGlobal ? () => {} : repetitionCheck(command, option);
    // Commander's own listener was added first, so the value is already parsed and stored.
    command.on(`option:${option.name()}`, (text: string | null) => {
      assertKept();
      for (const size of sizesIn(option, text ?? '')) notes.add(sizeNote(size) ?? '');
    });
  }
  command.hook('preAction', (_command, action) => {
    for (const option of command.options) expandPaths(command, option);
    // With JSON or YAML, the result has the size, and standard error is kept for the error.
    if (isStructured(action.optsWithGlobals()['output'])) return;
    for (const note of notes) if (note !== '') io.err(`note: ${note}.\n`);
  });
}

/** Makes a list option repeatable: `--after db --after dns` is `--after db,dns`. */
export function accumulated<Item>(
  parse: (text: string) => Item[],
): (text: string, earlier: readonly Item[] | undefined) => Item[] {
  return (text, earlier = []) => [
    ...earlier,
    ...parse(text).filter((one) => !earlier.includes(one)),
  ];
}

/** Commander gives a parent its options wherever they stand, so `cluster update cancel --dry-run` would cancel. */
export function refuseForeignOptions(parent: CommandUnknownOpts, action: CommandUnknownOpts): void {
  const foreign = parent.options.find(
    (option) =>
      parent.getOptionValueSource(option.attributeName()) === 'cli' &&
      !action.options.some(({ long }) => long === option.long),
  );
  if (foreign !== undefined) throw new UsageError(`Unknown option '${foreign.long}'.`);
}

function repetitionCheck(command: CommandUnknownOpts, option: Option): () => void {
  let earlier: unknown;
  return () => {
    const value: unknown = command.getOptionValue(option.attributeName());
    if (earlier !== undefined && !keeps(value, earlier)) {
      throw new UsageError(`--${option.name()} is given twice, with different values.`, '');
    }
    earlier = value;
  };
}

/** Whether nothing of `earlier` is lost: a list may have grown, and any other value is equal. */
function keeps(value: unknown, earlier: unknown): boolean {
  if (Array.isArray(value) && Array.isArray(earlier)) {
    return isDeepStrictEqual(value.slice(0, earlier.length), earlier);
  }
  return isDeepStrictEqual(value, earlier);
}

function sizesIn({ flags }: Option, text: string): string[] {
  if (flags.endsWith('<size>')) return [text];
  return flags.endsWith('<disk>') ? diskSizeTexts(text) : [];
}

/** A shell leaves the `~` of `--dir=~/a` alone. */
function expandPaths(command: CommandUnknownOpts, option: Option): void {
  if (!/<(file|dir|path)(\.{3})?>$/.test(option.flags)) return;
  const key = option.attributeName();
  const value: unknown = command.getOptionValue(key);
  const expanded = (one: unknown): unknown => (typeof one === 'string' ? withHome(one) : one);
  if (value === undefined) return;
  const source = command.getOptionValueSource(key) ?? 'cli';
  command.setOptionValueWithSource(
    key,
    Array.isArray(value) ? value.map(expanded) : expanded(value),
    source,
  );
}

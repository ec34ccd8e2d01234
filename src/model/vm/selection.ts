// Selects VMs by words such as `tag:prod,host:h1`. The CLI's `--select`, the API and the search of the web UI's list share these
// rules. A VM must match every word, so a further word never selects more.

import { HoldfastError } from '../errors.ts';
import { nearest } from '../text/nearest.ts';

export interface SelectableVm {
  readonly name: string;
  readonly host: string | null;
  readonly power: string;
  readonly spec: { readonly tags?: readonly string[]; readonly project?: string };
}

/** For each key of a selection, such as `tag`, the values of a VM that a word can match. */
const valuesOf = {
  tag: (vm) => vm.spec.tags ?? [],
  host: (vm) => (vm.host === null ? [] : [vm.host]),
  project: (vm) => (vm.spec.project === undefined ? [] : [vm.spec.project]),
  name: (vm) => [vm.name],
  power: (vm) => [vm.power],
} satisfies Record<string, (vm: SelectableVm) => readonly string[]>;

type Key = keyof typeof valuesOf;

export interface SelectionWord {
  readonly key: Key;
  readonly value: string;
}

export const selectionSyntax = 'tag:TAG, host:HOST, project:PROJECT, name:NAME or power:STATE';
export const maxSelectionLength = 1000;

/** Commas and spaces separate words. An empty word, as an empty shell variable leaves it, is kept. */
export const splitWords = (text: string): string[] => text.split(/\s*,\s*|\s+/);

/** Null if the text begins with no key. The value may be empty, and then matches no VM. */
export function selectionWord(text: string): SelectionWord | null {
  const [, given = '', value = ''] = /^(\w+):(.*)$/s.exec(text) ?? [];
  const key = given.toLowerCase();
  return Object.hasOwn(valuesOf, key) ? { key: key as Key, value } : null;
}

/** Values match whole and in their case. One `*` in a name stands for any text. */
export function matchesWord(vm: SelectableVm, { key, value }: SelectionWord): boolean {
  const star = key === 'name' ? value.indexOf('*') : -1;
  if (star < 0) return valuesOf[key](vm).some((one) => one === value);
  return (
    vm.name.startsWith(value.slice(0, star)) && vm.name.slice(star).endsWith(value.slice(star + 1))
  );
}

/** Throws unless every word has a key and a value. */
export function parseSelection(text: string): SelectionWord[] {
  const refuse = (why: string) =>
    new HoldfastError('bad-request', why, {
      hint: `Give words such as ${selectionSyntax}, separated by commas.`,
    });
  if (text.trim() === '') throw refuse('The selection is empty');
  if (text.length > maxSelectionLength)
    throw refuse(`The selection has more than ${maxSelectionLength} characters`);
  return splitWords(text).map((given) => {
    if (given === '') throw refuse('The selection has an empty word');
    const word = selectionWord(given);
    if (word === null) throw refuse(`The selection's word ${given} begins with no known key`);
    // `name:$PREFIX*` must not become every VM.
    if (word.value === '') throw refuse(`The selection's word ${given} has no value`);
    if (word.value.replaceAll('*', '') === '')
      throw refuse(`The selection's word ${given} has no value besides its *`);
    return word;
  });
}

/** The VMs that match, in their order. Throws if the selection is malformed or matches none. The error tells only of `vms`. */
export function selectVms<Vm extends SelectableVm>(vms: readonly Vm[], text: string): Vm[] {
  const words = parseSelection(text);
  const selected = vms.filter((vm) => words.every((word) => matchesWord(vm, word)));
  if (selected.length > 0) return selected;
  const unmatched = words.find((word) => !vms.some((vm) => matchesWord(vm, word)));
  if (unmatched === undefined) {
    const hint = 'A VM must match every word of a selection.';
    throw new HoldfastError('unknown-vm', `No VM matches all of ${text}`, { hint });
  }
  const { key, value } = unmatched;
  const meant = nearest(value, new Set(vms.flatMap(valuesOf[key])));
  throw new HoldfastError(
    'unknown-vm',
    `No VM matches ${key}:${value}`,
    meant === null ? {} : { hint: `Did you mean ${key}:${meant}?` },
  );
}

// The keys and words that the VM file and the CLI have for settings. The API and the stored definition keep those of the
// first release.

import type { ChoiceType, SettingTable } from './setting.ts';
import { vmSettings } from './table.ts';

const table: SettingTable = vmSettings;

/** Such as `maxMemory` for `maxMemoryBytes`: a VM file has units in its values. */
export const fileKeyOf = (key: string): string =>
  table[key]?.fileKey ?? key.replace(/(Bytes|Ms)$/, '');

/** The word for a value of the API. `key` need not be that of a setting. */
export function wordOf(key: string, value: string): string {
  const type = table[key]?.type;
  return (type?.kind === 'choice' && type.words?.[value]) || value;
}

export const wordsOf = ({ choices, words }: ChoiceType): string[] =>
  choices.map((choice) => words?.[choice] ?? choice);

/** The API's value for a word; undefined if it is none of the choices. */
export function choiceOf({ choices, words }: ChoiceType, word: unknown): string | undefined {
  return choices.find((choice) => word === choice || word === (words?.[choice] ?? choice));
}

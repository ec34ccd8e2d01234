// Option values of the form `key=value,key=value`, as QEMU and Proxmox write them.

import { homedir } from 'node:os';
import { InvalidArgumentError } from '@commander-js/extra-typings';

export class Settings {
  readonly #pairs: (readonly [string, string])[];

  /** Throws for a key that is not in `once` or `repeatable`, and for one of `once` that is given twice. */
  constructor(
    parts: readonly string[],
    once: readonly string[],
    repeatable: readonly string[] = [],
  ) {
    const keys = [...once, ...repeatable];
    this.#pairs = parts.map((part) => {
      const [, key = '', value = ''] = /^([^=]*)=(.*)$/s.exec(part.trim()) ?? [];
      if (keys.includes(key) && value !== '') return [key, value];
      const expected = keys.map((one) => `${one}=..`).join(', ');
      throw new InvalidArgumentError(`${JSON.stringify(part)}: expected one of ${expected}.`);
    });
    const twice = once.find((key) => this.all(key).length > 1);
    if (twice !== undefined) throw new InvalidArgumentError(`${twice} is given twice.`);
  }

  all(key: string): string[] {
    return this.#pairs.filter(([one]) => one === key).map(([, value]) => value);
  }

  /** Returns `{ [as]: parse(value) }`, or nothing if the key is absent, to be spread into a request. */
  field<Name extends string, Value>(
    key: string,
    parse: (text: string) => Value,
    as: Name,
  ): Partial<Record<Name, Value>> {
    const [text] = this.all(key);
    if (text === undefined) return {};
    try {
      return { [as]: parse(text) } as Record<Name, Value>;
    } catch (error) {
      throw new InvalidArgumentError(`${key}=${text}: ${(error as Error).message}`);
    }
  }
}

export function oneOf<const Word extends string>(words: readonly Word[]): (text: string) => Word {
  return (text) => {
    const word = words.find((one) => one === text);
    if (word !== undefined) return word;
    throw new InvalidArgumentError(`Expected ${words.slice(0, -1).join(', ')} or ${words.at(-1)}.`);
  };
}

/** Expands `~/`, which a shell leaves alone in the middle of a word, as in `from=~/a.img`. */
export function withHome(path: string): string {
  if (/^~(\/|$)/.test(path)) return homedir() + path.slice(1);
  if (!/^~[^/]+\//.test(path)) return path;
  throw new InvalidArgumentError(
    `Only ~/ is expanded: write ${path} as an absolute path, or start it with ./ if ~ is part of the name.`,
  );
}

export { definedOf as defined } from '../../model/json.ts';

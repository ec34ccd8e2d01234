// The syntax of VMware's `.vmx` files: lines of `key = "value"`, whose keys ignore case.

import { getBOMEncoding, legacyHookDecode } from '@exodus/bytes/encoding-lite.js';
import { assertAtMost, invalid, keyword } from '../foreign-vm.ts';

export function isVmx(text: string): boolean {
  // The description in an XML definition may quote a `.vmx`.
  if (text.trimStart().startsWith('<')) return false;
  return /^[ \t]*(config\.version|virtualHW\.version|encryption\.keySafe)[ \t]*=/im.test(text);
}

/** A `.vmx` or a VMDK descriptor names its own encoding. */
export function decodeText(bytes: Uint8Array): string {
  const text = legacyHookDecode(bytes);
  if (!text.includes('\ufffd')) return text;
  const [, encoding = 'windows-1252'] = /^\.?encoding *= *"(?!utf-8)([\w-]+)"/im.exec(text) ?? [];
  try {
    return new TextDecoder(getBOMEncoding(bytes) ?? encoding).decode(bytes);
  } catch {
    throw invalid(`The encoding ${encoding} is unknown`, 'Save the file as UTF-8.');
  }
}

/** Remembers which keys were read, so that the others can be listed. */
export class Dictionary {
  readonly #values = new Map<string, string>();
  readonly #read = new Set<string>();

  constructor(text: string) {
    const lines = text.split(/\r\n?|\n/, 10_001).map((line) => line.trim());
    assertAtMost(lines.length, 10_000, 'lines');
    for (const [index, line] of lines.entries()) {
      if (line === '' || line.startsWith('#')) continue;
      const [, key, quoted, bare] =
        /^([^\s="]+)\s*=\s*(?:"([^"]*)"|([^\s"#\u201c\u201d']+))\s*(?:#.*)?$/.exec(line) ?? [];
      // The line is not quoted, because values may be secrets.
      if (key === undefined) throw invalid(`Line ${index + 1}: expected \`key = "value"\``);
      const value = unescaped(quoted ?? bare ?? '');
      if ((this.#values.get(key.toLowerCase()) ?? value).toLowerCase() !== value.toLowerCase())
        throw invalid(`Line ${index + 1}: ${key} is given twice`);
      this.#values.set(key.toLowerCase(), value);
    }
  }

  /** An empty value counts as none. */
  get(key: string): string | undefined {
    this.#read.add(key.toLowerCase());
    return this.#values.get(key.toLowerCase()) || undefined;
  }

  word(key: string): string | undefined {
    return this.get(key)?.trim().toLowerCase();
  }

  isOn(key: string, byDefault = false): boolean {
    const word = keyword(key, this.word(key), ['true', 'false', 'yes', 'no', '1', '0']);
    return word === undefined ? byDefault : ['true', 'yes', '1'].includes(word);
  }

  /** The devices that are present and whose names match, in natural order. */
  devices(pattern: RegExp): string[] {
    return [...this.#values.keys()]
      .flatMap((key) => /^([^.]+)\.present$/.exec(key)?.[1] ?? [])
      .filter((name) => pattern.test(name) && this.isOn(`${name}.present`))
      .sort(new Intl.Collator('en', { numeric: true }).compare);
  }

  get unread(): [key: string, value: string][] {
    return [...this.#values].filter(([key]) => !this.#read.has(key));
  }
}

/** `|22` is a quotation mark. */
function unescaped(text: string): string {
  return text.replace(/(?:\|[0-9a-f]{2})+/gi, (run) =>
    decodeText(Uint8Array.from(run.slice(1).split('|'), (hex) => Number.parseInt(hex, 16))),
  );
}

/** Workstation on Windows writes `C:\VMs\a.vmdk`, which becomes `/C:/VMs/a.vmdk`, so that a mapping can name it. */
export function posixPath(name: string): string {
  return name.replaceAll('\\', '/').replace(/^[a-z]:\//i, '/$&');
}

// The syntax of a Proxmox VE configuration (`/etc/pve/qemu-server/ID.conf`, or the output of `qm config`):
// https://pve.proxmox.com/pve-docs/qm.conf.5.html

import { assertAtMost, invalid } from '../foreign-vm.ts';

export interface ProxmoxConfig {
  /** The VM as it is now: the keys before the first section. */
  readonly current: ReadonlyMap<string, string>;
  /** Snapshots, `PENDING` and `special:...`, with their keys. */
  readonly sections: ReadonlyMap<string, ReadonlyMap<string, string>>;
  readonly description: string;
}

export function parseConfig(text: string): ProxmoxConfig {
  assertAtMost(text.split(/[\n,]/, 20_001).length, 20_000, 'lines and options');
  const current = new Map<string, string>();
  const sections = new Map<string, Map<string, string>>();
  const comments: string[] = [];
  let keys = current;
  for (const [index, line] of text
    .split('\n')
    .map((one) => one.trim())
    .entries()) {
    if (line === '') continue;
    if (line.startsWith('#')) {
      if (keys === current) comments.push(line.slice(1));
      continue;
    }
    const [, section] = /^\[([^\]]+)\]$/.exec(line) ?? [];
    if (section !== undefined) {
      keys = new Map();
      sections.set(section, keys);
      continue;
    }
    const [, key, value = ''] = /^([a-z][\w.-]*):(.*)$/s.exec(line) ?? [];
    if (key === undefined) {
      throw invalid(
        `Line ${index + 1}: expected \`key: value\`, found ${JSON.stringify(line.slice(0, 60))}`,
      );
    }
    if (keys.has(key)) throw invalid(`Line ${index + 1}: ${key} is given twice`);
    keys.set(key, value.trim());
    assertAtMost(keys.size, 500, 'keys');
    if (key !== 'description') assertAtMost(value.length, 64 * 1024, `characters in ${key}`);
  }
  return {
    current,
    sections,
    description: unescaped(current.get('description') ?? comments.join('\n')),
  };
}

/** Proxmox writes the bytes of a description as in a URL. */
function unescaped(text: string): string {
  const decode = (run: string): string =>
    new TextDecoder().decode(
      Uint8Array.from(run.slice(1).split('%'), (hex) => Number.parseInt(hex, 16)),
    );
  return text.replace(/(?:%[0-9a-f]{2})+/gi, decode).trim();
}

/** Splits `value,key=value,...`. A part without a key belongs to `defaultKey`. */
export function properties(text: string | undefined, defaultKey: string): Map<string, string> {
  const parts = (text ?? '')
    .split(',')
    .map((part) => part.trim())
    .filter(Boolean);
  return new Map(
    parts.map((part) => {
      const at = part.indexOf('=');
      return at < 0 ? [defaultKey, part] : [part.slice(0, at), part.slice(at + 1)];
    }),
  );
}

export function isOn(value: string | undefined): boolean {
  return /^(1|on|yes|true)$/i.test(value ?? '');
}

// Reads the table of a device mapper device, which alone tells its cipher and whether all of it is encrypted. The kernel's
// answer includes the key, so `dmsetup` asks for it: that prints zeros instead, and the key never enters this process.

import { runTool, type ToolError } from '../tool.ts';

/** The table of the device with these numbers (`254:1`); null if this machine or user cannot read tables. */
export type TableReader = (numbers: string) => Promise<string | null>;

export type Segment =
  | { readonly kind: 'crypt' | 'nullCipher' | 'other' }
  | { readonly kind: 'linear'; readonly device: string };

const timeoutMs = 20_000;

export const readTable: TableReader = async (numbers) => {
  if (process.getuid?.() !== 0) return null;
  const [major = '', minor = ''] = numbers.split(':');
  const options = { timeoutMs, env: { PATH: '/usr/sbin:/sbin:/usr/bin' } };
  return runTool('dmsetup', ['table', '-j', major, '-m', minor], options).catch(
    (cause: ToolError) => {
      if (cause.isMissing) return null;
      throw new Error(`dmsetup cannot read the table of ${numbers}`, { cause });
    },
  );
};

/** Each line is `START LENGTH TARGET ARGUMENTS`. The first argument of `crypt` is the cipher, that of `linear` a device. */
export function segmentsOf(table: string): Segment[] {
  return table
    .split('\n')
    .filter((line) => line.trim() !== '')
    .map((line) => {
      const [, , target, first = ''] = line.split(' ');
      if (target === 'linear') return { kind: 'linear', device: first };
      if (target !== 'crypt') return { kind: 'other' };
      return { kind: /cipher_null|^null\b/.test(first) ? 'nullCipher' : 'crypt' };
    });
}

// The command line of the storage benchmark, and its temporary folder.

import { existsSync, mkdirSync } from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { makeFolder } from '../harness/processes.ts';

export const { values: options, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    repetitions: { type: 'string' },
    quick: { type: 'boolean', default: false },
    seconds: { type: 'string' },
    size: { type: 'string' },
    checkout: { type: 'string' },
    folder: { type: 'string' },
    without: { type: 'string', default: '' },
    accel: { type: 'string', default: 'tcg' },
    only: { type: 'string', default: '' },
    network: { type: 'string', default: '127.0' },
    profile: { type: 'string' },
  },
});
export const repetitions = Number(options.repetitions ?? (options.quick ? 1 : 5));
export const ms = Number(options.seconds ?? 1) * 1000;
/** At real sizes a measurement must outlast the caches. */
export const longMs = Number(options.seconds ?? 5) * 1000;
export const fullBytes = Number(options.size ?? 8192) * 2 ** 20;
/** The program of the checkout that is measured beside this one. */
export const otherProgram = options.checkout && path.resolve(options.checkout, 'bin/holdfast');
/** Whether `--only` selects the row with this title. */
export const isChosen = (title: string): boolean => new RegExp(options.only, 'i').test(title);
const without = new Set(options.without.split(','));
const at = makeFolder(options.folder);

export function newFolder(...names: string[]): string {
  mkdirSync(at(...names), { recursive: true, mode: 0o700 });
  return at(...names);
}

export function has(system: string, ...programs: string[]) {
  if (without.has(system)) return false;
  const folders = process.env['PATH']?.split(':') ?? [];
  const missing = programs.filter(
    (program) => !folders.some((one) => existsSync(path.join(one, program))),
  );
  if (missing.length === 0) return true;
  console.log(`without ${system}: ${missing.join(', ')} is not installed (scripts/setup.sh bench)`);
  return false;
}

// The command line of the storage benchmark, and its temporary folder.

import { existsSync } from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { makeFolder } from './processes.mjs';

export const { values: options, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    dist: { type: 'string', default: path.join(import.meta.dirname, '../../dist') },
    repetitions: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '1' },
    folder: { type: 'string' },
    without: { type: 'string', default: '' },
    accel: { type: 'string', default: 'tcg' },
    only: { type: 'string', default: '' },
    network: { type: 'string', default: '127.0' },
    profile: { type: 'string' },
  },
});
export const repetitions = Number(options.repetitions);
export const ms = Number(options.seconds) * 1000;
export const dist = path.resolve(options.dist);
const without = new Set(options.without.split(','));
export const folder = makeFolder(options.folder);

const isThere = (program) =>
  process.env.PATH.split(':').some((directory) => existsSync(path.join(directory, program)));

export function has(system, ...programs) {
  if (without.has(system)) return false;
  const missing = programs.filter((program) => !isThere(program));
  if (missing.length === 0) return true;
  console.log(`without ${system}: ${missing.join(', ')} is not installed (scripts/setup.sh bench)`);
  return false;
}

// The core must not know that it can be simulated. Neither the import rules nor the forbidden globals can check that.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { core } from '../.dependency-cruiser.mjs';

const source = join(import.meta.dirname, '../src');

const files = core.flatMap((module) =>
  readdirSync(join(source, module), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts') && !name.endsWith('.test.ts'))
    .map((name) => join(module, name)),
);

it('no file of the core mentions the simulator', () => {
  expect(files.length).toBeGreaterThan(100);
  const mentions = (file: string) => /simulat/i.test(readFileSync(join(source, file), 'utf8'));
  expect(files.filter(mentions)).toEqual([]);
});

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { version } from '../src/model/version.ts';

it.each(['package.json', 'package-lock.json'])('%s has the version of the build', (file) => {
  const text = readFileSync(new URL(`../${file}`, import.meta.url), 'utf8');
  expect(JSON.parse(text).version).toBe(version);
});

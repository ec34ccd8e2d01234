// The patent map must name each numbered scenario. test/docs.test.ts checks that the files that it names exist.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { scenarioFiles } from './scenario-files.ts';

const page = readFileSync(
  join(import.meta.dirname, '../../../docs/internals/patent-map.md'),
  'utf8',
);

test('the patent map links to every numbered scenario', () => {
  const names = scenarioFiles()
    .map(([name]) => name)
    .filter((name) => /\/\d-/.test(name));
  expect(names).not.toEqual([]);
  expect(names.filter((name) => !page.includes(`/scenarios/${name}.yaml)`))).toEqual([]);
});

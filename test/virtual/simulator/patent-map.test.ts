// The patent map is also the index of the scenarios, so it must name each of them. test/docs.test.ts checks that the
// files that it names exist.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { scenarioFiles } from './scenario-files.ts';

const page = readFileSync(
  join(import.meta.dirname, '../../../docs/internals/patent-map.md'),
  'utf8',
);

test('the patent map links to every scenario', () => {
  const names = scenarioFiles().map(([name]) => name);
  expect(names.filter((name) => !page.includes(`/scenarios/${name}.yaml)`))).toEqual([]);
});

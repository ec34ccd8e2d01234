// Searches every state of the model of the ring with Spin. Each rule that the model can leave out is a control.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { search } from './spin.ts';

const model = join(import.meta.dirname, 'ring.pml');
const rules = [...new Set(readFileSync(model, 'utf8').match(/\bNO_[A-Z_]+/g))];

it('keeps its guarantees under crashes and power cuts', async ({ signal }) => {
  const report = await search(model, [], signal);
  expect(report).toContain('errors: 0');
  expect(report).not.toMatch(/Search not completed|too small|MEMLIM/);
  expect(rules).toHaveLength(10);
});

it.for(rules)('fails with %s', async (rule, { signal }) => {
  expect(await search(model, [rule], signal)).toMatch(/pan:1: assertion violated/);
});

// Searches every state of the model of partial replicas with Spin. Each rule that the model can leave out is a control.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { search } from './spin.ts';

const model = join(import.meta.dirname, 'partial-replica.pml');
/** Rot multiplies the states, so that search has one write less. */
const crashes = ['WRITES=3'];
const rot = ['WRITES=2', 'ROT'];

it.for([
  ['crashes', crashes],
  ['crashes and rot', rot],
] as const)('keeps its guarantees under %s', async ([, flags], { signal }) => {
  const report = await search(model, flags, signal);
  expect(report).toContain('errors: 0');
  expect(report).not.toMatch(/Search not completed|too small|MEMLIM/);
});

const controls = [
  ['NO_PROOF', crashes],
  ['NO_BASE_FLUSH', crashes],
  ['NO_BASE_WRITTEN', crashes],
  ['NO_CATCH_UP', crashes],
  ['NO_LANDED', crashes],
  ['NO_HEAL', rot],
  ['NO_CHECKSUM', rot],
  ['NO_RETIRE', rot],
  ['NO_READ_BACK', rot],
] as const;

it.for(controls)('fails with %s', async ([rule, flags], { signal }) => {
  expect(await search(model, [...flags, rule], signal)).toMatch(/pan:1: assertion violated/);
});

it('has a control for each rule that it can leave out', () => {
  const rules = new Set(readFileSync(model, 'utf8').match(/\bNO_[A-Z_]+/g));
  expect([...rules].sort()).toEqual(controls.map(([rule]) => rule).sort());
});

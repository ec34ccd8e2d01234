import { expect, it } from 'vitest';
import { descriptionOf, scenarios } from './scenarios.ts';

it('describes the scenarios without references to the patent', () => {
  const paragraphs = scenarios.flatMap(({ text }) => descriptionOf(text));
  expect(paragraphs.length).toBeGreaterThan(0);
  expect(paragraphs.filter((one) => one.includes('patent'))).toEqual([]);
});

import { expect, it } from 'vitest';
import { formatLevelFile, parseLevelFile } from './feature-level.ts';

it('a level file with any one character changed is damaged', () => {
  const text = formatLevelFile({ floor: 1, level: 0 });
  expect(parseLevelFile(text)).toEqual({ floor: 1, level: 0 });
  for (let at = 0; at < text.length; at += 1) {
    const other = text[at] === '1' ? '2' : '1';
    expect(parseLevelFile(text.slice(0, at) + other + text.slice(at + 1))).toBeNull();
  }
  for (const nonsense of ['', 'null', '[]', '{}']) expect(parseLevelFile(nonsense)).toBeNull();
});

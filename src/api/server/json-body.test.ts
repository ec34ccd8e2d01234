import { expect, it } from 'vitest';
import { atOnce } from '../../ports/slices.ts';
import { parseJson } from './json-body.ts';

const parse = (text: string): unknown => atOnce(parseJson(text, 4096));

function outcome(parser: (text: string) => unknown, text: string): string {
  try {
    return JSON.stringify(parser(text));
  } catch (error) {
    return (error as Error).name;
  }
}

function* textsOf(parts: readonly string[], length: number): Generator<string> {
  if (length === 0) return yield '';
  for (const start of textsOf(parts, length - 1)) for (const part of parts) yield start + part;
}

const differing = (texts: Iterable<string>): string[] =>
  [...texts].filter((text) => outcome(parse, text) !== outcome(JSON.parse, text));

it('agrees with JSON.parse on all short texts', () => {
  expect(differing(textsOf(['[', ']', '{', '}', ',', ':', '"a"', '1', ' '], 4))).toEqual([]);
});

it('agrees with JSON.parse on each change of one character', () => {
  const text = String.raw` {"a":[1,-2.50e+1,{},[[]],"\"]\\"],"2":{"\u00e9":null,"a":true},"a\n":0,"2":false}`;
  const changed = [...text.split(''), ''].flatMap((_, at) =>
    ['', ...'[]{},:"\\0-.x \n\0\u00a0\u2028'.split('')].flatMap((other) =>
      [at, at + 1].map((rest) => text.slice(0, at) + other + text.slice(rest)),
    ),
  );
  expect(differing(changed)).toEqual([]);
});

it.each(['{"__proto__":{}}', '[{"\\u005f_proto__":1}]', '{"a":{"constructor":{"prototype":1}}}'])(
  'refuses %s, which could poison a prototype',
  (text) => expect(() => parse(text)).toThrow('are not allowed'),
);

it('takes those words in other places', () => {
  const text = '{"constructor":[{"prototype":1}],"prototype":"__proto__"}';
  expect(JSON.stringify(parse(text))).toBe(text);
});

it('reports invalid JSON before a number that would be rounded', () => {
  expect(() => parse('[9007199254740993]')).toThrow('cannot be stored exactly');
  expect(() => parse('[9007199254740993,]')).toThrow(SyntaxError);
});

it('reads any depth', () => {
  expect(parse('['.repeat(100_000) + ']'.repeat(100_000))).toHaveLength(1);
});

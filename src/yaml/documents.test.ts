import { homedir } from 'node:os';
import * as fc from 'fast-check';
import { Type } from 'typebox';
import { describe, expect, it } from 'vitest';
import { editableDocument, YamlFile } from './documents.ts';
import { resolvePath } from './paths.ts';
import { InvalidFile } from './problems.ts';
import { readBySchema } from './schema.ts';

const closed = { additionalProperties: false };
const Item = Type.Object(
  {
    size: Type.Integer({ description: 'a count' }),
    kind: Type.Optional(Type.Enum(['ssd', 'hdd'])),
  },
  closed,
);
const Schema = Type.Object(
  {
    name: Type.String(),
    file: Type.Optional(Type.String({ description: 'a path' })),
    on: Type.Optional(Type.Boolean()),
    items: Type.Optional(Type.Array(Item)),
    labels: Type.Optional(Type.Record(Type.String(), Type.String())),
  },
  closed,
);

function read(text: string): unknown {
  const yaml = new YamlFile(text, 'f');
  const value = readBySchema(yaml.onlyDocument(), Schema);
  yaml.assertValid();
  return value;
}

function problemsOf(text: string): readonly string[] {
  try {
    read(text);
    return [];
  } catch (error) {
    if (error instanceof InvalidFile) return error.lines;
    throw error;
  }
}

describe('a value', () => {
  it.each(['101', '007', '1.10', '1e3', '0x1f', '12345678901234567890', 'no', '2024-01-01'])(
    'stays as typed where text is expected: %s',
    (name) => {
      expect(read(`name: ${name}`)).toEqual({ name });
      expect(read(`%YAML 1.2\n---\nname: x\nlabels: {${name}: y}`)).toMatchObject({
        labels: { [name]: 'y' },
      });
    },
  );

  it.each([
    ['yes', true],
    ['On', true],
    ['"true"', true],
    ['NO', false],
    ['off', false],
    ['False', false],
  ])('is a boolean where one is expected: %s', (word, on) => {
    expect(read(`name: a\non: ${word}`)).toEqual({ name: 'a', on });
  });

  it('may be a number in quotes, a choice in capitals, or an empty group', () => {
    expect(read('name: a\nitems: [{size: "2", kind: SSD}]\nlabels:\n  # none')).toEqual({
      name: 'a',
      items: [{ size: 2, kind: 'ssd' }],
      labels: {},
    });
  });

  it('that is a path starts at the folder, or at home', () => {
    const paths = ['a', '~/a', '~a', './~/a'].map((path) => resolvePath('/f', path));
    expect(paths).toEqual(['/f/a', `${homedir()}/a`, '/f/~a', '/f/~/a']);
  });
});

describe('a document', () => {
  it.each([
    '---\nname: a\n---\n',
    '---\n# c\n---\nname: a\n...\n',
    'name: a\n---\n# end\n---',
    '```yaml\nname: a\n```\n',
  ])('may stand between markers: %j', (text) => expect(read(text)).toEqual({ name: 'a' }));

  it('merges maps: its own keys win, then the earlier merge', () => {
    const items = '- &a {size: 1, kind: ssd}\n- &b {size: 2, <<: *a}\n- {<<: [*b, *a], kind: hdd}';
    expect(read(`name: a\nitems:\n${items}`)).toMatchObject({
      items: [
        { size: 1, kind: 'ssd' },
        { size: 2, kind: 'ssd' },
        { size: 2, kind: 'hdd' },
      ],
    });
  });

  it('may repeat an anchor many times', () => {
    expect(problemsOf(`name: a\nitems:\n- &a {size: 1}\n${'- <<: *a\n'.repeat(300)}`)).toEqual([]);
  });

  it('has no-break spaces as spaces, except in values', () => {
    const text = 'name:_a_b_\nitems:\n__-_size:_1_#_c\n____kind:_ssd\nlabels:\n__q:_"a:_b"\n';
    const nbsp = (plain: string) => plain.replaceAll('_', '\u00a0');
    expect(read(nbsp(text))).toMatchObject({
      name: nbsp('a_b'),
      items: [{ size: 1, kind: 'ssd' }],
    });
    const literal = 'name: |\n  _a:_b\nlabels: {q: "a:_b",_r:_c}';
    expect(read(nbsp(literal))).toEqual({
      name: nbsp('_a:_b\n'),
      labels: { q: nbsp('a:_b'), r: 'c' },
    });
  });

  it('is written back with its comments, and with numbers as they were typed', () => {
    const document = editableDocument('name: 007 # Bond\nratio: 1.50\n---\n');
    document.set('more', 1);
    expect(document.toString()).toBe('name: 007 # Bond\nratio: 1.50\nmore: 1\n');
  });
});

describe('a mistake', () => {
  it.each([
    ['', 'f:1: the file is empty'],
    ['name: a\nname: b', 'f:2: name: duplicate key; the first is on line 1'],
    ['name: a\n---\nname: b', 'f:3: a second YAML document begins here'],
    ['name: a\nitems: [*d]', 'f:2: invalid YAML: the alias *d has no anchor &d above it'],
    ['name: &a [*a]', 'f:1: invalid YAML: the alias *a is inside its own anchor'],
    ['name: a\n<<: b', 'f:2: <<: expected the alias of a map'],
    ['name: !include a', 'f:1: invalid YAML: Unresolved tag: !include'],
    ['name: [::1]:7440', 'quote the address: "[::1]:7440"'],
    ['name: [fd00::1]', 'found a list: quote the address: "[fd00::1]"'],
    ['name: a: b', 'contains a colon and a space'],
    ['name: a\n  on: yes', 'f:1: invalid YAML: the next line is indented too far'],
    [
      'name: a\nitems:\n\t- size: 1\n    kind: ssd\n  - size: 2\n    kind: hdd',
      'f:3: invalid YAML: indent with spaces',
    ],
    ['name: a\non:yes\nitems: []', 'f:2: invalid YAML: a space is missing after "on:"'],
    ['name: a\nitems: [{size:1}]', 'a space is missing after "size:"'],
    ['name = a', 'write "name: VALUE"'],
    ['name: "C:\\data"', 'use single quotes'],
    ['name: “a”', 'these quotes are typographic'],
    ['name: a\nfile: ~bob/a', "another user's home is not expanded"],
    ['name: ~', 'YAML reads ~ as nothing'],
    ['name: false', 'f:1: name: expected text, found false'],
    ['name: a\non:', 'f:2: on: expected yes or no'],
    ['nameBytes: a', 'f:1: nameBytes: unknown key, did you mean name?'],
    ['name: a\n__proto__: b', 'f:2: __proto__: unknown key'],
    ['name: a\n"\\e[2J\\n\\u202e": b', 'f:2: \\u001b[2J\\u000a\\u202e: unknown key'],
  ])('in %j is named once', (text, problem) => {
    expect(problemsOf(text)).toEqual([expect.stringContaining(problem)]);
  });

  it('does not hide the others', () => {
    const text =
      'on: maybe\nlabels:\n  a: [::1]:1\nitems:\n- size: x\n- {}\n- {size: 1, size: 2}\nz: 1';
    const lines = problemsOf(text).map((problem) => Number(problem.split(':')[1]));
    expect(lines).toEqual([1, 1, 3, 5, 6, 7, 8]);
  });

  it('is counted and not shown after the first hundred', () => {
    const problems = problemsOf(`name: a\nitems: [${'1,'.repeat(150)}]`);
    expect([problems.length, problems.at(-1)]).toEqual([101, 'and 50 more errors']);
    expect(problemsOf(`items: [${'1,'.repeat(1500)}]`).at(-1)).toBe('and at least 900 more errors');
  });

  it('is never an exception, and never a raw control character', async () => {
    const tokens = ['name', 'items', ': ', '- ', '\n', '  ', '\t', '&a ', '*a', '<<', '? ', '---'];
    const more = [
      ...'[]{},"\'|>#!%~\\\u001b\u009b\u00a0\u2028'.split(''),
      '!!binary ',
      '!!set ',
      '!!omap ',
      '007',
    ];
    const texts = fc.array(fc.constantFrom(...tokens, ...more), { maxLength: 25 });
    await fc.assert(
      fc.property(texts, (parts) => {
        expect(problemsOf(parts.join('')).join('')).not.toMatch(/\p{Cc}/u);
      }),
      { numRuns: 500 },
    );
  });
});

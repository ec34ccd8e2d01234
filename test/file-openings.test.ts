// A reader who opens a source file learns from its first lines what it is for.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';

const root = join(import.meta.dirname, '..');

const files = ['src', 'web/src', 'native', 'scripts', 'bench'].flatMap((folder) =>
  readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
    .filter((name) => /(?<!\.test)\.(tsx?|[cm]js|[ch])$/.test(name))
    .map((name) => join(folder, name)),
);

it('each source file opens with a comment on its purpose', () => {
  expect(files.length).toBeGreaterThan(100);
  // A comment that begins with `/**` belongs to the first declaration.
  const opening = /^(#!.*\n)?(\/\/|\/\*\s)/;
  expect(files.filter((file) => !opening.test(readFileSync(join(root, file), 'utf8')))).toEqual([]);
});

// The code that builds the manual's site.

import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { brokenLinks } from '../../../manual/links.ts';

// `make lint` cannot check this, because it does not install the manual's packages.
it('has no type errors', () => {
  const command = ['node_modules/typescript/bin/tsc', '-p', 'manual'];
  expect(spawnSync(process.execPath, command, { encoding: 'utf8' })).toMatchObject({
    status: 0,
    stdout: '',
  });
});

it('finds missing pages and anchors, and whatever a page loads from another site', () => {
  const folder = mkdtempSync(join(tmpdir(), 'hf-manual-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  mkdirSync(join(folder, 'operating'));
  writeFileSync(join(folder, 'index.html'), '<h1 id="top">');
  const good = ['../index.html', '../index.html#top', '#own', 'https://example.org/'];
  const bad = ['index.html', '../index.html#own', '#top', '/index.html'];
  const links = [...good, ...bad].map((url) => `<a href="${url}">`).join('');
  writeFileSync(
    join(folder, 'operating/a.html'),
    `<h1 id="own">${links}<img src="https://example.org/a.png">`,
  );
  expect(brokenLinks(folder)).toEqual(
    [...bad, 'https://example.org/a.png'].map((url) => `operating/a.html: ${url}`),
  );
});

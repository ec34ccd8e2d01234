// Keeps the manual in step with the repository: links, anchors and file paths in its pages must exist, and tests must
// run its examples.

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { warningCodes } from '../src/model/monitoring/warning-kinds.ts';
import {
  pageTargets,
  problemTargets,
  targetOfPage,
  targetOfProblem,
  urlOf,
} from '../web/src/manual/targets.ts';
import { examplesIn } from './support/manual-examples.ts';

const root = join(import.meta.dirname, '..');
const read = (page: string) => readFileSync(join(root, page), 'utf8');

const pages = [
  'README.md',
  'CHANGELOG.md',
  'CHANGELOG-ARCHIVE.md',
  'CONTRIBUTING.md',
  'bench/README.md',
  'manual/README.md',
  'web/README.md',
  ...readdirSync(join(root, 'src'))
    .map((module) => `src/${module}/README.md`)
    .filter((page) => existsSync(join(root, page))),
  ...readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.md'))
    .map((file) => join('docs', file)),
];

const captures = (text: string, pattern: RegExp) =>
  [...text.matchAll(pattern)].map(([, capture = '']) => capture);

const withoutFences = (text: string) => text.replace(/^```.*?^```/gms, '');

/** The anchors that GitHub generates for a page's headings. A repeated heading gets a number. */
function anchorsOf(page: string): string[] {
  const slugs = captures(withoutFences(read(page)), /^#+ (.*)$/gm).map((heading) =>
    heading
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-'),
  );
  return slugs.map((slug, index) => {
    const earlier = slugs.slice(0, index).filter((other) => other === slug).length;
    return earlier === 0 ? slug : `${slug}-${earlier}`;
  });
}

interface Link {
  readonly text: string;
  /** Relative to the repository. */
  readonly file: string;
  readonly anchor: string | undefined;
}

function relativeLinksOf(page: string): Link[] {
  const prose = withoutFences(read(page)).replace(/`[^`\n]*`/g, '');
  return captures(prose, /\]\(([^)\s]+)\)/g)
    .filter((text) => !/^[a-z]+:/.test(text))
    .map((text) => {
      const [path = '', anchor] = text.split('#');
      return { text, file: path === '' ? page : join(dirname(page), path), anchor };
    });
}

function resolves({ file, anchor }: Link): boolean {
  return existsSync(join(root, file)) && (anchor === undefined || anchorsOf(file).includes(anchor));
}

/** Paths into the repository, in prose and in code. Of a pattern, only the directory before its `*` is returned. */
function pathsOf(page: string): string[] {
  const path = /(?<![\w./-])((?:src|test|scenarios|scripts|bench|native|guest|docs)\/[\w./*-]*)/g;
  return captures(read(page), path).map((text) => text.replace(/[^/]*\*.*|\.+$/, ''));
}

describe.each(pages)('%s', (page) => {
  test('has no broken link', () => {
    const broken = relativeLinksOf(page).filter((link) => !resolves(link));
    expect(broken.map(({ text }) => text)).toEqual([]);
  });

  test('names only files that exist', () => {
    const exists = (path: string) =>
      ['', dirname(page)].some((folder) => existsSync(join(root, folder, path)));
    expect(pathsOf(page).filter((path) => !exists(path))).toEqual([]);
  });
});

test('every page is linked from another', () => {
  const linked = pages.flatMap((page) =>
    relativeLinksOf(page)
      .map(({ file }) => file)
      .filter((file) => file !== page),
  );
  expect(pages.filter((page) => page !== 'README.md' && !linked.includes(page))).toEqual([]);
});

test('the package names the page that says what to do about an overridden unit', () => {
  const script = read('packaging/debian/postinst');
  const [page = ''] = captures(script, /masked or overridden.*\n.*\/(docs\/[\w/-]+\.md)/g);
  expect(read(page)).toContain('/etc/systemd/system/holdfast.service');
});

describe("the web UI's links into the manual", () => {
  test('lead to pages and headings that exist', () => {
    const fallbacks = [targetOfPage('/unknown'), targetOfProblem('unknown')];
    const broken = [
      ...Object.values(pageTargets),
      ...Object.values(problemTargets),
      ...fallbacks,
    ].filter((text) => {
      const [path = '', anchor] = text.split('#');
      return !resolves({ text, file: join('docs', path), anchor });
    });
    expect(broken).toEqual([]);
  });

  test('are on each page and each problem', () => {
    const routes = captures(read('web/src/app/routes.ts'), /^ {2}'(\/[^']*)':/gm);
    expect(routes).toContain('/vms/:vm/:tab?');
    expect(routes.filter((route) => targetOfPage(route) === targetOfPage('/unknown'))).toEqual([]);
    expect(warningCodes.filter((code) => !(code in problemTargets))).toEqual([]);
  });

  test("follow a VM's tab, and not its name", () => {
    expect(urlOf(targetOfPage('/vms/web/timeline'))).toBe(
      '/manual/operating/history.html#timelines',
    );
    expect(urlOf(targetOfPage('/vms/timeline'))).toBe('/manual/operating/vms.html');
  });
});

describe("the manual's examples", () => {
  const manual = pages.filter((page) => page.startsWith('docs/'));
  const hasExample = (page: string) => examplesIn(read(page).split('\n')).length > 0;

  test('are on every task page', () => {
    const taskPages = manual.filter((page) => /^docs\/(operating\/|getting-started)/.test(page));
    expect(taskPages).toContain('docs/getting-started.md');
    expect(taskPages.filter((page) => !hasExample(page))).toEqual([]);
  });

  test('are all run by tests', () => {
    const named = readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.test.ts') && file !== 'docs.test.ts')
      .map((file) => ({ file, text: read(join('test', file)) }))
      .filter(({ file, text }) => file.startsWith('machine/manual/') || /\bexamplesOf\(/.test(text))
      .flatMap(({ text }) => captures(text, /'([\w/-]+\.md)'/g))
      .map((page) => join('docs', page));
    expect(manual.filter((page) => hasExample(page) && !named.includes(page))).toEqual([]);
  });

  test('are all indented by four spaces, since no test would run others', () => {
    const stray = (page: string) => read(page).match(/^(?! {4}\$) *\$ holdfast .*/gm) ?? [];
    expect(manual.flatMap((page) => stray(page).map((line) => `${page}: ${line}`))).toEqual([]);
  });
});

// Builds docs/ as a site into dist/manual with Eleventy. Run it as `make manual`. A broken link fails the build.

import { globSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { gzipSync } from 'node:zlib';
// @ts-expect-error Eleventy has no types.
import Eleventy from '@11ty/eleventy';
import { build } from 'rolldown';
import { layout, searchPage } from './layout.ts';
import { brokenLinks } from './links.ts';
import { internalsFolder, pageAt, urlOf } from './pages.ts';
import { searchIndexScript } from './search-index.ts';

interface Data {
  readonly page: { readonly inputPath: string };
  readonly collections: { readonly all: readonly { readonly inputPath: string }[] };
}

interface Configuration {
  setTemplateFormats(formats: string[]): void;
  setUseGitIgnore(isUsed: boolean): void;
  readonly ignores: Set<string>;
  addExtension(name: string, options: object): void;
  addTemplate(name: string, content: (data: Data) => string, data: object): void;
  addPassthroughCopy(targets: Record<string, string>): void;
}

process.chdir(join(import.meta.dirname, '..'));
const target = 'dist/manual';
const draft = `${target}.new`;
const packages = 'manual/node_modules';
/** The packages of which the site has code, with the files of their licences. */
const shipped = { '@mermaid-js/tiny': 'LICENSE', minisearch: 'LICENSE.txt', stemmer: 'license' };

const pathOf = (inputPath: string): string => relative('docs', inputPath);

function indexOf({ collections }: Data): string {
  // Sorted, so that the build is reproducible.
  const paths = collections.all.map(({ inputPath }) => pathOf(inputPath)).sort();
  return searchIndexScript(paths.map(pageAt));
}

function licenses(): string {
  return Object.entries(shipped)
    .map(([name, file]) => `## ${name}\n\n${readFileSync(join(packages, name, file), 'utf8')}`)
    .join('\n');
}

function config(eleventy: Configuration): void {
  eleventy.setTemplateFormats(['md', '11ty.js', 'png', 'svg']);
  eleventy.setUseGitIgnore(false);
  eleventy.ignores.add(`${internalsFolder}**`);
  eleventy.addExtension('md', {
    compile: (_text: string, inputPath: string) => () => layout(pageAt(pathOf(inputPath))),
    compileOptions: {
      permalink: (_text: string, inputPath: string) => () => urlOf(pathOf(inputPath)),
    },
  });
  const generated = {
    'search.html': searchPage,
    'search-index.js': indexOf,
    'licenses.txt': licenses,
  };
  for (const [permalink, render] of Object.entries(generated)) {
    eleventy.addTemplate(`${permalink}.11ty.js`, render, {
      permalink,
      eleventyExcludeFromCollections: true,
    });
  }
  eleventy.addPassthroughCopy({
    'manual/browser/style.css': 'style.css',
    'web/public/favicon.svg': 'favicon.svg',
    [`${packages}/@mermaid-js/tiny/dist/mermaid.tiny.js`]: 'mermaid.js',
  });
}

rmSync(draft, { recursive: true, force: true });
await new Eleventy('docs', draft, { configPath: false, quietMode: true, config }).write();
for (const name of ['search', 'diagrams']) {
  // No modules, which a browser loads only from the page's own origin.
  await build({
    input: `manual/browser/${name}.ts`,
    output: { file: `${draft}/${name}.js`, format: 'iife', minify: true },
  });
}
const broken = brokenLinks(draft);
if (broken.length > 0) {
  console.error(`The manual has broken links:\n${broken.join('\n')}`);
  process.exit(1);
}
// The daemon sends these to browsers that accept gzip.
for (const file of globSync('**/*.{js,css}', { cwd: draft }))
  writeFileSync(`${draft}/${file}.gz`, gzipSync(readFileSync(`${draft}/${file}`)));
// Renamed into place, because a daemon may be serving the old one.
rmSync(target, { recursive: true, force: true });
renameSync(draft, target);

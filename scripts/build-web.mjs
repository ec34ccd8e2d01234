// Builds the web UI from web/ into `dist/web`, with the licences of the packages that it bundles.
//
// Usage: node scripts/build-web.mjs [DIR]   DIR gets a checkout's layout, as in the build on first use

import { appendFileSync, globSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import { build, runnerImport } from 'vite';

const root = join(import.meta.dirname, '..');
const target = resolve(process.argv[2] ?? root, 'dist/web');

await build({
  // Vite would write a compiled configuration file into node_modules, which an installation cannot.
  configFile: false,
  envDir: false,
  root: join(root, 'web'),
  logLevel: 'warn',
  // Not left to tsconfig.json, which Vite ignores in an installation under node_modules.
  oxc: { jsx: { runtime: 'automatic', importSource: 'preact' } },
  define: { routePolicies: await routePolicies() },
  worker: { format: 'es' },
  build: {
    outDir: `${target}.new`,
    emptyOutDir: true,
    target: 'es2025',
    // The content security policy allows no scripts or fonts from `data:` URLs.
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    license: { fileName: 'licenses.txt' },
    reportCompressedSize: false,
    chunkSizeWarningLimit: 2000,
  },
});
appendFileSync(`${target}.new/licenses.txt`, furtherLicenses());
// The daemon sends these to browsers that accept gzip.
for (const file of globSync('**/*.{js,css}', { cwd: `${target}.new` }))
  writeFileSync(`${target}.new/${file}.gz`, gzipSync(readFileSync(`${target}.new/${file}`)));
// Renamed into place, because a daemon may be serving the old one.
rmSync(target, { recursive: true, force: true });
renameSync(`${target}.new`, target);

/** Who may call each route, for web/src/api/session.ts. Below `node_modules`, Node cannot import the table by itself. */
async function routePolicies() {
  /** @type {{ module: typeof import('../src/api/routes/route-list.ts') }} */
  const { module } = await runnerImport(join(root, 'src/api/routes/route-list.ts'), { root });
  return Object.fromEntries(
    module.routeList.map(({ key, role, members }) => [key, { role, members }]),
  );
}

/** What Vite does not find: the packages of the workers, and the licences that noVNC only refers to. */
function furtherLicenses() {
  /** @param {string} name @param {string} path */
  const beside = (name, path) =>
    readFileSync(join(fileURLToPath(import.meta.resolve(name)), '../..', path), 'utf8');
  /** @type {Record<string, [name: string, path: string]>} */
  const sections = {
    'noVNC, whose source is at https://github.com/novnc/noVNC': [
      '@novnc/novnc',
      'docs/LICENSE.MPL-2.0',
    ],
    'pako, in noVNC': ['@novnc/novnc', 'vendor/pako/LICENSE'],
    '@exodus/bytes': ['@exodus/bytes/encoding-lite.js', 'bytes/LICENSE'],
    'any-ascii': ['any-ascii', 'any-ascii/LICENSE'],
    'csv-parse': ['csv-parse', 'LICENSE'],
    fflate: ['fflate', 'LICENSE'],
    'read-excel-file': ['read-excel-file/universal', 'LICENSE'],
    saxen: ['saxen', 'LICENSE'],
    typebox: ['typebox', 'license'],
    yaml: ['yaml', 'LICENSE'],
  };
  return Object.entries(sections)
    .map(([title, [name, path]]) => `\n## ${title}\n\n${beside(name, path)}`)
    .join('');
}

// Builds the web UI from web/ into `dist/web`, with the licences of the packages that it bundles.
//
// Usage: node scripts/build-web.mjs [DIR]   DIR gets a checkout's layout, as in the build on first use

import { renameSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { build } from 'vite';

const root = join(import.meta.dirname, '..');
const target = resolve(process.argv[2] ?? root, 'dist/web');

await build({
  // Vite would write a compiled configuration file into node_modules, which an installation cannot.
  configFile: false,
  envDir: false,
  root: join(root, 'web'),
  logLevel: 'warn',
  worker: { format: 'es' },
  build: {
    outDir: `${target}.new`,
    emptyOutDir: true,
    target: 'es2023',
    // The content security policy allows no scripts or fonts from `data:` URLs.
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    license: { fileName: 'licenses.txt' },
    manifest: true,
    reportCompressedSize: false,
    chunkSizeWarningLimit: 2000,
  },
});
// Renamed into place, because a daemon may be serving the old one.
rmSync(target, { recursive: true, force: true });
renameSync(`${target}.new`, target);

// Collects the licences of the npm packages that the program is bundled from, into `npm-packages.txt`.
//
// Usage: node packaging/npm-licenses.ts FOLDER

import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

interface LockedPackage {
  readonly version: string;
  readonly license?: string;
  readonly dev?: boolean;
}

const root = join(import.meta.dirname, '..');
const read = (...path: string[]): string => readFileSync(join(root, ...path), 'utf8');
const lock = JSON.parse(read('package-lock.json')) as { packages: Record<string, LockedPackage> };

const sections = Object.entries(lock.packages)
  // Those for other platforms are not installed.
  .filter(([path, { dev }]) => path !== '' && dev !== true && existsSync(join(root, path)))
  // The bundlers are dependencies only for installations from npm.
  .filter(([path]) => !/rolldown|@oxc-project|\/vite|lightningcss|postcss/.test(path))
  .map(([path, { version, license = 'see below' }]) => {
    const texts = readdirSync(join(root, path))
      .filter((file) => /^(licen[cs]e|copying|copyright|notice)/i.test(file))
      .map((file) => read(path, file).trim());
    const name = path.replace(/.*node_modules\//, '');
    return [`${'='.repeat(79)}\n${name} ${version}\nLicence: ${license}`, ...texts].join('\n\n');
  });
writeFileSync(join(process.argv[2] ?? '', 'npm-packages.txt'), `${sections.join('\n\n')}\n`);

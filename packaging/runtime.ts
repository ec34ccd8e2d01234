// Copies the part of a Node installation that the package needs: `bin/node`, the installation's own shared libraries
// that it loads, and their licences. The installation is a Node release, unpacked or installed, or a conda environment.
//
// Usage: node packaging/runtime.ts INSTALLATION TARGET

import { execFileSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  writeFileSync,
} from 'node:fs';
import { basename, join, relative } from 'node:path';

/** A record in a conda environment's `conda-meta`. */
interface CondaPackage {
  readonly name: string;
  readonly version: string;
  readonly license: string;
  readonly files: readonly string[];
  readonly extracted_package_dir: string;
}

const installedAt = '/usr/lib/holdfast/node';

function fail(message: string): never {
  console.error(`packaging/runtime.ts: ${message}`);
  process.exit(1);
}

const output = (program: string, ...args: string[]): string =>
  execFileSync(program, args, { encoding: 'utf8', env: { PATH: process.env.PATH } }).trim();

/** The libraries that `node` loads from the installation, relative to it. All others must be Debian's. */
function librariesOf(installation: string): string[] {
  const listing = output('ldd', join(installation, 'bin/node'));
  return [...listing.matchAll(/ => (\/.*) \(0x/g)]
    .map(([, path = '']) => relative(installation, path))
    .filter((path) => !path.startsWith('..') && !path.includes('x86_64-linux-gnu/'));
}

/** conda writes its prefix into OpenSSL, which loads its configuration and modules from there. Whoever could create
 * the builder's path on a host could have the daemon run code as root. */
function assertRelocated(file: string): void {
  const [, folder] = /OPENSSLDIR: "(\/[^"]*)"/.exec(readFileSync(file, 'latin1')) ?? [];
  if (folder === undefined || folder.startsWith(`${installedAt}/`)) return;
  const fix = `create the environment with \`--relocate-prefix ${installedAt}\``;
  fail(`${basename(file)} would load files from ${folder} on every host: ${fix}`);
}

function copyCondaLicenses(installation: string, files: readonly string[], target: string): void {
  const records = join(installation, 'conda-meta');
  const shipped = readdirSync(records)
    .filter((name) => name.endsWith('.json'))
    .map((name) => JSON.parse(readFileSync(join(records, name), 'utf8')) as CondaPackage)
    .filter((record) => record.files.some((file) => files.includes(file)));
  for (const { name, version, license: terms, extracted_package_dir: cache } of shipped) {
    if (!existsSync(cache)) fail(`the licence of ${name} is in ${cache}, which no longer exists`);
    // SQLite is in the public domain, and has no such file.
    const texts = ['info/licenses', 'share/licenses']
      .map((folder) => join(cache, folder))
      .filter((folder) => existsSync(folder))
      .flatMap((folder) => readdirSync(folder, { recursive: true, withFileTypes: true }))
      .filter((entry) => entry.isFile())
      .map((entry) => readFileSync(join(entry.parentPath, entry.name), 'utf8'));
    const title = `${name} ${version}, as built by conda-forge\nLicence: ${terms}\n`;
    writeFileSync(join(target, `${name}.txt`), [title, ...texts].join('\n'));
  }
}

const [given = '', target = ''] = process.argv.slice(2);
if (!existsSync(join(given, 'bin/node'))) fail(`${given} has no bin/node`);
const installation = realpathSync(given);
const isConda = existsSync(join(installation, 'conda-meta'));
const license = ['LICENSE', 'share/doc/nodejs/LICENSE', 'share/doc/nodejs/copyright']
  .map((name) => join(installation, name))
  .find((file) => existsSync(file));
if (!isConda && license === undefined) {
  fail(`${given} has no LICENSE: set NODE_DIR to an unpacked Node release`);
}
const [version = '', lts = ''] = output(
  join(installation, 'bin/node'),
  ...['-p', 'process.version + " " + (process.release.lts ?? "")'],
).split(' ');
const major = Number.parseInt(version.slice(1), 10);
if (major < 26 || (major > 26 && lts === ''))
  fail(`${given} has Node ${version}: set NODE_DIR to Node 26, or to a later LTS release`);
if (lts === '') {
  console.error(
    `package: shipping Node ${version}, which is older than the LTS releases of Node 26. For production, set NODE_DIR to the newest one.`,
  );
}

const files = ['bin/node', ...librariesOf(installation)];
for (const file of files) {
  if (isConda) assertRelocated(join(installation, file));
  cpSync(realpathSync(join(installation, file)), join(target, file));
}
const licenses = join(target, 'licenses');
mkdirSync(licenses);
if (isConda) copyCondaLicenses(installation, files, licenses);
else if (license !== undefined) cpSync(realpathSync(license), join(licenses, 'nodejs.txt'));

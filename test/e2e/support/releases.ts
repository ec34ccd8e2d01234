// Earlier releases, built from the git history, and a real cluster whose hosts may run different ones.

import { type ChildProcess, execFile, spawn } from 'node:child_process';
import {
  closeSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { type Ran, RealCluster, until } from './real-cluster.ts';

const checkout = fileURLToPath(new URL('../../..', import.meta.url));
const execute = promisify(execFile);

const npmEnvironment = {
  NODE_EXTRA_CA_CERTS: process.env['HOLDFAST_TEST_NPM_CA_CERTS'],
  ...process.env,
};

export const currentProgram = join(checkout, 'bin/holdfast');

/** Builds a commit under `build/releases/`, unless it is there already, and returns its `holdfast` program.
 * `isQuick` skips the compiler that releases up to 0.8.0 run before they bundle. `node` is the Node that builds it. */
export async function buildRelease(
  commit: string,
  isQuick = false,
  node = process.execPath,
): Promise<string> {
  const releases = join(checkout, 'build/releases');
  const folder = join(releases, isQuick ? `${commit}-quick` : commit);
  if (!existsSync(folder)) {
    await assertInHistory(commit);
    mkdirSync(releases, { recursive: true });
    const draft = mkdtempSync(`${folder}.`);
    try {
      await buildIn(draft, commit, isQuick, node);
      renameSync(draft, folder);
    } finally {
      rmSync(draft, { recursive: true, force: true });
    }
  }
  return join(folder, 'bin/holdfast');
}

/** Builds a commit's Debian package as its own `make package` does, unless it is there already, and returns the file. */
export async function buildReleasePackage(commit: string, version: string): Promise<string> {
  const file = join(checkout, 'build/releases', `${commit}.deb`);
  if (existsSync(file)) return file;
  await assertInHistory(commit);
  mkdirSync(dirname(file), { recursive: true });
  const cwd = mkdtempSync(`${file}.`);
  try {
    await unpack(cwd, commit);
    const maintainer = { DEBFULLNAME: 'Holdfast', DEBEMAIL: 'holdfast@example.org' };
    const env = {
      ...process.env,
      ...maintainer,
      DEB_VERSION: version,
      SOURCE_DATE_EPOCH: '1700000000',
    };
    cpSync(join(checkout, 'build/guest'), join(cwd, 'build/guest'), { recursive: true });
    await execute('make', ['-o', 'guest', 'package'], { cwd, env });
    renameSync(realpathSync(join(cwd, 'build/package/holdfast.deb')), file);
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
  return file;
}

async function unpack(folder: string, commit: string): Promise<void> {
  const archive = join(folder, 'source.tar');
  await execute('git', ['archive', '--output', archive, commit], { cwd: checkout });
  await execute('tar', ['-xf', archive], { cwd: folder });
}

async function assertInHistory(commit: string): Promise<void> {
  try {
    await execute('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: checkout });
  } catch (cause) {
    const text = `This test builds commit ${commit}, which is not in the git history of this checkout`;
    throw new Error(`${text}. Run \`git fetch --unshallow\`, or use a full clone.`, { cause });
  }
}

async function buildIn(
  folder: string,
  commit: string,
  isQuick: boolean,
  node: string,
): Promise<void> {
  await unpack(folder, commit);
  const env = { ...npmEnvironment, PATH: `${dirname(node)}:${process.env['PATH']}` };
  const options = { cwd: folder, env };
  // The bundler of this checkout will do.
  const install = ['ci', '--loglevel=error', '--no-audit', ...(isQuick ? ['--omit=dev'] : [])];
  if (hasSamePackages(folder)) symlinkSync('../../../node_modules', join(folder, 'node_modules'));
  else await execute('npm', install, options);
  const skipped = ['packages', 'node_modules/.stamp', 'dist/web/index.html'];
  if (isQuick) {
    await execute(node, ['scripts/bundle.mjs', '--from-sources', join(folder, 'out')], options);
    renameSync(join(folder, 'out/dist'), join(folder, 'dist'));
    rmSync(join(folder, 'out'), { recursive: true });
    skipped.push('dist/.built');
  }
  await execute('make', [...skipped.flatMap((target) => ['-o', target]), 'build'], options);
  // The guest is only the workload, so that of this checkout will do.
  mkdirSync(join(folder, 'build'));
  symlinkSync('../../../guest', join(folder, 'build/guest'));
  for (const name of ['source.tar', 'node_modules', 'src', 'test']) {
    rmSync(join(folder, name), { recursive: true });
  }
}

/** The releases import only types from these. */
const typePackages = ['node_modules/@fastify/type-provider-typebox'];

/** Whether this checkout has every package that the release's program contains, in the same version. */
function hasSamePackages(folder: string): boolean {
  const [wanted, installed] = [folder, checkout].map(
    (root) => JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')).packages,
  );
  return Object.keys(wanted)
    .filter((name) => name !== '' && !wanted[name].dev && !typePackages.includes(name))
    .every((name) => wanted[name].version === installed[name]?.version);
}

export class MixedCluster extends RealCluster {
  /** The program for the next command or daemon. */
  program = currentProgram;
  /** The Node that runs it. */
  node = process.execPath;

  override run(...args: string[]): Promise<Ran> {
    return new Promise((resolve) => {
      execFile(this.node, [this.program, ...args], (error, out, err) => {
        resolve({ status: error === null ? 0 : Number(error.code ?? 1), out, err });
      });
    });
  }

  override spawn(host: string): ChildProcess {
    const log = openSync(this.log(host), 'a');
    const config = join(this.folder, host, 'config.yaml');
    const child = spawn(this.node, [this.program, 'host', 'run', '--config', config], {
      detached: true,
      stdio: ['ignore', log, log],
    });
    closeSync(log);
    this.daemons.set(host, child);
    return child;
  }

  /** Three hosts. With their long lease a guest outlives the restart of its daemon on a busy machine, too. */
  startWith(program: string, timings = '', edit = (config: string) => config): Promise<void> {
    return this.using(program, () =>
      this.start(3, (config) => `${edit(config)}timings:\n  leaseDuration: 50s\n${timings}`),
    );
  }

  programOf(host: string): string {
    return this.daemons.get(host)?.spawnargs[1] ?? this.program;
  }

  /** Restarts a daemon with another program, and waits for what an operator waits for before the next host.
   * `meanwhile` runs while the host has no daemon. */
  async install(host: string, program: string, meanwhile?: () => Promise<void>): Promise<void> {
    await this.stopDaemon(host);
    await meanwhile?.();
    await this.using(program, () => this.boot(host));
    const api = this.api(host);
    await until(`${host} is back and all copies are in sync`, async () => {
      const isBack = (await api.hosts()).every(
        ({ state, storage }) => /master/i.test(state) && storage === 'reachable',
      );
      return (
        isBack && (await api.call('GET /v1/objects', { query: { problems: true } })).length === 0
      );
    });
  }

  /** Counts lines, because a revert takes the guest's number back. */
  async untilGuestWrites(host: string, vm: string): Promise<void> {
    const writes = () => this.said(host, vm).split('holdfast: wrote').length;
    const before = writes();
    await until(`the guest writes on ${host}`, () => writes() > before + 1);
  }

  /** Runs `work` with another program. */
  async using<T>(program: string, work: () => Promise<T>): Promise<T> {
    const before = this.program;
    this.program = program;
    try {
      return await work();
    } finally {
      this.program = before;
    }
  }
}

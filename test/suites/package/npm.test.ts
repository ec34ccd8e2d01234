// Installs Holdfast with npm, from the tarball and from a git URL, each under a fresh prefix and with an empty cache,
// and runs the demo from there. It needs the npm registry, and Debian's archive for the guest's kernel.

import { execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  chownSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { changeConfig } from '../../../src/lab/infra/config-file.ts';
import { version } from '../../../src/model/version.ts';

const checkout = join(import.meta.dirname, '../../..');
const nobody = 65534;
const timeoutMs = 10 * 60_000;
let folder: string;

const sh = (cwd: string, ...[program, ...args]: string[]): string =>
  execFileSync(program as string, args, {
    cwd,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe'],
  });

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'npm-'));
  chmodSync(folder, 0o755);
  // Where KVM is present but broken, its probe would cost each demo up to 15 s.
  const qemu = sh(folder, 'sh', '-c', 'command -v qemu-system-x86_64').trim();
  const script = `#!/bin/sh\ncase " $* " in *' -accel kvm '*) exit 1 ;; esac\nexec ${qemu} "$@"\n`;
  mkdirSync(join(folder, 'tools'));
  writeFileSync(join(folder, 'tools/qemu-system-x86_64'), script, { mode: 0o755 });
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

class Installation {
  readonly home: string;
  readonly cache: string;
  readonly #program: string;
  readonly #uid: number;

  /** Root installs; the user `uid` runs. */
  constructor(name: string, uid: number, ...npmArguments: string[]) {
    const prefix = join(folder, `${name} prefix`);
    sh(folder, 'npm', 'install', '--global', '--prefix', prefix, '--no-audit', ...npmArguments);
    this.#program = join(prefix, 'bin/holdfast');
    this.#uid = uid;
    this.home = join(folder, name);
    this.cache = join(this.home, 'the cache/holdfast');
    mkdirSync(this.home, { mode: 0o755 });
    chownSync(this.home, uid, uid);
  }

  #options(PATH = `${folder}/tools:${process.env['PATH']}`) {
    const { home } = this;
    const own = { HOME: home, TMPDIR: home, XDG_CACHE_HOME: join(this.cache, '..') };
    return { cwd: home, uid: this.#uid, gid: this.#uid, env: { ...process.env, ...own, PATH } };
  }

  run(args: string[], path?: string): Promise<{ status: unknown; out: string; err: string }> {
    return new Promise((resolve) => {
      const child = execFile(this.#program, args, this.#options(path), (error, out, err) =>
        resolve({ status: error?.code ?? error?.signal ?? 0, out, err }),
      );
      onTestFinished(() => void child.kill());
    });
  }

  /** Runs until the end of the test. Returns a function that gives its output so far. */
  start(args: string[], path: string): () => string {
    const child = spawn(this.#program, args, this.#options(path));
    const closed = once(child, 'close');
    onTestFinished(async () => {
      child.kill('SIGKILL');
      await closed;
    });
    let output = '';
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (part) => (output += part));
    return () => output;
  }

  entries(): string[] {
    return readdirSync(this.cache)
      .map((name) => name.replace(/-[0-9a-f]{16}$/, ''))
      .sort();
  }

  async expectDemoToPass(): Promise<void> {
    const { status, out, err } = await this.run(['demo', '--vms', '1', '--json']);
    expect({ status, err }).toEqual({ status: 0, err });
    expect(JSON.parse(out)).toMatchObject({ ok: true, vms: [{ lost: 0 }] });
    expect(err).toContain(`building the built-in guest into ${this.cache}`);
    expect(this.entries()).toEqual(['guard', 'guest', 'program']);
  }
}

describe('the tarball', { timeout: timeoutMs }, () => {
  let tarball: string;
  let holdfast: Installation;
  beforeAll(() => {
    tarball = join(folder, sh(checkout, 'npm', 'pack', '--pack-destination', folder).trim());
    holdfast = new Installation('tarball', 0, tarball);
  }, timeoutMs);

  it('holds no tests and nothing that the checkout has built', () => {
    const files = sh(folder, 'tar', '-tzf', tarball).trim().split('\n');
    expect(files).toContain('package/native/guard/guard.c');
    const unwanted = /^package\/(test|bench|dist|build)\/|\.test\.|\.log$/;
    expect(files.filter((file) => unwanted.test(file))).toEqual([]);
  });

  it('builds the program for two first commands at once, and not for the next', async () => {
    const askVersion = () => holdfast.run(['--version']);
    for (const first of await Promise.all([askVersion(), askVersion()])) {
      expect(first).toEqual({
        status: 0,
        out: expect.stringContaining(version),
        err: expect.stringContaining('building the program'),
      });
    }
    expect(await askVersion()).toMatchObject({ status: 0, err: '' });
    expect(holdfast.entries()).toEqual(['program']);
  });

  it('names what the machine lacks, with the command that installs it', async () => {
    const bare = join(folder, 'bare');
    mkdirSync(bare);
    symlinkSync(process.execPath, join(bare, 'node'));
    symlinkSync('/usr/bin/apt-get', join(bare, 'apt-get'));
    const { status, err } = await holdfast.run(['demo'], bare);
    expect(status).toBe(1);
    expect(err).toContain('apt-get install qemu-system-x86 xorriso gcc\n');
    expect(
      (await holdfast.run(['doctor', '--dir', join(holdfast.home, 'h1')], bare)).out,
    ).toContain('apt-get install gcc');
    expect((await holdfast.run(['demo', '--debian'])).err).toMatch(/^(?!.*\bmake\b).*--debian/s);
  });

  it('runs the demo', () => holdfast.expectDemoToPass());

  it('runs the simulator in threads', async () => {
    const args = ['sim', 'explore', '--seeds', '2', '--jobs', '2'];
    const { status, err } = await holdfast.run(args);
    expect({ status, err }).toEqual({ status: 0, err });
  });

  it('starts a daemon without waiting for the guard, and restores a cleared cache', async () => {
    const dir = join(holdfast.home, 'h1');
    const addresses = ['--storage-address', '127.42.0.1:7440', '--ha-address', '127.42.0.1:7441'];
    const made = await holdfast.run([
      'cluster',
      'init',
      '--host',
      'h1',
      '--dir',
      dir,
      ...addresses,
    ]);
    expect(made).toEqual({ ...made, status: 0 });
    const config = join(dir, 'config.yaml');
    changeConfig(config, { runDir: 'run', api: { socket: 'api.sock' } });
    rmSync(holdfast.cache, { recursive: true });
    // A compiler that does not build the guard until it is told to.
    const slow = join(folder, 'slow');
    const wait = `case "$*" in *guard.c*) until [ -e ${slow}/go ]; do sleep 0.1; done ;; esac`;
    cpSync(join(folder, 'tools'), slow, { recursive: true });
    writeFileSync(join(slow, 'gcc'), `#!/bin/sh\n${wait}\nexec /usr/bin/gcc "$@"\n`, {
      mode: 0o755,
    });

    const log = holdfast.start(
      ['host', 'run', '--config', config],
      `${slow}:${process.env['PATH']}`,
    );
    const socket = join(dir, 'api.sock');
    await vi.waitFor(() => expect(log()).toContain('the API is listening'), 120_000);
    expect((await holdfast.run(['--socket', socket, 'host', 'list'])).out).toContain('h1');
    expect(holdfast.entries()).not.toContain('guard');
    writeFileSync(join(slow, 'go'), '');
    const all = ['guard', 'guest', 'program'];
    await vi.waitFor(() => expect(holdfast.entries()).toEqual(all), 120_000);
  });
});

describe('a git URL', { timeout: timeoutMs }, () => {
  it('runs the demo, without install scripts, for a user who cannot write to the installation', async () => {
    // A repository of its own, so that changes that are not committed yet are tested too.
    const repository = join(folder, 'repository');
    const files = sh(
      checkout,
      'git',
      'ls-files',
      '-z',
      '--cached',
      '--others',
      '--exclude-standard',
    );
    for (const file of files.split('\0')) {
      if (file !== '' && existsSync(join(checkout, file)))
        cpSync(join(checkout, file), join(repository, file), { verbatimSymlinks: true });
    }
    sh(repository, 'git', 'init');
    sh(repository, 'git', 'add', '--all');
    sh(
      repository,
      'git',
      '-c',
      'user.name=test',
      '-c',
      'user.email=test@test',
      'commit',
      '-m',
      '.',
    );
    const holdfast = new Installation(
      'git',
      nobody,
      '--ignore-scripts',
      `git+file://${repository}`,
    );
    rmSync(repository, { recursive: true });
    await holdfast.expectDemoToPass();
  });
});

// What an installation builds on first use, and the cache that holds it. test/suites/package/npm.test.ts has the whole way
// from `npm install` to the demo.

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  chownSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { buildEntry, cacheDirectory, entryOf } from '../../../bin/cache.mjs';
import { locate } from '../../../src/daemon/artifacts/artifacts.ts';
import { assertInstalled } from '../../../src/daemon/artifacts/prerequisites.ts';
import { readStat } from '../../../src/lab/infra/processes.ts';
import { patiently } from '../patience.ts';

let root: string;
let cache: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'hf first use '));
  cache = join(root, 'cache/holdfast');
  vi.stubEnv('XDG_CACHE_HOME', dirname(cache));
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(root, { recursive: true, force: true });
});

function write(file: string, text: string): void {
  mkdirSync(dirname(join(root, file)), { recursive: true });
  writeFileSync(join(root, file), text);
}

const recipeOf = (script: string) => ({ name: 'x', what: 'the thing', root, sources: [], script });

describe('the cache', () => {
  it('keeps one complete result of two builds at once', async () => {
    // Each waits until the other has begun.
    const recipe = recipeOf(`echo $$ >"$out/a"; touch began.$$
      until [ "$(ls began.* | wc -l)" = 2 ]; do sleep 0.01; done; echo $$ >"$out/b"`);
    const entry = entryOf(recipe);
    await Promise.all([buildEntry(recipe, entry), buildEntry(recipe, entry)]);
    expect(readdirSync(cache)).toEqual([basename(entry)]);
    expect(readFileSync(join(entry, 'a'), 'utf8')).toBe(readFileSync(join(entry, 'b'), 'utf8'));
  });

  it('keeps nothing of a failed build, or of one that a power failure cut off', async () => {
    write('cache/holdfast/.draft-old/half', '');
    utimesSync(join(cache, '.draft-old'), 0, 0);
    const recipe = recipeOf('touch "$out/half"; echo no luck >&2; false; echo not reached');
    await expect(buildEntry(recipe, entryOf(recipe))).rejects.toThrow(
      'Cannot build the thing: no luck',
    );
    expect(readdirSync(cache)).toEqual([]);
  });

  it('ends the build and removes its draft when the command is killed', async () => {
    const recipe = recipeOf('touch "$out/half"; echo $$; exec sleep 60');
    const module = new URL('../../../bin/cache.mjs', import.meta.url).href;
    const code = `const { buildEntry, entryOf } = await import('${module}');
      const recipe = ${JSON.stringify(recipe)};
      await buildEntry(recipe, entryOf(recipe), (line) => console.log(line));`;
    const command = spawn(process.execPath, ['--input-type=module', '-e', code]);
    onTestFinished(() => void command.kill('SIGKILL'));
    const builder = Number(String(await once(command.stdout, 'data')));
    expect(readdirSync(cache)).toHaveLength(1);
    command.kill('SIGKILL');
    await vi.waitFor(() => expect(readdirSync(cache)).toEqual([]), patiently);
    expect(readStat(builder)?.state ?? 'Z').toBe('Z');
  });

  it("is never another user's", () => {
    mkdirSync(cache, { recursive: true });
    chownSync(cache, 65534, 65534);
    expect(() => entryOf(recipeOf(''))).toThrow(`The cache ${cache} belongs to another user.`);
    chownSync(dirname(cache), 65534, 65534);
    expect(cacheDirectory()).toBe('/var/cache/holdfast');
  });

  it('says what to do if it cannot be written', async () => {
    write('cache', 'a file');
    const recipe = recipeOf('');
    await expect(buildEntry(recipe, entryOf(recipe))).rejects.toMatchObject({
      message: expect.stringContaining(`Cannot write to the cache ${cache}`),
      hint: expect.stringContaining('XDG_CACHE_HOME'),
    });
  });
});

describe('an artifact', () => {
  function writeGuard(status: number): void {
    write('native/guard/guard.c', 'extern int status; int main(void) { return status; }');
    write('native/launcher/launcher.c', `int status = ${status};`);
  }

  it('is built once, and again when its sources change', async () => {
    const said: string[] = [];
    for (const status of [3, 3, 4]) {
      writeGuard(status);
      const guard = locate('guard', root);
      await guard.ensure((line) => said.push(line));
      expect(spawnSync(join(guard.folder, 'guard')).status).toBe(status);
    }
    const building = expect.stringContaining(`building the guard into ${cache}/guard-`);
    expect(said).toEqual([building, building]);
  });

  it('is taken from beside the program if it is there', async () => {
    writeGuard(0);
    write('dist/qemu/guard', '');
    const guard = locate('guard', root);
    await guard.ensure(() => {});
    expect(guard.folder).toBe(join(root, 'dist/qemu'));
    expect(existsSync(cache)).toBe(false);
  });

  it('that is neither shipped nor has sources asks for a new installation', () => {
    expect(() => locate('guest', root)).toThrow('This installation lacks the built-in guest');
  });

  it('names the command that installs the compiler, and is built once that has run', async () => {
    writeGuard(0);
    const guard = locate('guard', root);
    const path = process.env['PATH'];
    vi.stubEnv('PATH', root);
    await expect(guard.ensure(() => {})).rejects.toMatchObject({
      message: 'Building the guard needs gcc, which is not installed.',
      hint: 'As root, run: apt-get install gcc',
    });
    expect(() => assertInstalled('The demo', ['qemu-system-x86_64', 'gcc', 'gcc'])).toThrow(
      expect.objectContaining({ hint: 'As root, run: apt-get install qemu-system-x86 gcc' }),
    );
    vi.stubEnv('PATH', path);
    await guard.ensure(() => {});
    expect(guard.needs()).toEqual([]);
  });
});

it('the npm package has no script that breaks the installation from a git URL', () => {
  const cwd = join(import.meta.dirname, '../../..');
  const { scripts } = JSON.parse(readFileSync(join(cwd, 'package.json'), 'utf8'));
  const breaking = /^(build|prepare|prepack|(pre|post)?install)$/;
  expect(Object.keys(scripts).filter((name) => breaking.test(name))).toEqual([]);
});

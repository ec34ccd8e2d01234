// Bundles the program and its packages into a few files in `dist/program`. Loading the thousands of original files
// takes most of a CPU second for every command, and for every start of a daemon, whose guests wait meanwhile.
//
// Usage: node scripts/bundle.mjs [DIR]   DIR gets a checkout's layout, as in the build on first use
//
// This and build-web.mjs are JavaScript, because Node strips no types below `node_modules`, where npm installs them.

import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, resolve } from 'node:path';
import { rolldown } from 'rolldown';
import { filesIn } from '../bin/cache.mjs';
import entryPoints from '../src/platform/entry-points.json' with { type: 'json' };

const root = join(import.meta.dirname, '..');
const target = process.argv[2];
const program = resolve(target ?? root, 'dist/program');
/** Loads a native library from a sibling package, one per platform, and so cannot be bundled. */
const native = 'koffi';

/** Loads these built-in modules on first use. Together they take 8 ms of CPU time, and few commands use them.
 * @type {import('rolldown').Plugin} */
const lazyBuiltIns = {
  name: 'lazy built-ins',
  renderChunk(code) {
    const imports =
      /\b(node_\w+) = (require\("node:(?:child_process|crypto|fs\/promises|http|os|readline)"\));/g;
    return [...code.matchAll(imports)].reduce((before, [line, name, load]) => {
      // For a default import, `__toESM` copies the module's properties, of which the proxy lists none.
      const uncopied = before.replace(
        RegExp(`^${name} = [\\w.$]*__toESM\\(${name}, 1\\);$`, 'm'),
        '',
      );
      if (uncopied.includes(`__toESM(${name}`)) return before;
      const value = `key === "default" ? ${load} : ${load}[key]`;
      const lazy = `${name} = new Proxy({}, { get: (found, key) => (found[key] ??= ${value}) });`;
      return uncopied.replace(line, lazy);
    }, code);
  },
};

/**
 * Replaces a chunk with a loader that uses V8's code cache, which is made by the build. Run as a program, the
 * loader writes the cache. Under another release of Node or other V8 flags, the chunk is compiled as usual.
 *
 * `module.enableCompileCache()` fills its cache only when a program has run, and for each user. The first start after an
 * upgrade, for which guests wait, would take 450 instead of 370 ms of CPU time to load the daemon.
 * @param {string} chunk
 */
function addCodeCache(chunk) {
  const file = join(`${program}.new`, chunk);
  renameSync(file, join(`${program}.new`, `code-${chunk}`));
  writeFileSync(
    file,
    `const fs = require('node:fs');
const { Script } = require('node:vm');
const filename = require('node:path').join(__dirname, './code-${chunk}');
const cache = [filename, process.version, process.arch, 'cache'].join('.');
const code = '(function (exports, require, __filename, __dirname) {' + fs.readFileSync(filename, 'utf8') + '\\n})';
if (require.main === module) {
  const { setFlagsFromString } = require('node:v8');
  setFlagsFromString('--no-lazy');
  const script = new Script(code, { filename: 'code-${chunk}' });
  setFlagsFromString('--lazy');
  fs.writeFileSync(cache, script.createCachedData());
} else {
  const cachedData = fs.existsSync(cache) ? fs.readFileSync(cache) : undefined;
  new Script(code, { filename, cachedData }).runInThisContext()(exports, require, filename, __dirname);
}
`,
  );
  execFileSync(process.execPath, [file], { env: { ...process.env, NODE_OPTIONS: '' } });
}

/** @type {import('rolldown').InputOptions} */
const common = {
  platform: 'node',
  external: [native],
  plugins: [lazyBuiltIns],
  cwd: join(root, 'src'),
  tsconfig: join(root, 'tsconfig.json'),
};
const bundle = await rolldown({ ...common, input: entryPoints });
// CommonJS, because Node's loader of ECMAScript modules alone takes longer than a command's work. So no bundled module
// can have a top-level `await`.
const { output } = await bundle.write({
  dir: `${program}.new`,
  cleanDir: true,
  format: 'cjs',
  strict: true,
  dynamicImportInCjs: false,
  comments: { jsdoc: false },
  // What every command needs is one file, because each file costs half a millisecond.
  codeSplitting: {
    groups: [
      {
        name: 'shell',
        test: /\/cli\/(program|vm\/vm|shell\/(io|watch|tables|texts|confirm))\.ts$/,
      },
    ],
  },
});
writeFileSync(`${program}.new/package.json`, '{ "type": "commonjs" }\n');
await bundle.close();
// A checkout caches all large chunks. That would double a package's size, so it caches only those that a daemon loads
// before it renews its leases.
const chunks = output.filter((chunk) => chunk.type === 'chunk');
const atStart = new Set(
  chunks.filter(({ moduleIds }) => moduleIds.includes(join(root, 'src/daemon/main.ts'))),
);
for (const { imports } of atStart)
  for (const chunk of chunks) if (imports.includes(chunk.fileName)) atStart.add(chunk);
for (const chunk of chunks) {
  const isLarge = !chunk.isEntry && chunk.code.length > (atStart.has(chunk) ? 20_000 : 60_000);
  if (chunk.name === 'shell' || (isLarge && (target === undefined || atStart.has(chunk))))
    addCodeCache(chunk.fileName);
}
// One file each, because a daemon keeps them in memory (src/daemon/workers/io-threads.ts).
for (const name of ['io-thread', 'transfer-thread']) {
  const thread = await rolldown({ ...common, input: `daemon/workers/${name}.ts` });
  await thread.write({ file: `${program}.new/${name}.cjs`, format: 'cjs' });
  await thread.close();
}
// Alone, because it runs beside every daemon and must stay small.
const keeper = await rolldown({ ...common, input: 'daemon/keeper/keeper-process.ts' });
await keeper.write({ file: `${program}.new/keeper.cjs`, format: 'cjs' });
await keeper.close();
// Copied, because an upgrade reinstalls node_modules, and a daemon may have to start meanwhile.
const packages = dirname(dirname(createRequire(import.meta.url).resolve(native)));
for (const name of [native, '@koromix']) {
  cpSync(join(packages, name), join(`${program}.new/node_modules`, name), {
    recursive: true,
    dereference: true,
  });
}
// Without it, checksums are computed by zlib, which takes longer.
const crcSource = join(root, 'src/platform/disk/block-crc.c');
const crcLibrary = join(`${program}.new`, 'block-crc.so');
spawnSync('gcc', ['-O2', '-shared', '-fPIC', '-Wl,--no-as-needed', '-o', crcLibrary, crcSource]);
// Without it, a full heap is reported as a kill by a signal.
const signalSource = join(root, 'src/platform/fatal-signals.c');
const signalLibrary = join(`${program}.new`, 'fatal-signals.so');
spawnSync('gcc', ['-O2', '-shared', '-fPIC', '-o', signalLibrary, signalSource]);
// For help and completion: src/cli/loading/outline.ts.
const outline = execFileSync(process.execPath, [`${program}.new/main.js`, '__outline']);
writeFileSync(`${program}.new/outline.json`, outline);
// Renamed into place, for the same reason.
rmSync(program, { recursive: true, force: true });
renameSync(`${program}.new`, program);

if (target !== undefined) {
  // The program takes the sources of its guard and guests along: an upgrade replaces the installation's while it runs.
  const others = [...filesIn(root, 'native', { recursive: true }), ...filesIn(root, 'guest')];
  for (const file of ['package.json', ...others]) cpSync(join(root, file), join(target, file));
}

// Last step of `npm run build`: bundles the compiled program and its packages into a few files in `dist/program`.
// Loading the thousands of original files takes most of a CPU second for every command, and for every start of a
// daemon, whose guests wait meanwhile.

import { cpSync, renameSync, rmSync } from 'node:fs';
import { join, relative } from 'node:path';
import { rolldown } from 'rolldown';

const root = join(import.meta.dirname, '..');
const dist = join(root, 'dist');
const program = join(dist, 'program');
/** Loads a native library from a sibling package, one per platform, and so cannot be bundled. */
const native = 'koffi';

/** Keeps `import.meta.url` at each module's place in dist/, from where the module finds other files. */
const originalUrls = {
  name: 'original URLs',
  transform(code, id) {
    if (!id.startsWith(dist)) return null;
    const file = JSON.stringify(relative(program, id));
    return code.replaceAll('import.meta.url', () => `new URL(${file}, import.meta.url).href`);
  },
};

const bundle = await rolldown({
  input: join(dist, 'cli/main.js'),
  platform: 'node',
  external: [native],
  plugins: [originalUrls],
});
await bundle.write({ dir: `${program}.new`, cleanDir: true });
await bundle.close();
// Copied, because an upgrade reinstalls node_modules, and a daemon may have to start meanwhile.
for (const name of [native, '@koromix']) {
  cpSync(join(root, 'node_modules', name), join(`${program}.new/node_modules`, name), {
    recursive: true,
  });
}
// Renamed into place, for the same reason.
rmSync(program, { recursive: true, force: true });
renameSync(`${program}.new`, program);

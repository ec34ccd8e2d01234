// Fails if the folders of a module of src/ import each other in a cycle. Imports of types and imports on demand count;
// tests do not. A folder includes its subfolders, and a file directly in a module counts like a folder. dependency-cruiser
// cannot say this: its rule for folders takes each subfolder, and all files directly in a module, as one folder each.
//
// Usage: node scripts/folder-cycles.ts [SOURCE_FOLDER]

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';

interface Import {
  readonly file: string;
  readonly target: string;
}

/** Keyed by the importing folder, and then by the imported one. */
type Graph = Map<string, Map<string, Import[]>>;

const relativeImport = /\b(?:from|import)[\s(]+'(\.\.?\/[^']+)'/g;
const shownImportsPerStep = 5;
/** The manager's groups of folders, each of which is checked like a module. */
const groups = [
  'context',
  'services',
  'network',
  'cluster',
  'vms',
  'data',
  'recovery',
  'diagnosis',
  'hosts',
].map((group) => `manager/${group}`);

const folderOf = (path: string): string => path.replace(/\/.*/, '/');

function graphOf(module: string): Graph {
  const graph: Graph = new Map();
  const files = readdirSync(module, { recursive: true, encoding: 'utf8' });
  for (const file of files.filter((name) => /(?<!\.test)\.ts$/.test(name)).sort()) {
    const imported = graph.get(folderOf(file)) ?? new Map<string, Import[]>();
    graph.set(folderOf(file), imported);
    const text = readFileSync(join(module, file), 'utf8');
    for (const [, path = ''] of text.matchAll(relativeImport)) {
      const target = relative(module, join(module, dirname(file), path));
      const folder = folderOf(target);
      if (folder === '../' || folder === folderOf(file)) continue;
      imported.set(folder, [...(imported.get(folder) ?? []), { file, target }]);
    }
  }
  return graph;
}

/** The imports of each step on the shortest way from a folder back to itself, by breadth-first search. */
function cycleThrough(graph: Graph, start: string): Import[][] | null {
  const ways = new Map<string, Import[][]>([[start, []]]);
  for (const [folder, way] of ways) {
    for (const [next, imports] of graph.get(folder) ?? []) {
      if (next === start) return [...way, imports];
      if (!ways.has(next)) ways.set(next, [...way, imports]);
    }
  }
  return null;
}

function shortestCycle(graph: Graph): Import[][] | undefined {
  const cycles = [...graph.keys()].map((folder) => cycleThrough(graph, folder));
  return cycles.filter((cycle) => cycle !== null).sort((a, b) => a.length - b.length)[0];
}

function stepLines(imports: readonly Import[]): string[] {
  const lines = imports
    .slice(0, shownImportsPerStep)
    .map(({ file, target }) => `  ${file} imports ${target}`);
  const more = imports.length - lines.length;
  return more === 0 ? lines : [...lines, `    and ${more} more between these folders`];
}

const source = process.argv[2] ?? join(import.meta.dirname, '../src');
const modules = readdirSync(source, { withFileTypes: true })
  .filter((entry) => entry.isDirectory())
  .map(({ name }) => name);
for (const module of [...modules, ...groups.filter((group) => existsSync(join(source, group)))]) {
  const cycle = shortestCycle(graphOf(join(source, module)));
  if (cycle === undefined) continue;
  console.error(`The folders of src/${module}/ import each other in a cycle:`);
  console.error(cycle.flatMap(stepLines).join('\n'));
  process.exitCode = 1;
}

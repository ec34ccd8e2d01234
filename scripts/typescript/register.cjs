// Lets a Node older than 24 load TypeScript. scripts/node.sh preloads this file into every process and thread.
//
// The hooks cost a thread and slow down each import, so the built program and most tools do without them. This is
// CommonJS, because `--import` would start the thread pool before bin/holdfast has set its size.

const { register } = require('node:module');
const { pathToFileURL } = require('node:url');
const threads = require('node:worker_threads');

const key = 'loads TypeScript';
const compiled =
  /\/bin\/(holdfast|npm)$|\/dist\/program\/|\/node_modules\/(?!vitest\/dist\/|dependency-cruiser\/)/;

if (threads.isMainThread) threads.setEnvironmentData(key, !compiled.test(process.argv[1] ?? ''));
const isHooksThread = !threads.isMainThread && threads.parentPort === null;
const isNeeded = Number.parseInt(process.versions.node, 10) < 24;
if (isNeeded && threads.getEnvironmentData(key) && !isHooksThread) {
  register('./hooks.mjs', pathToFileURL(__filename));
}

// Preloaded into built daemons, and so JavaScript. It stands in for a bug: the daemon has the fault that the file `fault`
// beside its configuration names, and removes that file. A number is a stall of so many milliseconds.

const fs = require('node:fs');
const { dirname, join } = require('node:path');
const { isMainThread } = require('node:worker_threads');

/** @type {Record<string, () => unknown>} */
const faults = {
  error: function plantedBug() {
    throw new TypeError('a planted bug');
  },
  // The thread that opens a FIFO waits for a writer, as a lookup waits for a silent name server.
  'rejection-with-blocked-thread'() {
    fs.open(`${file}.fifo`, 'r', () => {});
    void Promise.reject(new RangeError('a planted rejection'));
  },
  heap() {
    const block = Array.from({ length: 10_000 }, () => 0.5);
    for (const kept = []; ;) kept.push(block.slice());
  },
  abort: () => process.abort(),
  loop: () => stall(Number.POSITIVE_INFINITY),
};

/** @param {number} ms */
function stall(ms) {
  for (const untilMs = performance.now() + ms; performance.now() < untilMs;);
}

const [noun, verb, , config = ''] = process.argv.slice(2);
const file = join(dirname(config), 'fault');
if (isMainThread && noun === 'host' && verb === 'run') {
  setInterval(() => {
    const name = fs.existsSync(file) ? fs.readFileSync(file, 'utf8') : '';
    if (name === '') return;
    fs.unlinkSync(file);
    (faults[name] ?? (() => stall(Number(name))))();
  }, 100).unref();
}

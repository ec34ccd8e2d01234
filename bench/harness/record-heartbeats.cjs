// Preloaded into built daemons, and so JavaScript. It records when each HA heartbeat is decoded by its receiver, as
// lines of "time sender" in the daemon's working directory. The product has no hook for this, so it wraps `JSON.parse`.

const { createWriteStream } = require('node:fs');
const { isMainThread } = require('node:worker_threads');

if (isMainThread) {
  const parse = JSON.parse;
  /** @type {import('node:fs').WriteStream | undefined} */
  let file;
  JSON.parse = (text, reviver) => {
    const value = parse(text, reviver);
    if (Array.isArray(value) && value[0] === 'ha.heartbeat') {
      file ??= createWriteStream('heartbeats.txt');
      file.write(`${performance.timeOrigin + performance.now()} ${value[1].instance}\n`);
    }
    return value;
  };
}

// Preloaded into built daemons, and so JavaScript. It records the daemon's CPU time when it has given the last of
// BENCH_GUESTS guards a new deadline, and when it has resumed the last guest, as `extend.json` and `resume.json` in its
// working directory. No release has a hook for this, so it wraps the writes to sockets.

const { readFileSync, writeFileSync } = require('node:fs');
const { Socket } = require('node:net');
const { isMainThread } = require('node:worker_threads');

const guests = Number(process.env['BENCH_GUESTS']);
/** @type {Map<string, Set<Socket>>} */
const guards = new Map([
  ['extend', new Set()],
  ['resume', new Set()],
]);

/** @param {string} command @param {Socket} socket */
function count(command, socket) {
  const told = guards.get(command);
  if (told === undefined || told.has(socket) || told.add(socket).size !== guests) return;
  const { user, system } = process.cpuUsage();
  const controlNs = Number.parseInt(readFileSync('/proc/thread-self/schedstat', 'latin1'), 10);
  const times = {
    cpuMs: (user + system) / 1000,
    controlMs: controlNs / 1e6,
    ms: performance.now(),
  };
  writeFileSync(`${command}.json`, JSON.stringify(times));
}

if (isMainThread && guests > 0) {
  Socket.prototype.write = new Proxy(Socket.prototype.write, {
    apply(write, socket, args) {
      if (typeof args[0] === 'string') count(args[0].slice(0, 'extend'.length), socket);
      return Reflect.apply(write, socket, args);
    },
  });
}

// Preloaded into daemons: appends a byte to the file COUNTED_SEEKS for each lseek(2). A replica makes one for each query
// for empty space.

const { appendFileSync } = require('node:fs');
const { createRequire } = require('node:module');
const { join } = require('node:path');

// The built program has its own copy.
const koffi = createRequire(join(__dirname, '../../../dist/program/main.js'))('koffi');

const { load } = koffi;
koffi.load = (...names) => {
  const library = load(...names);
  function func(...declaration) {
    const call = library.func(...declaration);
    if (!String(declaration[0]).includes(' lseek(')) return call;
    return {
      async(...args) {
        appendFileSync(process.env.COUNTED_SEEKS, '.');
        call.async(...args);
      },
    };
  }
  return { ...library, func };
};

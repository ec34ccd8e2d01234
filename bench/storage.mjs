// How fast the object store is, beside what others do on the same machine at the same time. bench/README.md lists the
// parts and the options.
//
// Each repetition measures every system once, one after the other, and only what was measured in the same repetition is
// divided: on a busy machine the ratios stay, the figures do not. Everything runs on loopback in one temporary folder
// and ends with the benchmark.

import { benchDirect, benchDisk } from './storage/disk.mjs';
import { benchGuest } from './storage/guest.mjs';
import { benchGet, benchSet } from './storage/metadata.mjs';
import { positionals } from './storage/options.mjs';
import { endAll } from './storage/processes.mjs';

const sections = {
  set: benchSet,
  get: () => benchGet({ flips: false }),
  flip: () => benchGet({ flips: true }),
  disk: benchDisk,
  guest: benchGuest,
  direct: benchDirect,
};
const chosen = positionals.length > 0 ? positionals : ['set', 'disk'];

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
  process.once(signal, () => {
    void endAll().finally(() => process.exit(130));
  });
}
try {
  for (const name of chosen) {
    const section = sections[name];
    if (section === undefined)
      throw new Error(`there is no section ${name}: ${Object.keys(sections).join(', ')}`);
    await section();
    await endAll();
  }
} catch (error) {
  console.error(`\n${error.stack}`);
  process.exitCode = 1;
} finally {
  await endAll();
  // Connections of our own may still be open.
  process.exit();
}

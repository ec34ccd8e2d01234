// How fast the object store is, beside what others do on the same machine at the same time. bench/README.md lists the
// parts and the options.
//
// Each repetition measures every system once, one after the other, and only what was measured in the same repetition is
// divided: on a busy machine the ratios stay, the figures do not. Everything runs on loopback in one temporary folder
// and ends with the benchmark.

import { runParts } from './harness/report.ts';
import { benchDirect, benchDisk, benchReplicas } from './storage/disk.ts';
import { describeFileSystem } from './storage/drive.ts';
import { benchGuest } from './storage/guest.ts';
import { benchFlip, benchGet, benchSet } from './storage/metadata.ts';
import { isChosen, positionals } from './storage/options.ts';
import { benchScrub } from './storage/scrub.ts';
import { endRealSizes, realSizeParts } from './storage/sizes/parts.ts';
import { steadyTitle } from './storage/sizes/steady.ts';
import { benchTable, tableTitles } from './storage/table/table.ts';

const parts = {
  table: benchTable,
  set: benchSet,
  get: benchGet,
  flip: benchFlip,
  disk: benchDisk,
  replicas: benchReplicas,
  guest: benchGuest,
  direct: benchDirect,
  scrub: benchScrub,
  ...realSizeParts,
};
// The parts at real sizes share their disks, so they run last, and in their own order.
const realSizes = Object.keys(realSizeParts);
const chosen = positionals
  .flatMap((name) => (name === 'sizes' ? realSizes : name))
  .sort((a, b) => realSizes.indexOf(a) - realSizes.indexOf(b));
const usual = [
  ...(tableTitles.some(isChosen) ? ['table'] : []),
  ...(isChosen(steadyTitle) ? ['steady'] : []),
];
if (
  chosen.length === 0 ? usual.length === 0 : chosen.includes('table') && !usual.includes('table')
) {
  const titles = chosen.length === 0 ? [...tableTitles, steadyTitle] : tableTitles;
  console.error(`--only matches none of these rows:\n${titles.join('\n')}`);
  process.exit(2);
}
console.log(describeFileSystem());
await runParts(parts, chosen, usual);
await endRealSizes();
// Connections of our own may still be open.
process.exit();

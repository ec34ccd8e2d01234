// `make quick-files`: adds the cheap unit tests to `make test`, by the CPU times in the logs of the last `.ci/run`.

import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { cpuSecondsIn } from './cpu-times.ts';
import {
  filesOf,
  isInFirstTier,
  logFolder,
  needsNoPackage,
  quickFilesPath,
} from './tiers/files.ts';

/** 2 CPU seconds where all tests of CI take 2,500. A share selects the same files on a faster machine. */
const maxShare = 2 / 2500;

const logs = existsSync(logFolder) ? readdirSync(logFolder) : [];
const seconds = new Map(
  logs.flatMap((name) => cpuSecondsIn(readFileSync(`${logFolder}/${name}`, 'utf8'))),
);
const sumOf = (some: string[]): number =>
  some.reduce((sum, file) => sum + (seconds.get(file) ?? 0), 0);

const all = [...filesOf('test'), ...filesOf('rest')].sort();
const measured = all.filter((file) => seconds.has(file));
if (measured.length < 0.95 * all.length) {
  console.error(
    `${logFolder} has the times of ${measured.length} of ${all.length} files. Run .ci/run first.`,
  );
  process.exit(1);
}
const total = sumOf(measured);
const quick = measured.filter(
  (file) => !isInFirstTier(file) && needsNoPackage(file) && sumOf([file]) < maxShare * total,
);
const [heading] = readFileSync(quickFilesPath, 'utf8').split('\n');
writeFileSync(quickFilesPath, `${[heading, ...quick].join('\n')}\n`);
const selected = sumOf([...all.filter(isInFirstTier), ...quick]);
console.log(
  `With these ${quick.length} files, the tests of \`make test\` take ${selected.toFixed(0)} of ${total.toFixed(0)} CPU seconds.`,
);

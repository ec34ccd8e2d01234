// The keys of `cluster.options`, which match those of `timings` in a host's configuration. Most keys are the name of
// the timing. Where the two differ, the name is accepted as a hidden alias.

import { timings } from '../model/limits.ts';

const keyByName = new Map([
  ['agingInterval', 'generationInterval'],
  ['finishAfter', 'commitTimeout'],
]);

/** The names in `timings`, without their `Ms`. */
export const optionNames = Object.keys(timings).map((key) => key.replace(/Ms$/, ''));

export const optionKey = (name: string): string => keyByName.get(name) ?? name;

export const optionName = (key: string): string =>
  optionNames.find((name) => optionKey(name) === key) ?? key;

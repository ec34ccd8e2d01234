// The keys of `cluster.options`, which are those of `timings` in a host's configuration.

import { type TimingName, timingKey, timingNames } from '../model/limits.ts';

/** The names in `timings`, without their `Ms`. */
export const optionNames: readonly string[] = timingNames;

export const optionKey = (name: string): string => timingKey(name as TimingName);

export const optionName = (key: string): string =>
  optionNames.find((name) => optionKey(name) === key) ?? key;

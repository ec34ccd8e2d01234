// The schema of the wait for a silent daemon, which its host and each of its guests show.

import { closed, number } from '../common.ts';

export const GraceSchema = closed({
  leftMs: number('Time until the guests are given up, unless the daemon is back.'),
});

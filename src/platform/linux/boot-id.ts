// Identifies this boot of the machine. What was in memory during an earlier one is gone, processes included.

import { readFileSync } from 'node:fs';

export const bootId = (): string => readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();

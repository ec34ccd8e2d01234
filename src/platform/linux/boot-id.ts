// The kernel's boot ID. If it has changed, everything that was in memory is gone, including processes.

import { readFileSync } from 'node:fs';

export const bootId = (): string => readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();

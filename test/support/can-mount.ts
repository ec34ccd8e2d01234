// Whether tests can mount file systems, which needs root and a kernel with loop devices.

import { existsSync } from 'node:fs';

export const canMount = process.getuid?.() === 0 && existsSync('/dev/loop-control');

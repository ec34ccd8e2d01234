// Runs before each test file. A hook in an imported module would apply only to the first file of a shared worker.

import { afterAll, afterEach } from 'vitest';
import { poisonFreeBuffers } from '../../src/ports/buffers.ts';
import { cleanUp, removeFolders } from '../machine/qemu/support.ts';
import { runCleanUps } from './clean-up.ts';

poisonFreeBuffers();
afterEach(runCleanUps);
afterEach(cleanUp);
afterAll(removeFolders);

// Entry point of `holdfast`.

import { runCli } from './program.ts';
import { processIo } from './shell/io.ts';

// A command that is left waiting for nothing has not succeeded.
process.once('beforeExit', () => (process.exitCode ??= 1));
void runCli(process.argv.slice(2), processIo()).then((status) => (process.exitCode = status));

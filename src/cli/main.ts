// Entry point of `holdfast`.

import { runCli } from './program.ts';
import { processIo } from './shell/io.ts';

process.exitCode = await runCli(process.argv.slice(2), processIo());

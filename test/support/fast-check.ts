// fast-check with a fixed seed, so that a property test gives the same result in every run. `SEED` picks another.

import * as fc from 'fast-check';

fc.configureGlobal({ seed: Number(process.env['SEED'] ?? 1) });

export { fc };

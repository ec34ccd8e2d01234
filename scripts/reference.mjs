// Writes docs/reference from the code. Run it as `make reference`: it needs a Node that runs TypeScript.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { referencePages } from './reference/pages.ts';

const folder = join(import.meta.dirname, '../docs/reference');
mkdirSync(folder, { recursive: true });
for (const [name, page] of Object.entries(referencePages))
  writeFileSync(join(folder, name), page());

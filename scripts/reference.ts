// `make reference`: writes docs/reference from the code.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { referencePages } from './reference/pages.ts';

const folder = join(import.meta.dirname, '../docs/reference');
mkdirSync(join(folder, 'api'), { recursive: true });
for (const [name, page] of Object.entries(referencePages))
  writeFileSync(join(folder, name), page());

// The paths of all pages of the web UI, read from its table of routes, which only a browser can import.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';

const routesFile = join(import.meta.dirname, '../../../web/src/app/routes.ts');

/** `names`: the values of the parameters. An optional parameter is left out, and one without a value stays as it is. */
export const pagePaths = (names: Readonly<Record<string, string | number>>): string[] =>
  [...readFileSync(routesFile, 'utf8').matchAll(/^ {2}'(\/[^']*)':/gm)].map(([, route = '']) =>
    route.replace(/\/:\w+\?/, '').replace(/:(\w+)/g, (all, key) => String(names[key] ?? all)),
  );

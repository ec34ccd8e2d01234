// What the web UI may import. docs/internals/architecture.md explains the rules.

const page = { path: '^web/', pathNot: '\\.test\\.ts$' };
const networkFile = '^src/yaml/network-file\\.ts$';

/** @type {import('dependency-cruiser').IConfiguration} */
export default {
  extends: '../.dependency-cruiser.mjs',
  forbidden: [
    {
      name: 'web-uses-the-api',
      comment:
        'The web UI knows a host only through its API. Only the rehearsal and the planner run the core.',
      severity: 'error',
      from: { ...page, pathNot: [page.pathNot, '^web/src/pages/(rehearsal|planning)/'] },
      to: { path: '^src/', pathNot: ['^src/(model|schema|report|api/routes)/', networkFile] },
    },
    {
      name: 'web-loads-yaml-on-demand',
      comment: 'The reader of network files brings the YAML parser and TypeBox.',
      severity: 'error',
      from: page,
      to: { path: networkFile, dynamic: false },
    },
    {
      name: 'web-takes-only-types',
      comment: 'A schema as a value would bring TypeBox into the page.',
      severity: 'error',
      from: page,
      to: {
        path: '^src/(schema|api/routes)/',
        pathNot: '^src/(schema/protocol|api/routes/(call|overload))\\.ts$',
        dependencyTypesNot: ['type-only'],
      },
    },
    {
      name: 'web-runs-in-a-browser',
      comment: 'The modules that touch a machine cannot run in a page or its worker.',
      severity: 'error',
      from: page,
      to: { path: '^src/(platform|qemu|process-guest|daemon|lab|cli|api/(server|client))/' },
    },
    {
      name: 'web-builds-on-first-use',
      comment:
        'An installation from npm builds the UI, so its packages belong into `dependencies`.',
      severity: 'error',
      from: page,
      to: { dependencyTypes: ['core', 'npm-dev', 'npm-no-pkg', 'npm-unknown'] },
    },
  ],
};

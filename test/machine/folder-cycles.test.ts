import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';

it('the check for cycles between folders fails, and names only the imports that form one', () => {
  const files = {
    'cyclic/a/deep/one.ts': "import type {\n  Two,\n} from '../../b/two.ts';",
    'cyclic/b/three.ts': "await import('../top.ts');\nimport '../c/leaf.ts';",
    'cyclic/top.ts': "export { four } from './a/four.ts';",
    'layered/top.ts': "import './a/one.ts';",
    'layered/a/one.ts':
      "import '../base.ts';\nimport './deep/two.ts';\nimport '../../cyclic/top.ts';",
    'layered/a/one.test.ts': "import '../top.ts';",
  };
  const source = mkdtempSync(join(tmpdir(), 'holdfast-cycles-'));
  onTestFinished(() => rmSync(source, { recursive: true }));
  for (const [file, text] of Object.entries(files)) {
    mkdirSync(dirname(join(source, file)), { recursive: true });
    writeFileSync(join(source, file), text);
  }

  const { status, stderr } = spawnSync(process.execPath, ['scripts/folder-cycles.ts', source], {
    encoding: 'utf8',
  });

  expect(stderr).toContain(
    [
      'The folders of src/cyclic/ import each other in a cycle:',
      '  a/deep/one.ts imports b/two.ts',
      '  b/three.ts imports top.ts',
      '  top.ts imports a/four.ts',
    ].join('\n'),
  );
  expect(stderr).not.toMatch(/layered|leaf/);
  expect(status).toBe(1);
});

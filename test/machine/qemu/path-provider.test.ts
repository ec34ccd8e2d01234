// Disks at paths as a disk provider, with the driver's probes of real files.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { createClock } from '../../../src/platform/clock.ts';
import { PathProbes } from '../../../src/qemu/path-probes.ts';
import { createPathProvider } from '../../../src/runner/providers/path-provider.ts';
import { conformanceBytes, providerConformance } from '../../support/provider-conformance.ts';

providerConformance(async () => {
  const folder = mkdtempSync(join(tmpdir(), 'hf-paths-'));
  const clock = createClock();
  onTestFinished(() => {
    clock.stop();
    rmSync(folder, { recursive: true });
  });
  const existing = join(folder, 'disk.img');
  writeFileSync(existing, Buffer.alloc(conformanceBytes));
  const probes = new PathProbes(clock);
  const pathProblem = async (path: string) => {
    const kind = await probes.probe(path);
    return typeof kind === 'string' ? null : kind.problem;
  };
  const provider = createPathProvider({ pathProblem }, clock);
  return { provider, existing, missing: join(folder, 'missing.img') };
});

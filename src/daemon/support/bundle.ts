// Assembles a support bundle as a gzipped tar archive, in memory, so that nothing is written before it is redacted. A
// source that fails or hangs is named in the manifest, and the others are still collected.

import { buffer } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import { pack } from 'tar-stream';
import { version } from '../../model/version.ts';
import { within } from '../../platform/time-limit.ts';
import { Redactor } from './redaction.ts';

export const sourceTimeoutMs = 10_000;

export interface Source {
  /** Its path in the archive. */
  readonly name: string;
  /** Resolves with text, or with a value that is written as JSON. */
  readonly read: (redactor: Redactor) => Promise<unknown>;
}

export interface Manifest {
  readonly version: string;
  readonly createdAt: string;
  readonly files: readonly string[];
  readonly missing: readonly { readonly name: string; readonly reason: string }[];
}

const folder = 'holdfast-support';

export async function assembleBundle(
  sources: readonly Source[],
  now: Date,
): Promise<{ readonly archive: Buffer; readonly manifest: Manifest }> {
  const redactor = new Redactor();
  const results = await Promise.all(
    sources.map(async ({ name, read }) => {
      try {
        const late = new Error(`no answer within ${sourceTimeoutMs / 1000} s`);
        const content = await within(sourceTimeoutMs, read(redactor), late);
        return {
          name,
          text: typeof content === 'string' ? content : jsonText(redactor.value(content)),
        };
      } catch (error) {
        return { name, reason: (error as Error).message };
      }
    }),
  );
  const files = results.flatMap(({ name, text }) =>
    text === undefined ? [] : [{ name, text: redactor.text(text) }],
  );
  const manifest = {
    version,
    createdAt: now.toISOString(),
    files: files.map(({ name }) => name),
    missing: results.flatMap(({ name, reason }) =>
      reason === undefined ? [] : [{ name, reason: redactor.text(reason) }],
    ),
  };
  const tar = pack();
  for (const { name, text } of [{ name: 'manifest.json', text: jsonText(manifest) }, ...files]) {
    tar.entry({ name: `${folder}/${name}`, mode: 0o600, mtime: now }, text);
  }
  tar.finalize();
  return { archive: gzipSync(await buffer(tar)), manifest };
}

const jsonText = (value: unknown): string => `${JSON.stringify(value, null, 2)}\n`;

// Assembles a support bundle as a gzipped tar archive, in memory, so that nothing is written before it is redacted. A
// source that fails or hangs is named in the manifest, and the others are still collected.

import { gzipSync } from 'node:zlib';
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
const blockBytes = 512;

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
  const entries = [{ name: 'manifest.json', text: jsonText(manifest) }, ...files].flatMap(
    ({ name, text }) => tarEntry(`${folder}/${name}`, Buffer.from(text), now),
  );
  return { archive: gzipSync(Buffer.concat([...entries, Buffer.alloc(2 * blockBytes)])), manifest };
}

const jsonText = (value: unknown): string => `${JSON.stringify(value, null, 2)}\n`;

/** A regular file in the ustar format of POSIX. The name must be shorter than 100 bytes. */
function tarEntry(name: string, content: Buffer, modified: Date): Buffer[] {
  const header = Buffer.alloc(blockBytes);
  const octal = (value: number, offset: number, digits: number) =>
    header.write(value.toString(8).padStart(digits, '0'), offset);
  header.write(name);
  octal(0o600, 100, 7);
  octal(0, 108, 7); // uid
  octal(0, 116, 7); // gid
  octal(content.length, 124, 11);
  octal(Math.floor(modified.getTime() / 1000), 136, 11);
  header.write('        0', 148); // the checksum counts itself as spaces; type 0 is a regular file
  header.write('ustar\u000000', 257);
  const checksum = header.reduce((sum, byte) => sum + byte, 0);
  octal(checksum, 148, 7);
  return [header, content, Buffer.alloc((blockBytes - (content.length % blockBytes)) % blockBytes)];
}

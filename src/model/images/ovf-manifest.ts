// The manifest of an OVF package (DMTF DSP0243, section 5.1): a checksum of each of its files.

export interface Digest {
  readonly algorithm: 'sha1' | 'sha256' | 'sha512';
  readonly hex: string;
}

/** The digests are keyed by the file's name. A number is the first line that is no checksum. */
export function parseManifest(text: string): Map<string, Digest> | number {
  const digests = new Map<string, Digest>();
  for (const [index, line] of text.split('\n').entries()) {
    if (line.trim() === '') continue;
    // OpenSSL 3 writes `SHA2-256`.
    const [, bits, name = '', hex = ''] =
      /^SHA(?:2?-)?(1|256|512) ?\((?:\.\/)*(.+)\) ?= ?([0-9a-f]+)$/i.exec(line.trim()) ?? [];
    if (bits === undefined) return index + 1;
    digests.set(name, { algorithm: `sha${bits}` as Digest['algorithm'], hex: hex.toLowerCase() });
  }
  return digests;
}

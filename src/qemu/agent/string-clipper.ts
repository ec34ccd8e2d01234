// Cuts long strings in a stream of JSON lines. The agent sends up to 2 x 16 MiB of a program's output in the same line as
// its exit code, so that line can be neither kept nor dropped. Escapes are ignored: only base64 gets that long.

export class StringClipper {
  readonly #maxLength: number;
  /** Bytes since the last quote or newline. */
  #length = 0;

  constructor(maxLength: number) {
    this.#maxLength = maxLength;
  }

  push(bytes: Buffer): Buffer {
    let kept = '';
    for (const part of bytes.toString('latin1').split(/(["\n])/)) {
      if (part === '"' || part === '\n') {
        kept += part;
        this.#length = 0;
      } else {
        kept += part.slice(0, Math.max(0, this.#maxLength - this.#length));
        this.#length += part.length;
      }
    }
    return Buffer.from(kept, 'latin1');
  }
}

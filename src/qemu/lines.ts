// Splits an untrusted byte stream into lines. An endless line must not fill the memory, so a line above the limit is
// dropped whole, up to its newline, and counted.
//
// `split2` searches the whole line again for each piece. A guest that sends 1 MiB in pieces of 256 bytes would take 2.6 s of
// the control thread instead of 6 ms.

const newline = 0x0a;

export class LineReader {
  readonly #maxBytes: number;
  #parts: Uint8Array[] = [];
  #bytes = 0;
  #dropping = false;
  /** Lines that were longer than the bound. */
  dropped = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** The lines that end in these bytes, without their ends. */
  push(bytes: Uint8Array): string[] {
    const lines: string[] = [];
    let from = 0;
    for (;;) {
      // A fast path for empty lines: a guest may write nothing but newlines.
      const end = bytes[from] === newline ? from : bytes.indexOf(newline, from);
      if (end !== from) this.#keep(bytes.subarray(from, end < 0 ? bytes.length : end));
      if (end < 0) return lines;
      if (!this.#dropping) lines.push(this.#take());
      this.#dropping = false;
      from = end + 1;
    }
  }

  #keep(bytes: Uint8Array): void {
    if (this.#dropping || bytes.length === 0) return;
    this.#bytes += bytes.length;
    if (this.#bytes > this.#maxBytes) {
      this.#take();
      this.#dropping = true;
      this.dropped += 1;
    } else {
      this.#parts.push(bytes);
    }
  }

  #take(): string {
    if (this.#bytes === 0) return '';
    const text = Buffer.concat(this.#parts).toString('utf8');
    this.#parts = [];
    this.#bytes = 0;
    return text.endsWith('\r') ? text.slice(0, -1) : text;
  }
}

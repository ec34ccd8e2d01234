// Cuts long strings in a stream of JSON lines. The agent sends up to 2 x 16 MiB of a program's output in the same line as
// its exit code, so that line can be neither kept nor dropped. Escapes are ignored: only base64 gets that long.

export function stringClipper(maxLength: number): (bytes: Buffer) => Buffer {
  /** Bytes since the last quote or newline. */
  let length = 0;

  return (bytes) => {
    let kept = '';
    for (const part of bytes.toString('latin1').split(/(["\n])/)) {
      if (part === '"' || part === '\n') {
        kept += part;
        length = 0;
      } else {
        kept += part.slice(0, Math.max(0, maxLength - length));
        length += part.length;
      }
    }
    return Buffer.from(kept, 'latin1');
  };
}

// Stands in for SHA-256 on a simulated device: two lanes of multiplications and shifts, which are quick and need nothing of the
// machine. Unlike a CRC they are not linear, so blocks that are made to have the same checksum get different hashes.

/** `bytes`: whole words of 32 bits. */
export function strongHash(bytes: Uint8Array): Uint8Array {
  const aligned = bytes.byteOffset % 4 === 0 ? bytes : new Uint8Array(bytes);
  const words = new Int32Array(aligned.buffer, aligned.byteOffset, aligned.length >>> 2);
  let [first, second] = [1, 2];
  for (let at = 0; at < words.length; at += 1) {
    const word = words[at] as number;
    first = Math.imul(first ^ word, 0x85ebca6b);
    first ^= first >>> 13;
    second = Math.imul(second + word, 0xc2b2ae35);
    second ^= second >>> 16;
  }
  return new Uint8Array(Int32Array.of(first, second, 1, 0, 0, 0, 0, 0).buffer);
}

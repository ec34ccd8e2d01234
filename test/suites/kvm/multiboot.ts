// A guest that consists of a few instructions, for machines on which a Linux guest would take minutes to boot.

/** A Multiboot kernel with this 32-bit code, in Base64. */
export function multibootKernel(code: readonly number[]): string {
  const [magic, hasAddresses, at] = [0x1badb002, 1 << 16, 2 ** 20];
  const header = [magic, hasAddresses, -(magic + hasAddresses), at, at, 0, 0, at + 32];
  const kernel = Buffer.alloc(8192);
  for (const [index, word] of header.entries()) kernel.writeInt32LE(word, 4 * index);
  kernel.set(code, 32);
  return kernel.toString('base64');
}

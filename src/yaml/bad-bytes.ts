// Marks the bytes of a file that are not UTF-8, so that an error can name their line.

/** Stands for bytes that are not UTF-8. It is half of a surrogate pair, which no decoded text contains. */
export const badByte = '\udcff';
const badBytes = /\p{Cs}/u;

export const notUtf8 = 'this line is not UTF-8, perhaps Latin-1; save the file as UTF-8';

export const hasBadBytes = (text: string): boolean => badBytes.test(text);

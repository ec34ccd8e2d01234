import { expect, test } from 'vitest';
import { fc } from '../../../test/support/fast-check.ts';
import { PlainText } from './plain-text.ts';

const plain = (text: string) => new PlainText().push(Buffer.from(text));

test.each([
  ['colours', '[\u001b[0;32m  OK  \u001b[0m] up\r\n', '[  OK  ] up\n'],
  ['a window title', 'a\u001b]0;title\u0007b\u001b]2;title\u001b\\c', 'abc'],
  ['a reset and a character set', '\u001bc\u001b(Ba', 'a'],
  ['a query', 'a\u001b[6nb\u0005', 'ab'],
  ['C1 controls and bidirectional marks', 'a\u009bb\u202ec\u007f\u0000', 'abc'],
  ['a string that never ends', 'a\u001bPhidden\nb', 'a\nb'],
  ['a progress line', '\r10%\r\u001b[K20%\r\r\n', '10%\n20%\n'],
  ['a boot menu', '\u001b[2J\u001b[5;3HDebian\u001b[6;3HRescue', 'Debian\nRescue'],
  ['text', 'größe\t日本\n\n', 'größe\t日本\n\n'],
])('reduces %s to text', (_what, output, text) => {
  expect(plain(output)).toBe(text);
});

test('lets no control character through, wherever the chunks end', async () => {
  const byte = fc.oneof(fc.nat(255), fc.constantFrom(...Buffer.from('\u001b[]P\\\r\n\u009b')));
  await fc.assert(
    fc.property(fc.array(byte, { size: 'medium' }), (bytes) => {
      const whole = new PlainText().push(Buffer.from(bytes));
      const filter = new PlainText();
      const split = bytes.map((one) => filter.push(Buffer.of(one))).join('');
      expect(whole.replace(/[\n\t]/g, '')).not.toMatch(/\p{Cc}/u);
      // An invalid UTF-8 sequence at the very end may still be held back.
      expect(split.replace(/\n?\ufffd+$/, '')).toBe(whole.replace(/\n?\ufffd+$/, ''));
    }),
  );
});

import { expect, it } from 'vitest';
import { lengthOf, rawImage } from './image.ts';
import { PartSizer } from './part-sizer.ts';

const MiB = 2 ** 20;

it('leaves out zeros, and sends large parts only over a fast network', () => {
  const bytes = new Uint8Array(3.25 * MiB).fill(1).fill(0, MiB, 3 * MiB);
  const sizer = new PartSizer();
  const parts = () =>
    [...sizer.split({ offset: 8 * MiB, bytes })]
      .filter((part) => lengthOf(part.bytes) > 0)
      .map((part) => `${part.offset / MiB}+${lengthOf(part.bytes) / MiB}`);
  sizer.sent(MiB, 10);
  expect(parts()).toEqual(['8+1', '11+0.25']);
  sizer.sent(MiB, 20_000);
  expect(parts()).toEqual(['8+0.5', '8.5+0.5', '11+0.25']);
});

it('sends a range of the file unread, unless it begins or ends with zeros', async () => {
  const file = new Blob([new Uint8Array(17.25 * MiB).fill(1).fill(0, MiB / 2, 15.5 * MiB)]);
  const sent: string[] = [];
  for await (const whole of rawImage(file).parts()) {
    for (const { offset, bytes } of new PartSizer().split(whole)) {
      const kind = bytes instanceof Blob ? ' unread' : '';
      if (lengthOf(bytes) > 0) sent.push(`${offset / MiB}+${lengthOf(bytes) / MiB}${kind}`);
    }
  }
  expect(sent).toEqual(['0+0.5', '15.5+0.5', '16+0.5 unread', '16.5+0.5 unread', '17+0.25 unread']);
});

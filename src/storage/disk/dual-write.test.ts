// Requests of a disk with two trees. The trees of this test never answer by themselves.

import { expect, it } from 'vitest';
import { zeroPieceBytes } from '../mirror/mirror.ts';
import { DualWriteIo } from './dual-write.ts';
import type { StripedIo } from './striped-io.ts';

it('has a long zeroing in flight until its last piece is done', () => {
  const landed: (() => void)[] = [];
  const layout = {
    zero: (_offset: number, _length: number, _how: unknown, done: () => void) => landed.push(done),
  } as unknown as StripedIo;
  const io = new DualWriteIo(layout, layout);
  const done: string[] = [];
  const how = { unmap: false, fua: false };
  io.zero(0, 3 * zeroPieceBytes.written, how, () => done.push('zeroed'));
  // A caller that waits for `idle` may take the trees away then.
  io.idle(() => done.push('idle'));
  for (let piece = 0; piece < 3; piece += 1) {
    expect(done).toEqual([]);
    for (const land of landed.splice(0)) land();
  }
  expect(done).toEqual(['zeroed', 'idle']);
});

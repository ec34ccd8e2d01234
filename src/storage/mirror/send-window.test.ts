import { expect, it } from 'vitest';
import { VirtualClock } from '../../../test/support/virtual-ports.ts';
import { SendWindow } from './send-window.ts';

const slice = new Uint8Array(256 * 1024);
type Write = { bytes: Uint8Array; done(): void };

/** A link that carries a slice in 1 ms, to a host that names the narrow window. */
function onLink(roundTripMs: number) {
  const clock = new VirtualClock();
  const link = { roundTripMs, slices: 0 };
  let freeAtMs = 0;
  const window: SendWindow<Write> = new SendWindow((write) => {
    freeAtMs = Math.max(freeAtMs, clock.now()) + write.bytes.length / slice.length;
    const tookMs = freeAtMs - clock.now() + link.roundTripMs;
    clock.after(tookMs, () => {
      window.acknowledged(write, write.bytes === slice ? slice.length : null, tookMs);
      window.answered(write);
      write.done();
    });
    return true;
  });
  const stream = (): void =>
    window.send({ bytes: slice, done: () => void (++link.slices, stream()) });
  for (let depth = 0; depth < 64; depth += 1) stream();
  return { clock, link, window };
}

it.each([0.1, 2, 10])('keeps a link of %d ms busy, and its queue short', async (roundTripMs) => {
  const { clock, link, window } = onLink(roundTripMs);
  await clock.run(1000);
  link.slices = 0;
  await clock.run(1000);
  expect(link.slices).toBeGreaterThan(900);
  let isDone = false;
  window.send({ bytes: new Uint8Array(4096), done: () => (isDone = true) });
  await clock.run(3 * (roundTripMs + 1));
  expect(isDone).toBe(true);
});

it('widens when the path becomes longer', async () => {
  const { clock, link } = onLink(0.1);
  await clock.run(1000);
  link.roundTripMs = 5;
  await clock.run(1000);
  link.slices = 0;
  await clock.run(1000);
  expect(link.slices).toBeGreaterThan(900);
});

import { expect, it } from 'vitest';
import { auditPolicyOf, type RetentionContext } from './audit-retention.ts';

it('reports a full class once a day, and expires nothing while the settings are lost', () => {
  const state = { nowMs: 0, isDamaged: false };
  const texts: string[] = [];
  const { keepMs, onTrimmed } = auditPolicyOf({
    self: 'h1',
    clock: { now: () => state.nowMs },
    settings: { get: () => ({ keepMs: 5 }), isDamaged: () => state.isDamaged },
    emit: (_type: string, text: string) => texts.push(text),
  } as unknown as RetentionContext);
  for (const hours of [0, 23, 24]) {
    state.nowMs = hours * 3_600_000;
    onTrimmed('refusals', 0);
  }
  const text =
    'h1 removed audit records of refusals up to 1970-01-01 00:00 UTC before their time, because they filled 32 MiB';
  expect(texts).toEqual([text, text]);
  expect(keepMs()).toBe(5);
  state.isDamaged = true;
  expect(keepMs()).toBe(Number.POSITIVE_INFINITY);
});

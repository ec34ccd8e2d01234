import { expect, test } from 'vitest';
import { withOtherPartitions } from '../../../web/src/pages/overview/other-partitions.ts';

const wait = (name: string, text: string) => ({ vm: name, name, reason: 'lock', text }) as const;
const running = { ...wait('db', 'it runs elsewhere'), runsOn: 'h2' };
const down = wait('web', 'the lease of h3 has not expired yet');
const warnings = [{ code: 'vm-waiting', text: 'The same holds for 2 more VMs', fix: '' }] as const;

test('a VM that runs in another partition does not wait', () => {
  expect(withOtherPartitions({ waiting: [running], warnings })).toMatchObject({
    waiting: [],
    elsewhere: [running],
    warnings: [{ code: 'host-partitioned', text: 'VM db runs on h2, in another HA partition' }],
  });
});

test('a VM that is down still waits', () => {
  expect(withOtherPartitions({ waiting: [down], warnings }).warnings).toEqual(warnings);
  expect(withOtherPartitions({ waiting: [running, down], warnings })).toMatchObject({
    waiting: [down],
    warnings: [{ code: 'vm-waiting', text: `HA cannot restart VM web yet: ${down.text}` }, {}],
  });
});

// Which cards a project's list of networks allows.

import { expect, it } from 'vitest';
import { idleGrantText } from './access.ts';
import { allowsNetwork } from './projects.ts';

it('does not take user networking for a bridge named user', () => {
  const nic = { bridge: 'user', mac: '52:54:00:00:00:01', model: 'virtio' } as const;
  expect(allowsNetwork(['user'], nic)).toBe(false);
  expect(allowsNetwork(['*'], nic)).toBe(true);
  expect(allowsNetwork(['user:7'], { ...nic, vlan: 7 })).toBe(true);
});

it('notes a grant that limits nothing', () => {
  const users = [{ id: '1', name: 'ann', role: 'viewer' }] as const;
  expect(idleGrantText(users, 'ann', 'viewer')).toMatch(/^The grant limits nothing: ann has/);
  expect(idleGrantText(users, 'ann', 'operator')).toBeNull();
});

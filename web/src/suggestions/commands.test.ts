import { expect, it } from 'vitest';
import { suggestionFor } from './commands.ts';

it('tells commands apart by their flags', () => {
  expect(suggestionFor('holdfast vm stop db')).toMatchObject({ label: 'Shut down db' });
  expect(suggestionFor('holdfast vm stop db --force')).toMatchObject({ label: 'Power off db' });
});

it('finds the name in each alternative of a pattern', () => {
  for (const rest of ['list DB-1', 'remove DB-1/disk0', 'move DB-1/disk0 --to STORAGE'])
    expect(suggestionFor(`holdfast disk ${rest}`)).toBe('/vms/DB-1/hardware');
});

it.each([
  'holdfast vm start NAME',
  'holdfast vm start db --on HOST',
  'holdfast vm stop db web',
  'holdfast host remove --force',
  'holdfast disk set-policy db/DISK mirror',
  'ssh h2 holdfast ha arm',
])('has no button for %s', (command) => {
  expect(suggestionFor(command)).toBeNull();
});

import { expect, it } from 'vitest';
import { descriptionOf } from './description.ts';

it('leaves out the references to the patent', () => {
  const text =
    '# The basic failover (patent, section 3,\n# first flow chart). A host dies.\nname: x\n';
  expect(descriptionOf(text).join().trim()).toBe('The basic failover. A host dies.');
});

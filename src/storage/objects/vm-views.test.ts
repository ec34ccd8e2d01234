// What is answered about a VM agrees with what is reported afterwards.

import { expect, it } from 'vitest';
import { ballot, namespace, vm } from '../../../test/support/records.ts';
import { AccessibleVms } from '../directory/accessible-vms.ts';
import { createDirectory } from '../directory/directory.ts';
import { VmViews } from './vm-views.ts';

it('a caller that saw a VM as inaccessible is notified when it is accessible again, however short the outage', () => {
  let isUp = true;
  const directory = createDirectory();
  const reachable = () => isUp;
  const accessibleVms = new AccessibleVms(directory, reachable);
  const views = new VmViews(directory, reachable, accessibleVms);
  directory.update({ record: namespace(1, { disks: [] }), ballot: ballot(1) });
  expect(accessibleVms.takeNewlyAccessible()).toEqual([vm]);

  isUp = false;
  expect(views.accessibility([vm]).get(vm)?.accessible).toBe(false);
  isUp = true;
  accessibleVms.refresh();
  expect(accessibleVms.takeNewlyAccessible()).toEqual([vm]);
});

// What is answered about a VM agrees with what is reported afterwards.

import { expect, it } from 'vitest';
import { ballot, disk, namespace, vm } from '../../../test/support/records.ts';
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

it('the list of VMs follows each change of a VM or its disk', () => {
  const directory = createDirectory();
  const viewsNow = () =>
    new VmViews(directory, () => true, new AccessibleVms(directory, () => true));
  const views = viewsNow();
  const changes = [
    namespace(1),
    disk(1),
    disk(2, { inSync: disk(1).inSync.slice(1) }),
    namespace(2, { lifecycle: 'removing' }),
    namespace(3, { name: 'db' }),
    namespace(4, { files: { 'vm.json': '{"cpus":2}' } }),
  ];
  for (const [index, record] of changes.entries()) {
    directory.update({ record, ballot: ballot(index + 1) });
    expect(views.vms()).toEqual(viewsNow().vms());
    if (record.kind === 'namespace') expect(directory.namespaces()).toEqual([record]);
  }
});

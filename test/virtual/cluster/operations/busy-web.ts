// The VM `web` on host-1, with operations that last until the test ends them.

import { createHa } from '../../../../src/ha/ha.ts';
import type { OperationKind, Rank } from '../../../../src/model/operations/conflicts.ts';
import { Control } from '../../../../src/model/operations/control.ts';
import type { Operations } from '../../../../src/runner/operations/operations.ts';
import { QuietCluster } from '../maintenance/fixture.ts';

export async function busyWeb() {
  let operations!: Operations;
  const parts = () => ({
    createHa(options) {
      if (options.self === 'host-1') operations = options.runner.operations;
      return createHa(options);
    },
  });
  const cluster = await QuietCluster.started({ hosts: 3, parts });
  await cluster.runVm('web', 1);
  await cluster.run(4000); // voters that have just started transfer no lock

  function begin(kind: OperationKind, rank: Rank = 'user', name = 'web') {
    const onWait = (reason: string | null) => {
      if (reason !== null) work.state = `waiting: ${reason}`;
    };
    const control = new Control({ rank, task: kind, onWait });
    const work = { state: 'new', control, end: () => control.cancel(), commit() {} };
    operations
      .run(cluster.at(1).vm(name).id, kind, control, (operation) => {
        work.state = 'running';
        work.commit = operation.commit;
        return new Promise<void>((resolve, reject) => {
          work.end = resolve;
          operation.onCancel(reject);
        });
      })
      .then(
        () => (work.state = 'done'),
        ({ code, message }) => (work.state = `${code}: ${message}`),
      );
    return work;
  }
  return { cluster, begin, operations, vm: cluster.at(1).vm('web').id };
}

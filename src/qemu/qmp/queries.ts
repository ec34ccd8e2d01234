// QMP queries for a running QEMU's block nodes and devices.

import { type QmpClient, type QmpObject, textOf } from './qmp.ts';

/** The block nodes by name, each with its size in bytes. */
export async function blockNodes(qmp: QmpClient): Promise<ReadonlyMap<string, number>> {
  const nodes = (await qmp.execute('query-named-block-nodes', { flat: true })) as QmpObject[];
  return new Map(
    nodes.map((node) => {
      const image = node['image'] as QmpObject | undefined;
      return [textOf(node['node-name'], ''), Number(image?.['virtual-size'] ?? 0)];
    }),
  );
}

export async function deviceIds(qmp: QmpClient): Promise<string[]> {
  const list = (await qmp.execute('qom-list', { path: '/machine/peripheral' })) as QmpObject[];
  return list.map((one) => textOf(one['name'], ''));
}

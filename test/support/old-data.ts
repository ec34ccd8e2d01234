// Makes a simulated cluster store what older releases have stored, which this one only reads.

import { onTestFinished, vi } from 'vitest';
import type { ObjectRecord } from '../../src/model/record.ts';
import { ComponentInventory } from '../../src/storage/component/inventory.ts';
import { Records } from '../../src/storage/directory/records.ts';
import { Audits } from '../../src/storage/repair/audits.ts';

/** Until the result is called, each new record is stored as `edit` returns it. */
export function editNewRecords(edit: (record: ObjectRecord) => object): () => void {
  const { create } = Records.prototype;
  const spy = vi.spyOn(Records.prototype, 'create');
  spy.mockImplementation(function (this: Records, record) {
    return create.call(this, edit(record) as ObjectRecord);
  });
  onTestFinished(() => spy.mockRestore());
  return () => spy.mockRestore();
}

/** Call it before the cluster starts. Until the result is called, new disks get format 1, and no audit converts them. */
export function withFormatOne(): () => void {
  const endEdits = editNewRecords((record) => ({ ...record, format: undefined }));
  const { create } = ComponentInventory.prototype;
  const creation = vi.spyOn(ComponentInventory.prototype, 'create');
  creation.mockImplementation(function (
    this: ComponentInventory,
    { format: _, ...request },
    ...rest
  ) {
    return create.call(this, request, ...rest);
  });
  const start = vi.spyOn(Audits.prototype, 'start').mockImplementation(() => {});
  function restore(): void {
    endEdits();
    creation.mockRestore();
    start.mockRestore();
  }
  onTestFinished(restore);
  return () => {
    const held = [...start.mock.contexts] as Audits[];
    restore();
    for (const audits of held) audits.start();
  };
}

import { expect, test } from 'vitest';
import type { QmpClient } from '../../../src/qemu/qmp/qmp.ts';
import { ReportPorts } from '../../../src/qemu/qmp/report-ports.ts';

const qemuWith = (open: readonly string[]) =>
  ({
    execute: async () =>
      ['qmp', 'serial', 'heartbeat', 'agent'].map((label) => ({
        label,
        'frontend-open': label === 'qmp' || open.includes(label),
      })),
  }) as unknown as QmpClient;

test('a guest is mute when it has neither port open, by what is asked and by what is told', async () => {
  const ports = new ReportPorts();
  expect(ports.areAllClosed).toBe(true);
  await ports.refresh(qemuWith(['agent']));
  expect(ports.areAllClosed).toBe(false);
  ports.changed({ id: 'port-heartbeat', open: true });
  ports.changed({ id: 'port-agent', open: false });
  expect(ports.areAllClosed).toBe(false);
  ports.changed({ id: 'port-heartbeat', open: false });
  expect(ports.areAllClosed).toBe(true);
  ports.changed({ id: 'somebody-elses', open: true });
  expect(ports.areAllClosed).toBe(true);
  await ports.refresh(qemuWith(['heartbeat']));
  expect(ports.areAllClosed).toBe(false);
  await ports.refresh(qemuWith([]));
  expect(ports.areAllClosed).toBe(true);
});

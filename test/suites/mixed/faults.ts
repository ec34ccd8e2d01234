// The faults that hit an operation in its middle. Each has ended when its promise resolves.

import { setTimeout as sleep } from 'node:timers/promises';
import { ApiError } from '../../../src/api/client/client.ts';
import type { LabHost } from '../../../src/lab/host.ts';
import type { ErrorCode } from '../../../src/model/errors.ts';
import type { SeededRandom } from '../../support/seeded-random.ts';
import { agentErrors } from './moods.ts';
import { leaseMs, type Testbed } from './testbed.ts';

interface Fault {
  /** What an operation may fail with. */
  readonly errors: readonly ErrorCode[];
  /** The guest may boot afterwards. */
  readonly boots?: true;
  inject(testbed: Testbed, host: LabHost, random: SeededRandom): Promise<void>;
}

const ofLostHost: readonly ErrorCode[] = [
  'unreachable',
  'outcome-unknown',
  'timeout',
  'unknown-task',
  'no-master',
  'inaccessible',
  'migration-failed',
  'not-running',
  'lock-held',
];

/** The guest may be off or its agent away, and no answer ever comes. */
async function panic(testbed: Testbed, program: 'panic' | 'panicAndStay'): Promise<void> {
  await testbed.tellGuest(program).catch((error: unknown) => {
    if (!(error instanceof ApiError && agentErrors.includes(error.code))) throw error;
  });
}

const table = {
  power: {
    errors: ofLostHost,
    boots: true,
    async inject(testbed, host, random) {
      await host.crash();
      if (random.chance(0.3)) await sleep(leaseMs + 2000);
      await testbed.revive(host);
    },
  },
  daemon: {
    errors: ofLostHost,
    boots: true,
    async inject(testbed, host) {
      host.stopDaemon();
      await sleep(300);
      await testbed.revive(host);
    },
  },
  cancel: {
    errors: ['stopped', 'migration-failed'],
    async inject({ client }) {
      for (const { id } of (await client.call('GET /v1/tasks', { query: { active: true } }))
        .tasks) {
        await client.call('POST /v1/tasks/:id/cancel', { id }).catch((error: unknown) => {
          const isTooLate = error instanceof ApiError && error.code === 'conflict';
          if (!isTooLate) throw error;
        });
      }
    },
  },
  fill: {
    errors: ['disk-full', 'no-capacity', 'policy-unsatisfiable', 'migration-failed'],
    async inject({ hosts }, host, random) {
      const all = (random.chance(0.5) ? hosts : [host]).flatMap((one) => one.devices);
      const devices = random.chance(0.5) ? all : all.filter(() => random.chance(0.5));
      await Promise.all(devices.map((device) => device.fill()));
      await sleep(1000 + random.below(4000));
      await Promise.all(devices.map((device) => device.free()));
    },
  },
  /** The guest reboots by itself. */
  panic: { errors: [], boots: true, inject: (testbed) => panic(testbed, 'panic') },
  /** Only a kill brings the guest back. An operation may see QEMU's monitor close before it learns of that kill. */
  panicAndStay: {
    errors: ['not-running', 'unreachable', 'migration-failed'],
    boots: true,
    inject: (testbed) => panic(testbed, 'panicAndStay'),
  },
} satisfies Record<string, Fault>;

export type FaultName = keyof typeof table;
export const faults: Readonly<Record<FaultName, Fault>> = table;

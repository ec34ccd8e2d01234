// A made-up report of a disruptive qualification, of any size. The last device of host 2 is slow.

import { stepNames } from '../../src/model/qualification/steps.ts';
import type { QualificationReport } from '../../src/schema/cluster/qualification-report.ts';

const upTo = (length: number): number[] => Array.from({ length }, (_, index) => index + 1);
const near = (value: number, index: number): number => value * (1 + Math.sin(index * index) / 8);
const speedOf = (share: number) => ({
  writeBytesPerSecond: 2e9 * share,
  writesPerSecond: 9e4 * share,
  flushMs: 0.2 / share,
});

/** `told` replaces each text that a machine says about itself. */
export function sampleReport(
  hostCount: number,
  deviceCount: number,
  told = (text: string): string | null => text,
): QualificationReport {
  const hosts = upTo(hostCount);
  const ring = (step: number) =>
    hosts.map((from) => ({ from, to: ((from - 1 + step + hostCount) % hostCount) + 1 }));
  return {
    ...{
      outcome: 'passed',
      startedAt: 1_800_000_000_000,
      durationMs: 1_200_000,
      storage: 'built-in',
    },
    steps: stepNames.map((step) =>
      step === 'power'
        ? { step, wanted: false, status: 'notRun', note: '', durationMs: null }
        : {
            step,
            wanted: true,
            status: step === 'devices' ? 'warning' : 'passed',
            note: '',
            durationMs: 9000,
          },
    ),
    findings: [
      {
        code: 'device-slow',
        severity: 'warning',
        step: 'devices',
        hosts: [2],
        device: deviceCount,
        text: `Device ${deviceCount} of host 2 is slow.`,
        next: 'Run `smartctl -x`.',
      },
    ],
    hosts: hosts.map((host) => ({
      ...{ host, witness: false, cpus: 64, memoryBytes: 2 ** 39, compressedBytesPerSecond: 9e7 },
      ...{ machine: told('Example Server 200'), firmware: told('2.1 (2026-03-01)') },
      ...{ os: told('Debian GNU/Linux 13 (trixie)'), kernel: told('6.12.0-amd64') },
      ...{ qemu: told('10.0.2'), holdfast: told('0.6.0'), processor: told('Example 32-Core') },
      cards: upTo(4).flatMap(() => told('ice 8086:159b, 25 Gbit/s') ?? []),
    })),
    devices: hosts.flatMap((host) =>
      upTo(deviceCount).map((device) => ({
        ...{ host, device, class: 'fast' as const, totalBytes: 4e12 },
        ...{ cuts: host === 1 ? 3 : 0, lostWrites: 0, accepted: false },
        drives: [
          {
            model: told('Example NVMe DC 3840GB U.2'),
            firmware: told('E2MU200'),
            writeCache: told('write back'),
          },
        ],
        speed: {
          ...speedOf(host === 2 && device === deviceCount ? 0.2 : near(1, host * 13 + device)),
          ...{ readBytesPerSecond: 3e9, longestFlushMs: 2 },
        },
      })),
    ),
    links: (hostCount > 4 ? [1, -1, 2, -2] : [1, -1]).flatMap(ring).map((ends, index) => ({
      ...{ ...ends, network: 'storage' as const, bytesPerSecond: near(1e9, index) },
      ...{ roundTripMs: 0.1, mtu: 9000, pathMtu: 9000 },
    })),
    networks: [{ bridge: 1, vlan: 20, mtu: 1500, reached: hosts, missing: [] }],
    guests: hosts.map((host) => ({
      host,
      accelerator: 'kvm',
      bootMs: 900,
      speed: speedOf(near(0.3, host)),
    })),
    migrations: ring(1).map((ends) => ({ ...ends, durationMs: 1500, downtimeMs: 40 })),
    failovers: hosts.map((host) => ({ host, guests: 4, runsAfterMs: near(8000, host) })),
    load: {
      ...{ guests: 4 * hostCount, durationMs: 600_000, writes: 18_000_000 },
      samples: upTo(120).map((at) => ({
        atMs: at * 5000,
        writesPerSecond: near(3e4, at),
        marginMs: 4000 - near(100, at),
      })),
    },
    leases: {
      ...{ profile: 'default', idealMarginMs: 4000, marginMs: 3880 },
      ...{ delayMs: 120, fastLimitMs: 300, fastIsSafe: true },
    },
  };
}

// The messages by which the host that sends an OVA reads the capture on the VM's host. They use the storage network.

import type { Consistency } from '../../../model/capture/capture.ts';
import type { VmSpec } from '../../../model/vm/vm.ts';
import type { Message } from '../../../peer/typed-peer.ts';

export interface ExportContent {
  readonly spec: VmSpec;
  /** The hard disks that have content. */
  readonly disks: readonly { readonly name: string; readonly sizeBytes: number }[];
  readonly consistency: Consistency;
  readonly consistencyNote: string | null;
}

export interface ExportRange {
  readonly disk: string;
  readonly offset: number;
  readonly length: number;
  /** How much of the export is done, from 0 to 1. */
  readonly part: number;
}

type OfTask = { readonly task: string };

export interface ExportMessages {
  /** Null until the task has its capture. */
  'export.content': Message<OfTask, ExportContent | null>;
  /** The payload of the response has the data. */
  'export.read': Message<OfTask & ExportRange>;
  'export.zeroBytes': Message<OfTask & ExportRange, number>;
  /** Succeeds only if all that was read is of one instant. */
  'export.finish': Message<OfTask>;
}

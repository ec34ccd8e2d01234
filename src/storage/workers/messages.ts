// The message by which one host shows another's I/O workers to an operator.

import type { Message } from '../../peer/typed-peer.ts';
import type { IoWorker } from '../api/devices.ts';

export interface WorkerMessages {
  'storage.workers': Message<null, IoWorker[]>;
}

// Waits for the answer to a start order. A silent target must not hold a VM up for long, but one that reports that it is
// still starting the VM is only slow, and its answer has the true outcome.

import { HoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import type { Clock } from '../../ports/clock.ts';
import { haLimits } from '../limits.ts';

type OnAnswer = (error: HoldfastError | null) => void;

interface StartOrder {
  readonly host: HostId;
  readonly isStillStarting: () => boolean;
  readonly onSlow: () => void;
  /** Called once. */
  readonly onAnswer: OnAnswer;
}

/** Returns the callback for the request. */
export function awaitStart(clock: Clock, order: StartOrder): OnAnswer {
  let isAnswered = false;
  let timer = clock.after(haLimits.startTimeoutMs, check);

  function answer(error: HoldfastError | null): void {
    if (isAnswered) return;
    isAnswered = true;
    timer.cancel();
    order.onAnswer(error);
  }

  function check(): void {
    if (!order.isStillStarting()) {
      return answer(new HoldfastError('timeout', `${order.host} did not answer in time`));
    }
    order.onSlow();
    timer = clock.after(haLimits.settleMs, check);
  }

  return answer;
}

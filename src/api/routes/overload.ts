// How all clients treat a host that sheds load. A reply with status 429 and `Retry-After` says that the request has had no
// effect, so any request may be sent again.

const maxRetryMs = 60_000;

/** Null unless the reply asks for a retry. */
export function retryAfterMs(status: number | undefined, header: unknown): number | null {
  const isShed = status === 429 && typeof header === 'string' && /^\d+$/.test(header);
  return isShed ? 1000 * Number(header) : null;
}

/** Repeats the attempt for as long as `delayOf` its reply asks for that. After `maxRetryMs` it returns the refusal. */
export async function untilAdmitted<Reply>(
  attempt: () => Promise<Reply>,
  delayOf: (reply: Reply) => number | null,
  discard: (reply: Reply) => void = () => {},
): Promise<Reply> {
  const endMs = performance.now() + maxRetryMs;
  for (;;) {
    const reply = await attempt();
    const delayMs = delayOf(reply);
    if (delayMs === null || performance.now() + delayMs > endMs) return reply;
    discard(reply);
    // Clients that were refused together must not return together.
    await new Promise((resolve) => void setTimeout(resolve, delayMs + 1000 * Math.random()));
  }
}

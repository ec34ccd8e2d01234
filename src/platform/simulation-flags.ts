// V8's flags for threads that simulate one cluster after another.

export const simulationFlags: string[] = [
  // Nearly all that a simulation allocates is garbage at once, and every core has its own worker.
  ...['--max-semi-space-size=64', '--no-parallel-scavenge'],
  // A full collection between two simulations would discard compiled code that the next one needs.
  ...['--initial-old-space-size=512', '--retain-maps-for-n-gc=1000', '--no-flush-bytecode'],
];

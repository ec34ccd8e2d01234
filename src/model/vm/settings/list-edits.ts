// The lists whose option of `vm set` adds an item, and the keys of a change that add and remove items.

export const listEdits = {
  checks: { add: 'addChecks', remove: 'removeChecks' },
  cpuFlags: { add: 'addCpuFlags', remove: 'removeCpuFlags' },
  after: { add: 'addAfter', remove: 'removeAfter' },
  separate: { add: 'addSeparate', remove: 'removeSeparate' },
} as const;
